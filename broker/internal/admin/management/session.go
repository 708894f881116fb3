package management

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

type sessionRow = *hub.SessionClient

var sessionTable = table[sessionRow, client.Session]{
	key: func(r sessionRow) (string, string) { return r.Queue().VirtualHost(), r.ClientID() },
	texts: map[string]func(sessionRow) string{
		"vhost":    func(r sessionRow) string { return r.Queue().VirtualHost() },
		"clientID": func(r sessionRow) string { return r.ClientID() },
		"user":     func(r sessionRow) string { return r.Identity().User() },
	},
	numbers: map[string]func(sessionRow) float64{
		"connection":    func(r sessionRow) float64 { return float64(r.Origin()) },
		"ready":         func(r sessionRow) float64 { return float64(r.Queue().Stats().Ready) },
		"unacked":       func(r sessionRow) float64 { return float64(r.Queue().Stats().Unacked) },
		"bytes":         func(r sessionRow) float64 { return float64(r.Queue().Metrics().Bytes) },
		"subscriptions": func(r sessionRow) float64 { return float64(r.SubscriptionCount()) },
	},
	item: describeSession,
}

// Sessions lists the MQTT sessions with their subscriptions. Query.Name is matched with the client id.
func (s *Service) Sessions(c *Caller, q Query) (List[client.Session], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.Session]{}, err
	}
	var rows []sessionRow
	owns := c.owns()
	for _, v := range hosts {
		for _, session := range v.Sessions().Clients() {
			if user := session.Identity().User(); owns(v.Name(), user) && selects(q.User, user) {
				rows = append(rows, session)
			}
		}
	}
	return sessionTable.list(c, rows, q)
}

func describeSession(r sessionRow) client.Session {
	m := r.Queue().Metrics()
	out := client.Session{
		VirtualHost: r.Queue().VirtualHost(), ClientID: r.ClientID(), User: r.Identity().User(), Connection: r.Origin(),
		Persistent: r.IsPersistent(), ExpirySeconds: r.Expiry(), Ready: m.Ready, Unacked: m.Unacked, Bytes: m.Bytes,
		Subscriptions: []client.Subscription{},
	}
	for _, sub := range r.List() {
		out.Subscriptions = append(out.Subscriptions, client.Subscription{
			Filter: sub.Filter, QoS: sub.QoS, NoLocal: sub.NoLocal, RetainAsPublished: sub.RetainAsPublished, Suspended: r.IsSuspended(sub.Filter),
		})
	}
	return out
}

func (s *Service) findSession(c *Caller, vhost, clientID string) (*hub.VirtualHost, sessionRow, error) {
	v, err := s.visibleHost(c, vhost)
	if err != nil {
		return nil, nil, err
	}
	session := v.Sessions().Lookup(clientID)
	if session == nil || !c.owns()(v.Name(), session.Identity().User()) {
		return nil, nil, errcode.Errorf(errcode.NotFound, "no session of client '%s' in vhost '%s'", clientID, v.Name())
	}
	return v, session, nil
}

// Session returns an MQTT session. One that the caller may not see does not exist.
func (s *Service) Session(c *Caller, vhost, clientID string) (client.Session, error) {
	_, session, err := s.findSession(c, vhost, clientID)
	if err != nil {
		return client.Session{}, err
	}
	return describeSession(session), nil
}

// EndSession deletes an MQTT session with its subscriptions and messages, and closes its connection. Its own user may do
// that, as with a clean start; other users need the tag Administrator.
func (s *Service) EndSession(ctx context.Context, c *Caller, vhost, clientID string) error {
	v, session, err := s.findSession(c, vhost, clientID)
	if err != nil {
		return err
	}
	if access, err := c.in(v.Name()); err != nil || access.Identity() != session.Identity().Peer() {
		if err := c.Require(Administrator); err != nil {
			return err
		}
	}
	if id := session.Origin(); id != 0 {
		r := closeRequest{Close: client.ConnectionSelector{ID: id}, Reason: "session was ended through the admin API", By: c.User()}
		s.Cluster.closeEverywhere(ctx, r) //nolint:errcheck // End takes the session from a node that does not respond
	}
	if err := v.Sessions().End(ctx, session); err != nil {
		return err
	}
	s.options.logAction(c, "session ended", "vhost", v.Name(), "client", clientID)
	return nil
}
