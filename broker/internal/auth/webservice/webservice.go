// Package webservice is the login source that asks a service over HTTP. It has the requests and the answers of two dialects: RabbitMQ's
// HTTP back end (rabbitmq.go), and EMQX's HTTP authentication and authorization (emqx.go). Package loginsource makes the sources, and
// package auth caches their answers and limits their requests.
//
// A question is the URL and the body of a request, so equal requests share an answer. Both may have a password, and a service may repeat
// them, so no error quotes a request or a response.
package webservice

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// New returns the source of a valid configuration. Files has the contents of the files that the configuration names. The source is safe for
// concurrent use, and is an io.Closer.
func New(c config.LoginSource, files map[string][]byte, secure *tls.Config, logger *slog.Logger) (auth.Authorizer, error) {
	s := &service{
		header: http.Header{"User-Agent": {"turnstone"}}, logger: logger,
		transport: &http.Transport{
			TLSClientConfig: secure, MaxResponseHeaderBytes: maxResponseBytes, DisableCompression: true,
			// A dial goes on when its request has ended, so it needs bounds of its own.
			DialContext: (&net.Dialer{Timeout: c.Timeout()}).DialContext, TLSHandshakeTimeout: c.Timeout(),
			MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, IdleConnTimeout: idleTimeout,
		},
	}
	for _, h := range c.HTTP.Headers {
		value, err := headerValue(h, files)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", h.ValueFile, err)
		}
		s.header.Set(h.Name, value)
	}
	s.header["Idempotency-Key"] = nil // is not sent, and has the transport repeat a POST whose connection the service has just closed
	if c.HTTP.RabbitMQ != nil {
		return &rabbitMQ{s, *c.HTTP.RabbitMQ}, nil
	}
	return newEMQX(s, c), nil
}

func headerValue(h config.HTTPHeader, files map[string][]byte) (string, error) {
	if h.ValueFile == "" {
		return h.Value, nil
	}
	text, err := textfile.Decode(files[h.ValueFile])
	value := strings.TrimSpace(string(text))
	if err == nil && (value == "" || !httpguts.ValidHeaderFieldValue(value)) {
		err = errors.New("the file must have the header's value on one line")
	}
	return value, err
}

// A service is the HTTP client of a source. It follows no redirect and uses no proxy, so passwords go only to the configured hosts.
type service struct {
	transport *http.Transport
	header    http.Header
	logger    *slog.Logger
	warned    atomic.Int64 // seconds since 1970; see warn
}

const (
	maxConnections   = 2 * auth.MaxLookups // for logins and for rights
	idleTimeout      = 30 * time.Second
	maxRequestBytes  = 64 << 10
	maxResponseBytes = 256 << 10
	warningSeconds   = 10

	formType = "application/x-www-form-urlencoded"
	jsonType = "application/json"
)

// Close closes the idle connections, and the others when their requests end.
func (s *service) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}

// formQuestion returns a question with form-encoded fields.
func formQuestion(method, location string, fields url.Values) []string {
	switch {
	case method != "get":
		return postQuestion(location, formType, fields.Encode())
	case len(fields) == 0:
		return []string{location}
	case strings.Contains(location, "?"):
		return []string{location + "&" + fields.Encode()}
	}
	return []string{location + "?" + fields.Encode()}
}

func postQuestion(location, contentType, body string) []string {
	return []string{location, contentType, body}
}

// A response is what a service has answered.
type response struct {
	status      int
	contentType string
	body        []byte
}

// ask sends a question of formQuestion or postQuestion. It returns a response only if its status is below 500.
func (s *service) ask(ctx context.Context, question []string) (response, error) {
	method, location, header, body := http.MethodGet, question[0], s.header.Clone(), ""
	if len(question) > 1 {
		method, body = http.MethodPost, question[2]
		header.Set("Content-Type", question[1])
	}
	if size := len(location) + len(body); size > maxRequestBytes {
		return response{}, auth.UnknownUser("the request would have %d bytes, more than %d", size, maxRequestBytes)
	}
	request, err := http.NewRequestWithContext(ctx, method, location, strings.NewReader(body))
	if err != nil {
		return response{}, errors.New("the URL is not valid with the client's values")
	}
	request.Header, request.Host = header, header.Get("Host")
	answer, err := s.transport.RoundTrip(request)
	if err != nil {
		return response{}, failure(ctx, err)
	}
	defer answer.Body.Close()
	r := response{status: answer.StatusCode, contentType: answer.Header.Get("Content-Type")}
	switch r.body, err = io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes+1)); {
	case r.status == http.StatusServiceUnavailable || r.status == http.StatusGatewayTimeout:
		return r, fmt.Errorf("%w: %w", auth.ErrNoAnswer, r.wrongStatus())
	case r.status >= http.StatusInternalServerError || r.status == http.StatusTooManyRequests || r.status == http.StatusRequestTimeout:
		return r, r.wrongStatus()
	case err != nil:
		return r, failure(ctx, err)
	case len(r.body) > maxResponseBytes:
		return r, fmt.Errorf("the service answers with more than %d bytes", maxResponseBytes)
	}
	return r, nil
}

func (r response) wrongStatus() error {
	if r.status == http.StatusUnauthorized || r.status == http.StatusForbidden {
		return fmt.Errorf("the service answers with status %d: %w", r.status, auth.ErrForbidden)
	}
	return fmt.Errorf("the service answers with status %d", r.status)
}

// failure returns the error of a request without a response. A service that closes its connection may have done so because of the
// client's values, so that is no auth.ErrNoAnswer.
func failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w within timeoutMillis", auth.ErrNoAnswer)
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w: %w; check http.tls", auth.ErrNoAnswer, untrusted)
	}
	switch network, ok := errors.AsType[*net.OpError](err); {
	case ok && network.Op == "dial":
		return fmt.Errorf("%w: %w", auth.ErrNoAnswer, network)
	case ok:
		return network
	}
	return errors.New("the service has closed its connection, or does not speak the protocol of its URL")
}

// warn logs a failed question about a right now and then, and returns the error. The protocols log the reasons of failed logins only.
func (s *service) warn(ctx context.Context, err error) error {
	last, now := s.warned.Load(), time.Now().Unix()
	if !errors.Is(ctx.Err(), context.Canceled) && now-last >= warningSeconds && s.warned.CompareAndSwap(last, now) {
		s.logger.Warn("login source gives no answer about a right", "error", auth.Reason(err))
	}
	return err
}

// addressText returns the address of a client, or "unknown" as RabbitMQ does.
func addressText(a netip.Addr) string {
	if !a.IsValid() {
		return "unknown"
	}
	return a.String()
}
