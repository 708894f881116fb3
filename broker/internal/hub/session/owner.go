package session

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// continues reports whether a client may continue the session: as its owner, or, when the owner can no longer
// connect, as a user who may read all that the session subscribes to. A delegated user can continue only its own sessions.
func (c *Client) continues(access *auth.Access) bool {
	owner := c.Identity()
	if owner.Peer() == access.Identity() || owner.IsDevice() && access.IsDevice() { // policies decide who may have a client id
		return true
	}
	return !access.IsDelegated() && c.host.o.Authority.AccessOf(owner, c.host.o.Host.Name(), c.ClientID()) == nil && c.readable(access, c.Filters())
}

// readable reports whether a client may read all that the filters match.
func (c *Client) readable(access *auth.Access, filters []string) bool {
	for _, f := range filters {
		if c.host.MaySubscribe(c.asSubscribed(access, f), f) != nil {
			return false
		}
	}
	return !c.exceeds(access, filters)
}

// asSubscribed returns the access for a question about a subscription of the session, with its QoS. An exclusive subscription may be
// named without its prefix.
func (c *Client) asSubscribed(access *auth.Access, filter string) *auth.Access {
	if !access.DependsOnMode() {
		return access
	}
	o, ok := c.Subscription(filter)
	if !ok {
		o, ok = c.Subscription(topic.ExclusivePrefix + filter)
	}
	if !ok {
		return access
	}
	return access.WithQoS(o.QoS)
}

// MaySubscribe returns why a client may not have a subscription of MQTT; nil when it may, perhaps for only a part of
// the matching topics: see filter.go.
func (r *Registry) MaySubscribe(access *auth.Access, filter string) error {
	kind, rest, err := topic.Parse(filter)
	if err != nil {
		return err
	}
	if kind == topic.OfQueue {
		return access.Read(auth.OnQueue, rest)
	}
	if err := access.Read(auth.OnExchange, r.o.Config().MQTT.Exchange); err != nil {
		return err
	}
	return access.SubscribePartly(filter)
}
