package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// authorize reports whether a user may do something. It makes the same checks as for a client, and changes nothing.
func (s *Server) authorize(r *request, q client.Question) (out client.Decision, err error) {
	if err := checkQuestion(q); err != nil {
		return out, err
	}
	ask := hub.AuthorizationRequest{
		User: q.User, VirtualHost: cmp.Or(q.VirtualHost, object.DefaultVirtualHost), ClientID: q.ClientID,
		Action: auth.Action(q.Action), Target: q.Target, Exchange: q.Exchange,
	}
	var d auth.Decision
	if q.Password == "" {
		ask.Login = s.Management.ExternalLogin(ask.VirtualHost, q.User, q.ClientID)
		d.Refused = s.Hub.Authority().Bans().Check(q.ClientID, auth.NameInBans(q.User), netip.Addr{})
	} else {
		sent := auth.Credentials{User: q.User, Password: q.Password, VirtualHost: ask.VirtualHost, ClientID: q.ClientID}
		sender := ambient.SenderOf(r.http, nil)
		sent.Peer, sent.Relayed = sender.Peer, sender.Relayed
		sent.Listener, err = s.findListener(q.Listener)
		if err = cmp.Or(r.caller.Require(management.Administrator), err); err != nil { // a source's reasons reveal which users it has
			return out, err
		}
		ctx, cancel := context.WithTimeout(r.http.Context(), s.Hub.Limits().ConnectTimeout())
		defer cancel()
		sent.Notes = new(auth.Notes)
		ask.Login, d.Refused = s.Hub.Authority().Authenticate(ctx, sent)
		out.Notes = sent.Notes.Lines
		r.caller.Audit().CheckedCredential(s.Hub.Authority(), sent, ask.Login, d.Refused)
	}
	if d.Refused == nil {
		d, out.Topic = s.Hub.Authorize(ask)
	}
	if errors.Is(d.Refused, auth.ErrBusy) {
		return out, failf(http.StatusServiceUnavailable, "%s", auth.Reason(d.Refused))
	}
	if out.Allowed, out.Rules, out.Login = d.Refused == nil, d.Rules, d.Login; !out.Allowed {
		out.Why = auth.Reason(d.Refused)
	}
	return out, nil
}

func checkQuestion(q client.Question) error {
	switch action := auth.Action(q.Action); {
	case !slices.Contains(auth.Actions, action):
		return failf(http.StatusBadRequest, "action %q is not one of %v", q.Action, auth.Actions)
	case q.Target == "" && action != auth.ActionWrite && action != auth.ActionRead && q.Exchange == "":
		return failf(http.StatusBadRequest, "target is empty: name the topic, exchange or queue")
	case q.Exchange != "" && action != auth.ActionPublish && action != auth.ActionSubscribe:
		return failf(http.StatusBadRequest, "exchange goes with publish and subscribe: target names what %s is about", action)
	case q.Listener != "" && q.Password == "":
		return failf(http.StatusBadRequest, "listener goes with a password or a token")
	}
	return nil
}

// findListener returns the first listener that has a name as its URL or its scheme. The empty name matches every listener.
func (s *Server) findListener(name string) (string, error) {
	all := s.Hub.Configuration().Listeners
	for _, l := range all {
		if name == "" || l == name || strings.HasPrefix(l, name+"://") {
			return l, nil
		}
	}
	return "", failf(http.StatusBadRequest, "listener %q is neither the scheme nor the URL of one of %v", name, all)
}
