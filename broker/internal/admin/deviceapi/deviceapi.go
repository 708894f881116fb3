// Package deviceapi serves the HTTP requests to iot and iots listeners. It finds the fleet, bounds the request, logs the peer in, and leaves
// the rest to the fleet's dialect. native.go is the dialect of fleets that name none. Package server puts the Handler on the listeners.
package deviceapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
)

// A Dialect is the topics and the requests of a fleet.
type Dialect interface {
	fleet.Dialect
	// Prove returns the login of a request with credentials that only the dialect knows; nil if it has none of those.
	Prove(r *Request) (endpoint.LogIn, error)
	// Serve responds to a request whose peer has logged in.
	Serve(r *Request) (Response, error)
	// Refuse returns the response for an error.
	Refuse(err error) Response
}

// A Request is a request with its body.
type Request struct {
	*http.Request
	Content []byte
	Path    []string // the segments, decoded one by one
	From    auth.Credentials

	// These are set after the login.
	Access *auth.Access
	Actor  audit.Actor
	Fleet  *fleet.Fleet

	// Note is for the dialect, from Prove to Serve.
	Note    string
	handler *Handler
	dialect Dialect
}

// A Response has a body in JSON, unless its header has a Content-Type.
type Response struct {
	Status int // zero is 200
	Header http.Header
	Body   []byte
}

// A Handler implements listener.FleetAPI.
type Handler struct {
	Fleets *fleet.Service // whose dialects are of the type Dialect
	Logger *slog.Logger
	Audit  *audit.Log // nil without one

	responses [6]atomic.Uint64 // by the first digit of the status
}

// Metrics returns the counts of responses.
func (h *Handler) Metrics() metrics.Group {
	return metrics.Group{
		Labels:  []string{"status"},
		Metrics: []metrics.Metric{{Name: "turnstone_device_requests_total", Help: "HTTP requests to iot and iots listeners, by the class of the response's status.", Counts: true}},
		Read: func(emit metrics.Emit) {
			for _, class := range [...]int{2, 4, 5} {
				emit([]string{strconv.Itoa(class) + "xx"}, float64(h.responses[class].Load()))
			}
		},
	}
}

const (
	// MaxContent bounds the body of a request.
	MaxContent = 256 << 10
	// maxDiscarded is how much of a larger body is read. A client that is still sending gets a reset in place of the refusal.
	maxDiscarded = 4 * MaxContent
	// A request is counted with contentFactor times its body, for its decoded forms, and with responseBytes.
	contentFactor = 8
	responseBytes = 512 << 10
	// requestTimeout bounds the waits of a request.
	requestTimeout = 90 * time.Second
)

// ErrTooLarge is the error of a body beyond MaxContent.
var ErrTooLarge = errcode.Errorf(errcode.Invalid, "the body of a request can have at most %d bytes", MaxContent)

// Serve implements listener.FleetAPI.
func (h *Handler) Serve(w http.ResponseWriter, in *http.Request, from auth.Credentials) {
	ctx, cancel := context.WithTimeout(in.Context(), requestTimeout)
	defer cancel()
	r, err := h.begin(in.WithContext(ctx), from)
	if err == nil {
		err = r.serve(w)
	}
	if err != nil {
		r.refuse(w, err)
	}
}

// AdmitWebSocket implements listener.FleetAPI.
func (h *Handler) AdmitWebSocket(w http.ResponseWriter, in *http.Request, from auth.Credentials) (logIn endpoint.LogIn, ok bool) {
	r, err := h.begin(in, from)
	if err == nil {
		logIn, err = r.dialect.Prove(r)
	}
	if err == nil && logIn != nil {
		ctx, cancel := context.WithTimeout(in.Context(), h.Fleets.Hub().Limits().ConnectTimeout())
		defer cancel()
		_, err = logIn(ctx, r.From) // the client learns of a wrong signature now; CONNECT adds the client id
	}
	if err != nil {
		r.auditRefusedLogin(err)
		r.refuse(w, err)
	}
	return logIn, err == nil
}

// begin returns a request that has a dialect, also after an error.
func (h *Handler) begin(in *http.Request, from auth.Credentials) (r *Request, err error) {
	r = &Request{Request: in, From: from, handler: h, dialect: new(Native)}
	r.Actor = audit.Actor{Log: h.Audit, Via: "device API", Address: in.RemoteAddr, Listener: from.Listener}
	if r.From.VirtualHost, err = h.Fleets.VirtualHostAt(from.HostName); err != nil {
		return r, err
	}
	r.dialect = h.Fleets.DialectOf(r.From.VirtualHost).(Dialect)
	r.Path = pathmux.Segments(in.URL)
	return r, nil
}

func (r *Request) serve(w http.ResponseWriter) (err error) {
	if err := r.handler.Fleets.Hub().Node().AwaitLease(r.Context()); err != nil { // the credential may be new, or gone
		return err
	}
	if err := r.readAndLogIn(w); err != nil {
		return err
	}
	account := r.handler.Fleets.Hub().Budget().Open(budget.Requests, r.Access.Account())
	defer account.Close()
	if err := account.Take(int64(contentFactor*len(r.Content)+responseBytes), "a request"); err != nil {
		return err
	}
	if r.Fleet, err = r.handler.Fleets.In(r.From.VirtualHost); err != nil {
		return err
	}
	var response Response
	err = r.Fleet.Serve(r.Context(), len(r.Content), func() (err error) {
		response, err = r.dialect.Serve(r)
		return err
	})
	if errcode.CodeOf(err) == errcode.Refused && r.handler.Audit.TakesRefusal(r.From.Peer) {
		r.Actor.Refusal("operation refused", err, "vhost", r.From.VirtualHost)
	}
	if err == nil {
		r.respond(w, response)
	}
	return err
}

// readAndLogIn reads the body before the login, since a signature covers it. It counts as memory of an unknown peer meanwhile.
func (r *Request) readAndLogIn(w http.ResponseWriter) (err error) {
	size := r.ContentLength
	if size > MaxContent {
		io.CopyN(io.Discard, r.Body, maxDiscarded) //nolint:errcheck // the refusal follows anyway
		return ErrTooLarge
	} else if size < 0 {
		size = 2 * MaxContent // a buffer that grows
	}
	address, _ := netip.ParseAddrPort(r.RemoteAddr) // zero for none
	account := r.handler.Fleets.Hub().Budget().OpenArrival(net.TCPAddrFromAddrPort(address))
	defer account.Close()
	if err := account.Take(size, "a request"); err != nil {
		return err
	}
	if r.Content, err = io.ReadAll(http.MaxBytesReader(w, r.Body, MaxContent)); errors.As(err, new(*http.MaxBytesError)) {
		return ErrTooLarge
	} else if err != nil {
		return errcode.Wrapf(errcode.Invalid, err, "the body of the request is incomplete")
	}
	if err = r.logIn(); err != nil {
		r.auditRefusedLogin(err)
	}
	return err
}

func (r *Request) logIn() error {
	logIn, err := r.dialect.Prove(r)
	if err != nil {
		return err
	}
	if logIn == nil {
		logIn = r.handler.Fleets.LogIn
		if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
			r.From.Password, r.From.Token = token, true
		} else {
			r.From.User, r.From.Password, _ = r.BasicAuth()
		}
	}
	if r.Access, err = logIn(r.Context(), r.From); err == nil {
		r.Actor = r.Actor.As(r.Access)
	}
	return err
}

func (r *Request) auditRefusedLogin(err error) {
	r.handler.Logger.Debug("login refused", "listener", r.From.Listener, "peer", r.RemoteAddr, "error", auth.Reason(err))
	if r.handler.Audit.TakesRefusal(r.From.Peer) {
		r.Actor.RefusedLogin(r.handler.Fleets.Hub().Authority(), r.From, err)
	}
}

func (r *Request) refuse(w http.ResponseWriter, err error) {
	response := r.dialect.Refuse(err)
	if response.Status == http.StatusInternalServerError {
		r.handler.Logger.Error("request of a fleet failed", "vhost", r.From.VirtualHost, "method", r.Method, "path", r.URL.Path, "error", err)
	}
	r.respond(w, response)
}

func (r *Request) respond(w http.ResponseWriter, response Response) {
	status := max(response.Status, http.StatusOK)
	r.handler.responses[status/100].Add(1)
	header := w.Header()
	header.Set("Content-Type", "application/json")
	maps.Copy(header, response.Header)
	header.Set("Content-Length", strconv.Itoa(len(response.Body)))
	header.Set("Cache-Control", "no-store") // a response may have a private key
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	w.Write(response.Body) //nolint:errcheck // the peer is gone
}

// StatusOf returns the status of HTTP for an error.
func StatusOf(err error) int {
	switch code := errcode.CodeOf(err); {
	case errors.Is(err, ErrTooLarge), errors.Is(err, devicedoc.ErrTooLarge):
		return http.StatusRequestEntityTooLarge
	case code == errcode.Unavailable, errors.Is(err, budget.ErrExhausted), errors.Is(err, auth.ErrBusy), errors.Is(err, errcode.ErrClosed),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	case code == errcode.Refused, errors.Is(err, auth.ErrCredentials), errors.Is(err, auth.ErrBanned):
		return http.StatusForbidden
	case code == errcode.NotFound:
		return http.StatusNotFound
	case code == errcode.Precondition:
		return http.StatusConflict
	case code == errcode.TooFast, code == errcode.Excess:
		return http.StatusTooManyRequests
	case code != 0:
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError
}
