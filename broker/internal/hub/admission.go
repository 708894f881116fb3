package hub

import (
	"bytes"
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/throttle"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Connect counts one more connection in the virtual host of its access, if the limits of that and of the user allow.
// The caller undoes it with VirtualHost.Disconnect.
func (h *Hub) Connect(a *auth.Access) (*VirtualHost, error) {
	if err := h.node.AwaitLease(context.Background()); err != nil { // the login may rest on a user or a permission that is gone
		return nil, err
	}
	v, err := h.VirtualHost(a.VirtualHost())
	if err != nil {
		return nil, err
	}
	h.node.Usage().ShareRates(a.Account(), a.UserLimiter())
	if err := h.mayConnectNow(a); err != nil {
		h.Stats().ConnectsRefused.Add(1)
		return nil, err
	}
	host := h.hostSpec(v.Name())
	switch {
	case a.NoConnections():
		h.Stats().UserFull.Add(1)
		return nil, errcode.Errorf(errcode.TooMany, "connection refused for %s: its noConnections is set", throttle.DescribeUser(a))
	case host.NoConnections:
		return nil, errcode.Errorf(errcode.TooMany, "vhost '%s' takes no connections: its noConnections is set", v.Name())
	}
	if err := v.count(a, host.MaxConnections); err != nil {
		return nil, err
	}
	return v, nil
}

// count counts a connection, unless its user or the virtual host has as many as it may have on all nodes together.
func (v *VirtualHost) count(a *auth.Access, maxOfHost int) error {
	h, maxOfUser := v.hub, a.MaxConnections()
	user, host := accountKey(a.Account()), v.usageKey()
	if id := a.ClientID(); id != "" && (h.node.Usage().Reached(user, maxOfUser) || h.node.Usage().Reached(host, maxOfHost)) {
		// One of the counted connections may be this client's own, whose claim the replica lacks yet.
		if err := h.store.CatchUp(context.Background(), h.store.ShardFor(v.Name(), id)); err != nil {
			return err
		}
	}
	more := 0 // connections that are about to end
	if v.sessions.Displaces(a) {
		more = 1
	}
	userLimit, hostLimit := above(maxOfUser, more), above(maxOfHost, more)
	h.node.Usage().AwaitRoom(user, userLimit)
	h.node.Usage().AwaitRoom(host, hostLimit)
	if room, ok := h.room(user, userLimit); !ok || !a.UserLimiter().AddConnection(room) {
		h.Stats().UserFull.Add(1)
		return errcode.Errorf(errcode.TooMany, "connection refused for %s: user connection limit (%d) is reached", throttle.DescribeUser(a), maxOfUser)
	}
	n := v.connections.Add(1)
	h.Stats().Churn.ConnectionsOpened.Add(1)
	if room, ok := h.room(host, hostLimit); !ok || room > 0 && n > int64(room) {
		v.uncount(a)
		return errcode.Errorf(errcode.TooMany, "vhost '%s' has %d connections, as many as its maxConnections allows", v.Name(), maxOfHost)
	}
	v.report(a, 1)
	return nil
}

// room returns the part of a limit that the other nodes leave, and whether they leave any. Zero stays no limit.
func (h *Hub) room(k quota.Key, limit int) (room int, ok bool) {
	if limit == 0 {
		return 0, true
	}
	room = limit - int(h.node.Usage().Elsewhere(k))
	return room, room > 0
}

// above returns a limit raised by more; zero stays no limit.
func above(limit, more int) int {
	if limit == 0 {
		return 0
	}
	return limit + more
}

// mayConnectNow checks the connection rates of a client and its user: a client over its own rate uses none of the user's.
func (h *Hub) mayConnectNow(a *auth.Access) error {
	r := a.Rates()
	if maximum := r.Client.ConnectsPerSecond; maximum > 0 && a.ClientID() != "" && !a.ClientLimiter().AllowConnect(maximum) {
		return errcode.Errorf(errcode.TooFast, "client '%s' connects more than %v times per second", a.ClientID(), maximum)
	}
	if maximum := r.User.ConnectsPerSecond; maximum > 0 && !a.UserLimiter().AllowConnect(maximum) {
		return errcode.Errorf(errcode.TooFast, "%s connects more than %v times per second", throttle.DescribeUser(a), maximum)
	}
	return nil
}

// Disconnect is the reverse of Connect.
func (v *VirtualHost) Disconnect(a *auth.Access) {
	v.uncount(a)
	v.report(a, -1)
}

func (v *VirtualHost) uncount(a *auth.Access) {
	v.connections.Add(-1)
	v.hub.Stats().Churn.ConnectionsClosed.Add(1)
	a.UserLimiter().RemoveConnection()
}

// Teardown frees, once, a connection's state in a virtual host: when its client closes it, before the close is
// confirmed, or else when the connection has ended. The connection's own goroutine uses it.
type Teardown struct{ removed, left bool }

// RemoveExclusive removes the connection's exclusive queues. The host is nil for a connection that has entered none.
func (t *Teardown) RemoveExclusive(v *VirtualHost, origin uint64) {
	if v != nil && !t.removed {
		t.removed = true
		v.Queues.RemoveExclusive(origin)
	}
}

// Disconnect uncounts the connection.
func (t *Teardown) Disconnect(v *VirtualHost, a *auth.Access) {
	if v != nil && !t.left {
		t.left = true
		v.Disconnect(a)
	}
}

// hostSpec returns the spec of a virtual host in the catalogue; the zero spec when it is gone.
func (h *Hub) hostSpec(name string) object.VirtualHostSpec {
	o, ok := h.metadata.Get(object.Key{Kind: object.KindVirtualHost, Name: name})
	if !ok {
		return object.VirtualHostSpec{}
	}
	if last := h.lastHostSpec.Load(); last != nil && bytes.Equal(last.encoded, o.Spec) {
		return last.spec
	}
	spec := catalog.Stored[object.VirtualHostSpec](&o)
	h.lastHostSpec.Store(&decodedHostSpec{o.Spec, spec})
	return spec
}

// decodedHostSpec caches a result of hostSpec, which every login and declaration needs. It is immutable.
type decodedHostSpec struct {
	encoded []byte
	spec    object.VirtualHostSpec
}

// NewRateLimiter makes the rate limiter of one connection, or of a client in the process.
func (h *Hub) NewRateLimiter(o RateLimiterOptions) *RateLimiter {
	h.node.Usage().ShareRates(o.Access.Account(), o.Access.UserLimiter())
	return throttle.New(h.authority, h.Stats(), o)
}

func accountKey(account string) quota.Key {
	return quota.Key{Kind: quota.AccountConnections, Name: account}
}

func (v *VirtualHost) usageKey() quota.Key {
	return quota.Key{Kind: quota.HostConnections, Name: v.Name()}
}

// report tells the other nodes of a connection that has come (1) or gone (-1).
func (v *VirtualHost) report(a *auth.Access, change int) {
	for _, k := range [...]quota.Key{accountKey(a.Account()), v.usageKey(), {Kind: quota.Clients}} {
		v.hub.node.Usage().Add(k, change)
	}
}
