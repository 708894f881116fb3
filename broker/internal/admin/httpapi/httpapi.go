// Package httpapi serves the broker's HTTP API: declared objects, live state, health checks and metrics.
// "make generate" writes its description, openapi.json, from the routes and from the types of their bodies.
//
// It translates requests into calls of the hub and of package management, which decides what a user may do. Package object
// defines objects; package catalog decides about changes of them.
package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pagelogin"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Options of New. Each is needed but Audit, Management, API, Mounts, Page, Drain, Dead and BookmarkEvery.
type Options struct {
	Hub     *hub.Hub
	Version string
	Logger  *slog.Logger
	Audit   *audit.Log
	// Management is the service of the hub; nil is one without connections and rates.
	Management *management.Service
	// API serves /api; Page serves / and /ui without a login. Without them these paths do not exist.
	API  API
	Page http.Handler
	// Mounts serve further folders, also below /api.
	Mounts []Mount
	// Connections lists the authenticated connections of every endpoint, Count returns how many there are.
	Connections func() []client.ConnectionState
	Count       func() int
	// Pending returns the keys of the configuration that wait for a restart, the content of its file that is in force,
	// empty if none is as a whole, and the error in the file.
	Pending func() (keys []string, content string, problem error)
	// TakeConfig applies the text of a configuration file. If keys in it need a restart to change, it returns them and
	// changes nothing. The error describes a faulty text.
	TakeConfig func(text string) (restart []string, err error)
	// Storage returns how much of the data directory's file system is used, and how large it is.
	Storage func() (used, size int64)
	// Free returns how many bytes the data directory's file system has left; negative when that is unknown.
	Free func() int64
	// IsSealed reports whether the journal is free of plain secrets, and may wait for that; nil: it is.
	IsSealed func(context.Context) bool
	// Files returns the files of the data directory beside the journal that belong into a backup, by name, and the names of those that
	// it leaves out without withKeys; nil: there are none.
	Files func(withKeys bool) (files map[string]string, lacks []string, err error)
	// Problems returns why the broker does not serve now; none when it does.
	Problems func() []string
	// Dead returns why the process needs a restart; none while it does not. Neither it nor Problems may block.
	Dead func() []string
	// CaughtUp reports whether the node has had the users of its cluster since its start; nil is always.
	CaughtUp func() bool
	// Stuck reports whether a component makes no progress; nil is never.
	Stuck func() bool
	// Drain refuses new clients and asks connected ones to leave, or accepts clients again. Without it there are none.
	Drain func(on bool)
	// Metrics serves the default metrics, QueueMetrics those by queue.
	Metrics, QueueMetrics http.Handler
	// ObjectMetrics serves those of every object under RabbitMQ's names, DetailedMetrics a choice of them.
	ObjectMetrics, DetailedMetrics http.Handler
	// BookmarkEvery is how often a watch without changes sends a sign of life; zero is every 10 seconds.
	BookmarkEvery time.Duration
}

// An API serves /api and the paths below it, except the paths of definitions.
type API interface {
	Adapter
	// Imported answers a request that has imported definitions, completely or not.
	Imported(w http.ResponseWriter, report client.ImportReport)
}

// An Adapter serves a folder of paths in another system's format.
type Adapter interface {
	// Serve answers a request of a caller with any tag. Requests of other origins were refused. A BodyLimit reads the body.
	// It returns the errors for which it has not responded.
	Serve(w http.ResponseWriter, r *http.Request, c *management.Caller) error
	// IsLocal reports whether a path concerns the node itself, and so is served without a quorum.
	IsLocal(path string) bool
	// VirtualHostOf returns the virtual host that the path of a request names; empty for none.
	VirtualHostOf(r *http.Request) string
	// Refuse answers a request that was not admitted or found no quorum, a request for definitions that failed, or an error of Serve.
	// The text of the error is for the client.
	Refuse(w http.ResponseWriter, r *http.Request, status int, err error)
}

// A Mount is an adapter with its paths.
type Mount struct {
	Adapter Adapter
	Folder  string
	// StatusPaths are health checks in plain text, which need no login.
	StatusPaths []string
}

// adapterAt returns the adapter that serves a path; nil for none.
func (s *Server) adapterAt(path string) Adapter {
	for _, m := range s.Mounts {
		if below(path, m.Folder) {
			return m.Adapter
		}
	}
	if below(path, "/api") {
		return s.API
	}
	return nil
}

// Server is the handler of the API.
type Server struct {
	Options
	routes    map[string]map[string]route // path, method
	pageLogin *pagelogin.Flow
	started   time.Time

	drain    draining
	watches  chan struct{} // a slot for each open watch
	backups  chan struct{} // a slot for the backup that is under way
	stopOnce sync.Once
	stopping chan struct{} // closed by Stop
}

// Bounds of requests, beside those that Serve's http.Server has.
const (
	maxChanges    = 20_000
	maxWatches    = 256
	bodyTimeout   = time.Minute
	answerTimeout = time.Minute
)

// HeaderBytes bounds the header of a request, and HeaderTimeout how long it may take; the http.Server sees to both.
const (
	HeaderBytes   = 16 << 10
	HeaderTimeout = 10 * time.Second
)

// New makes the handler.
func New(o Options) *Server {
	o.BookmarkEvery = cmp.Or(o.BookmarkEvery, 10*time.Second)
	if o.Management == nil {
		o.Management = management.New(management.Options{Hub: o.Hub, Logger: o.Logger, Version: o.Version})
	}
	s := &Server{Options: o, routes: make(map[string]map[string]route), watches: make(chan struct{}, maxWatches), backups: make(chan struct{}, 1), stopping: make(chan struct{})}
	s.started = time.Now()
	s.pageLogin = &pagelogin.Flow{Authority: o.Hub.Authority(), Config: o.Hub.Configuration}
	for _, r := range s.table() {
		if s.routes[r.path] == nil {
			s.routes[r.path] = make(map[string]route)
		}
		s.routes[r.path][r.method] = r
	}
	return s
}

// Stop ends watches and live views, so that the http.Server can shut down. It is idempotent.
func (s *Server) Stop() { s.stopOnce.Do(func() { close(s.stopping) }) }

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	runtime.Gosched() // a client with many requests in its socket never waits for the next; see package turn
	discardRest := awaitBody(w, r)
	s.refuse(w, r, s.dispatch(w, r))
	discardRest()
}

var errInternal = errors.New("internal error; see the broker's log")

// refuse responds with an error, unless it is nil.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	if err == nil {
		return
	}
	code := StatusOf(err)
	switch code {
	case http.StatusInternalServerError:
		s.Logger.Error("admin request failed", "method", r.Method, "path", r.URL.Path, "error", err)
		err = errInternal
	case http.StatusUnauthorized:
		s.challenge(w, r)
	}
	if a := s.adapterAt(r.URL.Path); a != nil {
		a.Refuse(w, r, code, err)
		return
	}
	answer(w, code, client.Error{Message: err.Error()}) //nolint:errcheck // the peer is gone
}

func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) error {
	// Deadlines are those of the connection: an earlier request may have left one.
	deadline(w, answerTimeout)
	if s.Page != nil && (r.URL.Path == "/" || below(r.URL.Path, "/ui")) {
		s.Page.ServeHTTP(w, r)
		return nil
	}
	rt, local, err := s.routeOf(w, r)
	if err != nil {
		return err
	}
	if err := checkOrigin(r, rt.method); err != nil {
		return err
	}
	if err := s.awaitUsers(r, rt, local); err != nil {
		return err
	}
	r, end, err := s.admit(w, r, rt.need)
	if err != nil {
		return err
	}
	defer end()
	for name := range r.URL.Query() {
		if !slices.ContainsFunc(rt.query, func(p parameter) bool { return p.name == name }) && !below(rt.path, "/metrics") && !below(rt.path, "/api") { // RabbitMQ ignores unknown parameters
			return failf(http.StatusBadRequest, "%s has no parameter %q; it has %v", r.URL.Path, name, rt.query.names())
		}
	}
	if local {
		return rt.audited(w, r)
	}
	if err := s.Hub.Node().AwaitLease(r.Context()); err != nil { // see barrier.go
		return err
	}
	w = &barrierWriter{ResponseWriter: w, server: s, request: r}
	s.refuse(w, r, rt.audited(w, r))
	return nil
}

const rabbitmqadminPage = "https://www.rabbitmq.com/docs/management-cli"

// routeOf returns the route of a request, and whether it concerns the node itself.
func (s *Server) routeOf(w http.ResponseWriter, r *http.Request) (rt route, local bool, err error) {
	path := r.URL.Path
	byMethod, ok := s.routes[path]
	if vhost, of := strings.CutPrefix(path, definitionsOf); !ok && of {
		if strings.HasSuffix(r.URL.EscapedPath(), "/") { // a trailing slash, and not one of the name
			vhost = strings.TrimSuffix(vhost, "/")
		}
		r.SetPathValue("vhost", vhost)
		byMethod, ok = s.routes[definitionsOf+"{vhost}"]
	}
	switch a := s.adapterAt(path); {
	case ok:
	case reads(r) && slices.ContainsFunc(s.Mounts, func(m Mount) bool { return slices.Contains(m.StatusPaths, path) }):
		return route{method: get, path: path, query: query{{name: "format"}}, operation: operation{serve: s.plainStatus}}, true, nil
	case a != nil:
		serve := func(w http.ResponseWriter, r *http.Request) error { return a.Serve(w, r, callerOf(r)) }
		return route{method: r.Method, path: path, need: anyTag, operation: operation{serve: serve}}, a.IsLocal(path), nil
	case below(path, "/cli"): // where scripts download RabbitMQ's program from a broker
		return rt, false, failf(http.StatusNotFound, "the broker does not include rabbitmqadmin, but works with it: get it as %s describes, or use the turnstone command", rabbitmqadminPage)
	default:
		return rt, false, failf(http.StatusNotFound, "%s does not exist; /v1/openapi.json lists what does", path)
	}
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	if rt, ok = byMethod[method]; !ok {
		allowed := strings.Join(slices.Sorted(maps.Keys(byMethod)), ", ")
		w.Header().Set("Allow", allowed)
		return rt, false, failf(http.StatusMethodNotAllowed, "%s takes %s", path, allowed)
	}
	return rt, belowAny(rt.path, localPaths), nil
}

// below reports whether a path is a folder or lies in it.
func below(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, folder+"/")
}

func belowAny(path string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return below(path, folder) })
}

// credentials returns the user and password of the request, its token, or else the client's certificate.
func (s *Server) credentials(r *http.Request) auth.Credentials {
	c := sentBy(r, auth.Credentials{})
	c.User, c.Password, _ = r.BasicAuth()
	if a := s.adapterAt(r.URL.Path); a != nil {
		c.PathHost = a.VirtualHostOf(r)
	}
	if token, ok := auth.CutBearer(r.Header.Get("Authorization")); ok && s.Hub.Authority().TakesTokens(c.Listener) { // otherwise it is a proxy's
		c.Password, c.Token = token, true
	}
	if r.TLS != nil && checkOrigin(r, http.MethodPost) == nil { // a browser presents it for every page, also in a GET
		c.Certificate = auth.PeerCertificate(*r.TLS)
	}
	return c
}

// sentBy returns credentials with the origin of a request.
func sentBy(r *http.Request, c auth.Credentials) auth.Credentials {
	sender := ambient.SenderOf(r, nil)
	c.Peer, c.Relayed, c.Listener = sender.Peer, sender.Relayed, listenerOf(r)
	return c
}

// peerOf returns the address of the client, as far as it counts. The zero address counts as an address of its own, and is not loopback.
func peerOf(r *http.Request) netip.Addr { return ambient.SenderOf(r, nil).Peer }

// failure is an answer other than 200.
type failure struct {
	status int
	text   string
}

func (f *failure) Error() string { return f.text }

func failf(status int, format string, args ...any) error {
	return &failure{status, fmt.Sprintf(format, args...)}
}

var statuses = map[errcode.Code]int{
	errcode.NotFound: http.StatusNotFound, errcode.Refused: http.StatusForbidden,
	errcode.Invalid: http.StatusBadRequest, errcode.BadTopic: http.StatusBadRequest,
	errcode.Precondition: http.StatusConflict, errcode.Locked: http.StatusConflict, errcode.TooMany: http.StatusConflict,
	errcode.TooFast: http.StatusTooManyRequests, errcode.Excess: http.StatusTooManyRequests,
	errcode.Unavailable: http.StatusServiceUnavailable,
}

// StatusOf returns the HTTP status that /v1 gives an error of package management; 500 for one that is not for the client.
func StatusOf(err error) int {
	var f *failure
	code, known := statuses[errcode.CodeOf(err)]
	switch {
	case errors.As(err, &f):
		return f.status
	case errors.Is(err, management.ErrLoginEnded):
		return http.StatusUnauthorized
	case errors.Is(err, auth.ErrBanned):
		return http.StatusForbidden
	case errors.Is(err, errcode.ErrClosed), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	case known:
		return code
	}
	return http.StatusInternalServerError
}

// answer writes JSON. An error of the write is ignored: the peer is gone.
func answer(w http.ResponseWriter, status int, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	SetJSON(w)
	w.Header().Set("Content-Length", strconv.Itoa(len(b)+1))
	w.WriteHeader(status)
	w.Write(append(b, '\n')) //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}

// SetJSON prepares a response in JSON.
func SetJSON(w http.ResponseWriter) {
	deadline(w, answerTimeout) // a peer that does not read its answer must not keep it here for ever
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

func deadline(w http.ResponseWriter, timeout time.Duration) {
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout)) //nolint:errcheck // recorders of tests have none
}
