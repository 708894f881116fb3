package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

const (
	maxRedirects  = 5
	maxRetryAfter = time.Hour
	// maxResponseBytes is how much of a response is read, only so that its connection can be used again.
	maxResponseBytes = 64 << 10
)

// A dialError is a failure to connect. Its text has nothing of a request.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

func newTransport(d *dial.Dialer) *http.Transport {
	t := d.Transport()
	connect := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := connect(ctx, network, address)
		if err != nil {
			return nil, dialError{err}
		}
		return conn, nil
	}
	return t
}

// deliver tries a request at each URL in turn, until one confirms it or refuses it for good. It returns nil or the last refusal.
func (s *service) deliver(ctx context.Context, r *request) (refusal *end.Refusal) {
	id, urls := s.idOf(r), len(s.settings.URLs)
	var wait time.Duration
	for i := 0; i < urls && (i == 0 || ctx.Err() == nil); i++ {
		at := (s.next + i) % urls
		if refusal = s.post(ctx, r.lines[at], s.header(r, id), r.body); refusal == nil || refusal.Final {
			s.next, s.failed = at, attempt{}
			return refusal
		}
		wait = max(wait, refusal.RetryAfter)
	}
	s.failed, refusal.RetryAfter = attempt{id, r.digest()}, wait
	return refusal
}

// post sends a request to one URL, and follows redirects that keep its body and its origin.
func (s *service) post(ctx context.Context, url string, header http.Header, body []byte) *end.Refusal {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	for redirects := 0; ; redirects++ {
		req, err := http.NewRequestWithContext(ctx, cmp.Or(s.End.HTTP.Method, http.MethodPost), url, bytes.NewReader(body))
		if err != nil {
			return &end.Refusal{Err: errors.New("cannot make a request: its URL is invalid")}
		}
		req.Header = header
		origin := req.URL.Scheme + "://" + req.URL.Host
		response, err := s.transport.RoundTrip(req)
		if err != nil {
			return &end.Refusal{Err: fmt.Errorf("request to %s: %w", origin, s.withoutEcho(ctx, err))}
		}
		io.CopyN(io.Discard, response.Body, maxResponseBytes) //nolint:errcheck // the status is the answer
		response.Body.Close()
		status := response.StatusCode
		if status != http.StatusTemporaryRedirect && status != http.StatusPermanentRedirect || redirects == maxRedirects {
			return refusalOf(origin, response)
		}
		to, err := response.Location()
		if err != nil || to.Scheme+"://"+to.Host != origin {
			return refusalOf(origin, response)
		}
		url = to.String()
	}
}

// withoutEcho returns the error of a request if it is of a kind that quotes no bytes of the peer, and else a general one.
func (s *service) withoutEcho(ctx context.Context, err error) error {
	if e, ok := errors.AsType[dialError](err); ok {
		return e.error
	} else if ctx.Err() != nil {
		return fmt.Errorf("no response within %v", s.timeout)
	} else if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return e
	} else if e, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return e
	} else if e, ok := errors.AsType[*net.OpError](err); ok {
		return e
	}
	return errors.New("the connection has ended without a valid HTTP response")
}

// refusalOf returns the answer that a response means.
func refusalOf(origin string, response *http.Response) *end.Refusal {
	status := response.StatusCode
	if status/100 == 2 {
		return nil
	}
	r := &end.Refusal{Err: fmt.Errorf("%s has answered %d %s", origin, status, http.StatusText(status))}
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound: // the fault of the settings or of the server
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
	default:
		r.Final = status/100 == 4
	}
	if status/100 == 3 {
		r.Err = fmt.Errorf("%w: write the new URL into the link or the rule; a webhook follows only 307 and 308, to the same scheme, host and port, "+
			"and at most %d times", r.Err, maxRedirects)
	}
	if !r.Final {
		r.RetryAfter = retryAfter(response.Header.Get("Retry-After"))
	}
	return r
}

// retryAfter reads seconds or a date; zero for anything else. RFC 9110 §10.2.3
func retryAfter(text string) (wait time.Duration) {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		wait = time.Until(at)
	}
	return min(max(wait, 0), maxRetryAfter)
}
