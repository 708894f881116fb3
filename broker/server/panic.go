package server

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Package crash decides the scope of a panic. This file has the owners of three kinds of code: for a connection that no
// endpoint serves yet, for a request, and for a message.

// logPanic logs a panic, which is always a *crash.Panic.
func logPanic(logger *slog.Logger, text string, cause error, attrs ...any) {
	p := cause.(*crash.Panic)
	logger.Error(text, append(attrs, "panic", p.Value, "stack", string(p.Stack))...)
}

// crashed ends the process after a panic in the state that all connections share.
func (s *Server) crashed(p *crash.Panic) {
	var attrs []any
	if served, ok := p.Owner.(slog.LogValuer); ok {
		attrs = []any{"connection", served}
	}
	logPanic(s.logger, "the process ends without a clean stop because of an internal error; the next start recovers from the log; please report it", p, attrs...)
	s.options.Crashed()
}

// arrival is a connection on its way to an endpoint.
type arrival struct {
	server *Server
	scheme string
	conn   net.Conn
}

// Stop closes the connection and gives its place back.
func (a *arrival) Stop(cause error) {
	logPanic(a.server.logger, "connection closed after an internal error; please report it", cause, "client", a.conn.RemoteAddr(), "scheme", a.scheme)
	a.conn.Close() //nolint:errcheck // nothing depends on it
	a.server.traffic.leave()
}

// request is an HTTP request with its response.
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
	logPanic(q.logger, "request ends because of an internal error; please report it", cause, "client", q.RemoteAddr, "method", q.Method, "path", q.URL.Path)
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

// task is work whose failure does not stop the broker. Its text describes the failure.
type task struct {
	logger *slog.Logger
	text   string
}

// Stop logs the panic.
func (t task) Stop(cause error) { logPanic(t.logger, t.text, cause) }

// examination returns the owner for reading a message's headers with the code of its protocol.
func (s *Server) examination() task {
	return task{s.logger, "message cannot be examined because of an internal error; please report it"}
}

// deadLetter makes the message that goes to a dead-letter exchange. A message whose headers cannot be written is passed on as it is.
func (s *Server) deadLetter(m *message.Message, d hub.Death) (dead hub.Dead) {
	defer crash.ContainCallback(s.examination())
	dead.Message = m
	return deadLetter(m, d)
}

func (s *Server) attributes(m *message.Message) router.Attributes {
	defer crash.ContainCallback(s.examination())
	return attributes(m)
}

func (s *Server) group(m *message.Message) (id []byte, closes bool) {
	defer crash.ContainCallback(s.examination())
	return mapping.Group(m)
}

func (s *Server) header(m *message.Message, name string) []byte {
	defer crash.ContainCallback(s.examination())
	return mapping.Header(m, name)
}

// annotate adds the annotations of a consumer to those of a message. After a panic the message keeps the old ones.
func (s *Server) annotate(old, added []byte) []byte {
	defer crash.ContainCallback(s.examination())
	return mapping.Annotated(old, added)
}

var errSelector = errors.New("the selector cannot be compiled because of an internal error; the broker's log says more")

// selector compiles the filters of an AMQP 1.0 link of another node. A message that cannot be examined is selected: a
// subscription would discard it otherwise.
func (s *Server) selector(encoded []byte) (_ queue.Filter, err error) {
	var owner crash.Owner = s.examination()
	defer crash.ContainCallback(owner)
	err = errSelector
	filters, decodeErr := filter.Decode(encoded)
	if decodeErr != nil {
		return nil, decodeErr
	}
	return func(it *queue.Item) (matches bool, cost int) {
		defer crash.ContainCallback(owner)
		matches = true
		return filters.Matches(it)
	}, nil
}
