package httpapi

import (
	"errors"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// actorOf returns the sender of a request, without its user.
func (s *Server) actorOf(r *http.Request) audit.Actor {
	if hasLocalPeer(r.Context()) {
		return audit.Actor{Log: s.Audit, Via: "control socket"}
	}
	return audit.Actor{Log: s.Audit, Via: "http", Address: r.RemoteAddr, Listener: listenerOf(r)}
}

// from returns a caller as the sender of a request.
func (s *Server) from(r *http.Request, c *management.Caller) *management.Caller {
	return c.From(auth.Credentials{Peer: peerOf(r)}, s.actorOf(r))
}

// AuditError records the error of a request if it is a refusal of access, or if it leaves open whether a change was made. It returns the error.
func AuditError(r *http.Request, c *management.Caller, err error) error {
	by := c.Audit()
	if err == nil || by.Log == nil {
		return err
	}
	request, vhost := r.Method+" "+r.URL.EscapedPath(), r.URL.Query().Get("vhost")
	if d, ok := errors.AsType[*auth.Denied](err); ok {
		vhost = d.VirtualHost
	}
	switch status := StatusOf(err); {
	case status == http.StatusForbidden && by.Log.TakesRefusal(peerOf(r)):
		by.Refusal("operation refused", err, "request", request, "vhost", vhost)
	case status == http.StatusServiceUnavailable && asksForChange(r) && !precedesChange(err):
		by.Change("request unconfirmed", "request", request, "vhost", vhost, "name", r.URL.Query().Get("name"))
	}
	return err
}

// asksForChange reports whether a request asks for an administrative change. It lists the exceptions, so that a new route is recorded.
func asksForChange(r *http.Request) bool {
	if r.Method != http.MethodPost {
		return !reads(r)
	}
	switch path := r.URL.Path; path {
	case "/v1/authorize", "/v1/route", "/v1/policy/preview", "/v1/publish", renewPath, loginPath, codePath,
		"/api/v5/publish", "/api/v5/publish/bulk", "/api/v5/rule_test":
		return false
	case "/v1/apply", "/v1/definitions":
		return r.URL.Query().Get("dryRun") != "true"
	default:
		return !strings.HasPrefix(path, "/api/exchanges/") || !strings.HasSuffix(path, "/publish")
	}
}

// precedesChange reports whether an error has kept a request from acting: its rights could not be checked, or it got no memory.
func precedesChange(err error) bool {
	return errors.Is(err, auth.ErrBusy) || errors.Is(err, budget.ErrExhausted)
}

// audited calls the handler of an admitted request.
func (rt route) audited(w http.ResponseWriter, r *http.Request) error {
	if rt.need == nothing {
		return rt.serve(w, r)
	}
	return AuditError(r, callerOf(r), rt.serve(w, r))
}
