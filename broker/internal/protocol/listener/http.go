package listener

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// ServeRequests runs an HTTP server. Its stop lets requests end. Protocols are the names for ALPN.
func (s *Set) ServeRequests(scheme string, l net.Listener, h http.Handler, protocols ...string) (stop func() error) {
	server := s.newRequestServer(scheme, h)
	counted := &countedListener{l, s, scheme}
	serve := func() error { return server.Serve(counted) }
	if config.Secure(scheme) {
		server.TLSConfig = s.Certificates.server(scheme, protocols...)
		if counted.isPaced() {
			s.paced(server.TLSConfig)
		}
		serve = func() error { return server.ServeTLS(counted, "", "") }
	}
	return s.runServer(scheme, server, serve)
}

// newRequestServer returns a server for connections of the type countedConn.
func (s *Set) newRequestServer(scheme string, h http.Handler) *http.Server {
	server := s.newServer(scheme, s.trusted.forwarded(h))
	server.IdleTimeout, server.ConnState = 2*time.Minute, followState
	return server
}

func (s *Set) runServer(scheme string, server *http.Server, serve func() error) (stop func() error) {
	s.running.Go(func() { // ends when the server is shut down
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			s.Logger.Error("listener ended", "scheme", scheme, "error", err)
		}
	})
	return func() error {
		const timeout = time.Second
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if server.Shutdown(ctx) == nil {
			return nil
		}
		return server.Close()
	}
}

// ServeControl runs the HTTP server of the control socket, whose connections are not counted. Base is the context of its requests.
func (s *Set) ServeControl(base context.Context, l net.Listener, h http.Handler) (stop func() error) {
	server := s.newServer("control", h)
	server.BaseContext = func(net.Listener) context.Context { return base }
	s.running.Go(func() { // ends when the server is closed
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.Logger.Error("control socket ended", "error", err)
		}
	})
	return server.Close
}

func (s *Set) newServer(scheme string, h http.Handler) *http.Server {
	return &http.Server{
		Handler: containRequests(s.Logger, h), ReadHeaderTimeout: s.HeaderTimeout, MaxHeaderBytes: s.HeaderBytes,
		ErrorLog: log.New(quiet{s.Logger, scheme}, "", 0),
	}
}

// quiet logs the errors of net/http about broken connections, which are worth no more than debug.
type quiet struct {
	logger *slog.Logger
	scheme string
}

func (q quiet) Write(b []byte) (int, error) {
	q.logger.Debug("HTTP connection failed", "scheme", q.scheme, "error", strings.TrimSpace(string(b)))
	return len(b), nil
}

// A request is an HTTP request with its response.
type request struct {
	http.ResponseWriter
	*http.Request
	logger *slog.Logger
	begun  bool // the response has
}

// containRequests lets a panic of a handler end its request alone.
func containRequests(logger *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := &request{ResponseWriter: w, Request: r, logger: logger}
		defer crash.Contain(q)
		next.ServeHTTP(q, r)
	})
}

// Stop responds to the request with an error, or aborts the response.
func (q *request) Stop(cause error) {
	crash.Log(q.logger, "request ends because of an internal error; please report it", cause, "client", q.RemoteAddr, "method", q.Method, "path", q.URL.Path)
	if q.begun {
		panic(http.ErrAbortHandler) // which closes the connection
	}
	q.Header().Set("Content-Type", "application/json")
	q.WriteHeader(http.StatusInternalServerError)
	json.NewEncoder(q).Encode(client.Error{Message: "internal error; the broker's log says more"}) //nolint:errcheck // the peer is gone
}

func (q *request) Header() http.Header { return q.ResponseWriter.Header() }

func (q *request) WriteHeader(status int) {
	q.begun = true
	q.ResponseWriter.WriteHeader(status)
}

func (q *request) Write(b []byte) (int, error) {
	q.begun = true
	return q.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (q *request) Unwrap() http.ResponseWriter { return q.ResponseWriter }
