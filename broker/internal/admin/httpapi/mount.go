package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// An API serves /api and the paths below it, except those of definitions, in a format of its own.
type API interface {
	// Serve answers a request of a caller with any tag. Requests of other origins were refused. A BodyLimit reads the body.
	Serve(w http.ResponseWriter, r *http.Request, c *management.Caller)
	// IsLocal reports whether a path concerns the node itself, and so is served without a quorum.
	IsLocal(path string) bool
	// Refuse answers a request that was not admitted or found no quorum, or a request for definitions that failed. The text of the
	// error is for the client.
	Refuse(w http.ResponseWriter, r *http.Request, status int, err error)
	// Imported answers a request that has imported definitions, completely or not.
	Imported(w http.ResponseWriter, report client.ImportReport)
}

// below reports whether a path is a folder or lies in it.
func below(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, folder+"/")
}

const rabbitmqadminPage = "https://www.rabbitmq.com/docs/management-cli"

// serveMounted passes a request without a route to Options.API or Options.Page; it returns false if neither has its path.
func (s *Server) serveMounted(w http.ResponseWriter, r *http.Request) bool {
	switch path := r.URL.Path; {
	case s.API != nil && below(path, "/api"):
		s.serveAPI(w, r)
	case below(path, "/cli"): // where scripts download RabbitMQ's program from a broker
		s.refuse(w, r, failf(http.StatusNotFound, "the broker does not include rabbitmqadmin, but works with it: get it as %s describes, or use the turnstone command", rabbitmqadminPage))
	case s.Page != nil && (path == "/" || below(path, "/ui")):
		s.Page.ServeHTTP(w, r)
	default:
		return false
	}
	return true
}

func (s *Server) serveAPI(w http.ResponseWriter, r *http.Request) {
	if err := checkOrigin(r, r.Method); err != nil {
		s.refuse(w, r, err)
		return
	}
	admitted, end, err := s.admit(w, r, anyTag)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	defer end()
	serve := func(w http.ResponseWriter) { s.API.Serve(w, admitted, callerOf(admitted)) }
	if s.API.IsLocal(r.URL.Path) {
		serve(w)
		return
	}
	s.serveLinearizably(w, r, serve)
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
	case errors.Is(err, errcode.ErrClosed), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	case known:
		return code
	}
	return http.StatusInternalServerError
}
