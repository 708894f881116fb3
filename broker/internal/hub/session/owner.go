package session

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

var errOtherOwner = errcode.Wrap(errcode.Refused,
	"the client id has a session of another user: choose another id, or have an administrator end that session", auth.ErrClientID)

// A newcomer waits for leaveTimeout until the clean session of another user has ended, whose client may just have hung up.
const (
	leaveTimeout      = 500 * time.Millisecond
	leavePollInterval = 10 * time.Millisecond
)

// admitNewcomer returns an error if the client id has a session of another user. It comes before the claim, which ends a connection.
func (r *Registry) admitNewcomer(ctx context.Context, o OpenOptions) error {
	known := r.Lookup(o.ClientID)
	isUnknown := known == nil && r.o.Host.Store().HasClaims() && r.o.Host.IsClaimLogged(o.ClientID)
	if !isUnknown && !known.excludes(o.Access) {
		return nil
	}
	store := r.o.Host.Store()
	if err := store.CatchUp(ctx, store.ShardFor(r.o.Host.Name(), o.ClientID)); err != nil { // the session may have begun or ended on another node
		return err
	}
	for waited := time.Duration(0); ; waited += leavePollInterval {
		switch c := r.Lookup(o.ClientID); {
		case !c.excludes(o.Access):
			return nil
		case c.IsPersistent() || waited >= leaveTimeout || !syncs.Sleep(leavePollInterval, ctx.Done()):
			return errOtherOwner
		}
	}
}

// excludes reports whether the session, which may be nil, keeps a client from its client id.
func (c *Client) excludes(access *auth.Access) bool {
	if c == nil || c.isOwnedBy(access) || c.ended() || c.Ended() {
		return false
	}
	o := &c.host.o
	return o.Config().MQTT.Takeover != config.TakeoverByAnyone && o.Authority.Protects(c.Identity(), o.Host.Name())
}

// isOwnedBy reports whether a client is the session's owner. Among devices, policies decide who may have a client id.
func (c *Client) isOwnedBy(access *auth.Access) bool {
	owner := c.Identity()
	return access.Is(owner) || owner.IsDevice() && access.IsDevice()
}

// continues reports whether a client may continue the session: as its owner, or, when the owner can no longer
// connect, as a user who may read all that the session subscribes to. A delegated user can continue only its own sessions.
func (c *Client) continues(access *auth.Access) bool {
	if c.isOwnedBy(access) {
		return true
	}
	return !access.IsDelegated() && c.host.o.Authority.AccessOf(c.Identity(), c.host.o.Host.Name(), c.ClientID()) == nil && c.readable(access, c.Filters())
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
