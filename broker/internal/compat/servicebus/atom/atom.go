// Package atom serves the administration API of Azure Service Bus, whose bodies are Atom entries and feeds, and reads the Config.json of
// Microsoft's emulator. It only translates: package namespace has the entities, and decides about them. Package servicebus puts the Handler on
// the sb listeners.
package atom

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// Options configure a Handler.
type Options struct {
	Hub    *hub.Hub
	Logger *slog.Logger
	Audit  *audit.Log // nil without one
	// Origin returns the peer and the listener of a request.
	Origin   func(*http.Request) auth.Credentials
	Requests *Requests
}

// A Handler serves the API.
type Handler struct {
	o       Options
	started time.Time
}

// New returns a handler.
func New(o Options) *Handler { return &Handler{o, time.Now()} }

// statuses lists the status codes that responses can have.
var statuses = [...]int{
	http.StatusOK, http.StatusCreated, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
	http.StatusMethodNotAllowed, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusInternalServerError, http.StatusServiceUnavailable,
}

// Requests count responses by their status.
type Requests [len(statuses)]atomic.Uint64

// Metrics returns the counts as metrics.
func (c *Requests) Metrics() metrics.Group {
	return metrics.Group{
		Labels:  []string{"status"},
		Metrics: []metrics.Metric{{Name: "turnstone_servicebus_requests_total", Help: "Requests to the administration API of Service Bus, by the status of the response.", Counts: true}},
		Read: func(emit metrics.Emit) {
			for i, status := range statuses {
				emit([]string{strconv.Itoa(status)}, float64(c[i].Load()))
			}
		},
	}
}

// requestTimeout bounds the waits of a request for the cluster and for login sources.
const requestTimeout = time.Minute

// A request is one call of the API.
type request struct {
	*http.Request
	resource
	handler *Handler
	ns      namespace.Namespace // its Access is nil until the token is verified
	actor   audit.Actor
	out     writer
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, in *http.Request) {
	ctx, cancel := context.WithTimeout(in.Context(), requestTimeout)
	defer cancel()
	r := &request{Request: in.WithContext(ctx), resource: resourceAt(in.URL.Path), handler: h}
	r.Body = http.MaxBytesReader(w, in.Body, maxBodyBytes)
	status, contentType := http.StatusOK, "application/atom+xml;type=entry;charset=utf-8"
	switch err := r.serve(); {
	case err != nil:
		status, contentType = r.fail(err), "application/xml;charset=utf-8"
	case r.Method == http.MethodPut && !r.isUpdate():
		status = http.StatusCreated
	case r.out.isFeed():
		contentType = "application/atom+xml;type=feed;charset=utf-8"
	}
	h.o.Requests[slices.Index(statuses[:], status)].Add(1)
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store") // an entry may have keys
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	w.Write(r.out.Bytes()) //nolint:errcheck // the peer is gone
}

func (r *request) isUpdate() bool { return r.Header.Get("If-Match") != "" }

var errMethod = errors.New("the resource does not have this method")

type route struct {
	method string
	level  level
}

var routes = map[route]func(*request) error{
	{http.MethodGet, infoLevel}:      (*request).describeNamespace,
	{http.MethodGet, entitiesLevel}:  (*request).listEntities,
	{http.MethodGet, entityLevel}:    (*request).getEntity,
	{http.MethodPut, entityLevel}:    (*request).putEntity,
	{http.MethodDelete, entityLevel}: (*request).deleteEntity,
	{http.MethodGet, rulesLevel}:     func(r *request) error { return r.onSubscription(r.listRules) },
	{http.MethodGet, ruleLevel}:      func(r *request) error { return r.onSubscription(r.getRule) },
	{http.MethodPut, ruleLevel}:      func(r *request) error { return r.onSubscription(r.putRule) },
	{http.MethodDelete, ruleLevel}: func(r *request) error {
		return r.onSubscription(func(e *namespace.Entity) error { return r.ns.RemoveRule(r.Context(), e, r.rule) })
	},
}

// Routes returns the method and the path of each route, in which * stands for a name.
func Routes() (all []string) {
	for r := range routes {
		for _, path := range pathsOf[r.level] {
			all = append(all, r.method+" "+path)
		}
	}
	return all
}

func (r *request) serve() error {
	if err := r.logIn(); err != nil {
		return err
	}
	if serve := routes[route{r.Method, r.level}]; serve != nil {
		return serve(r)
	}
	return errMethod
}

// A loginError is the refusal of a token, which the verifier has recorded.
type loginError struct{ error }

// verify returns what a token grants at a path.
func (r *request) verify(token, path string, right sas.Right) (*sas.Grant, error) {
	origin := r.handler.o.Origin(r.Request)
	if r.ns.Host != nil {
		origin.VirtualHost = r.ns.Host.Name()
	}
	if token == "" {
		return nil, loginError{errors.New("the request has no Authorization header")}
	}
	audience := url.URL{Scheme: "sb", Host: r.Host, Path: "/" + strings.Trim(path, "/")}
	g, err := r.handler.o.Hub.SharedAccess().Verify(r.Context(), origin, token, audience.String())
	if err != nil {
		return nil, loginError{err}
	}
	if g.Access.IsDelegated() {
		g.Access.AskUntil(r.Context().Done())
	}
	if r.actor.User == "" {
		r.actor = audit.Actor{Log: r.handler.o.Audit, Via: config.DialectServiceBus, Address: r.RemoteAddr, Listener: origin.Listener}.As(g.Access)
	}
	if !g.Covers(path) || !g.Rights.Has(right) {
		return nil, errcode.Errorf(errcode.Refused, "the key of the token lacks the right for '%s'", path)
	}
	return g, nil
}

func (r *request) logIn() error {
	h := r.handler.o.Hub
	if err := h.Node().AwaitLease(r.Context()); err != nil { // the key may be new, or gone
		return err
	}
	g, err := r.verify(r.Header.Get("Authorization"), r.URL.Path, sas.Manage)
	if err != nil {
		return err
	}
	host, err := h.VirtualHost(g.Access.VirtualHost())
	if err != nil {
		return errcode.Errorf(errcode.Refused, "%v", err) // to a client, 404 means that it may create the entity
	}
	r.actor.Visit()
	g.Access.SetRecorder(r.actor.Topology(host.Name(), 0))
	r.ns = namespace.Namespace{Hub: h, Host: host, Access: g.Access}
	return nil
}

// sender returns the sender behind the token in a header, or else behind the request's own token.
func (r *request) sender(header string) namespace.Sender {
	return func(path string) (*auth.Access, error) {
		g, err := r.verify(cmp.Or(r.Header.Get(header), r.Header.Get("Authorization")), path, sas.Send)
		if err != nil {
			return nil, errors.Join(errors.New(header+" does not allow forwarding"), err)
		}
		return g.Access, nil
	}
}

// fail replaces the response by an error, and returns its status.
func (r *request) fail(err error) int {
	status, detail := statusOf(err), strings.ReplaceAll(err.Error(), "\n", ": ")
	switch {
	case errcode.CodeOf(err) == errcode.Refused:
		if detail = r.refusal() + " " + detail; r.actor.Log.TakesRefusal(r.actor.Peer()) {
			r.actor.Refusal("operation refused", err, "request", r.Method+" "+r.URL.Path)
		}
	case errors.Is(err, namespace.ErrOwned):
		detail = "SubCode=40301. " + detail // the SDKs then report an invalid operation, and not a quota
	case status == http.StatusInternalServerError:
		r.handler.o.Logger.Error("cannot serve a request to the administration API of Service Bus", "method", r.Method, "path", r.URL.Path, "error", err)
		detail = "the broker's log has the cause"
	}
	r.out.Reset()
	r.out.element("Error", func() {
		r.out.value("Code", status)
		r.out.value("Detail", detail)
	})
	return status
}

func statusOf(err error) int {
	login, isLogin := errors.AsType[loginError](err)
	_, isTooLarge := errors.AsType[*http.MaxBytesError](err)
	switch code := errcode.CodeOf(err); {
	case isLogin && errors.Is(login.error, auth.ErrBusy):
		return http.StatusServiceUnavailable
	case isLogin, code == errcode.Refused:
		return http.StatusUnauthorized
	case isTooLarge:
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, errMethod):
		return http.StatusMethodNotAllowed
	case errors.Is(err, namespace.ErrExists):
		return http.StatusConflict
	case errors.Is(err, namespace.ErrOwned), code == errcode.TooMany:
		return http.StatusForbidden
	case code == errcode.NotFound:
		return http.StatusNotFound
	case code == errcode.Invalid, code == errcode.Precondition, code == errcode.BadTopic:
		return http.StatusBadRequest
	case code != 0, errors.Is(err, errcode.ErrClosed), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// refusal returns the words with which the service refuses the request. Applications look for them.
func (r *request) refusal() string {
	if r.kind != namespace.Subscription {
		return cmp.Or(map[string]string{
			http.MethodPut:    "Authorization failed for specified action: Manage,EntityWrite.",
			http.MethodDelete: "Authorization failed for specified action: Manage,EntityDelete.",
		}[r.Method], "Manage,EntityRead claims required for this operation.")
	}
	noun := "Subscription"
	if r.level == rulesLevel || r.level == ruleLevel {
		noun = "Rule"
	}
	operation := cmp.Or(map[string]string{http.MethodPut: "CreateOrUpdate", http.MethodDelete: "Delete"}[r.Method], "Get") + noun
	if r.level == entitiesLevel || r.level == rulesLevel {
		operation = "Enumerate" + noun + "s"
	}
	return "401 SubCode=40100: Unauthorized : Unauthorized access for '" + operation + "' operation."
}

func invalid(format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, format, args...)
}
