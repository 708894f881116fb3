package httpapi

import (
	"errors"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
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
	case status == http.StatusServiceUnavailable && !reads(r) && !(r.Method == http.MethodPost && strings.HasSuffix(request, "/publish")):
		by.Change("request unconfirmed", "request", request, "vhost", vhost, "name", r.URL.Query().Get("name"))
	}
	return err
}

// audited calls the handler of an admitted request.
func (rt route) audited(w http.ResponseWriter, r *http.Request) error {
	if rt.need == nothing {
		return rt.serve(w, r)
	}
	return AuditError(r, callerOf(r), rt.serve(w, r))
}
