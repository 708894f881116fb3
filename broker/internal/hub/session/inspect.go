package session

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Clients returns the result of Lookup for all client ids, in any order.
func (r *Registry) Clients() []*Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := make([]*Client, 0, r.clients)
	for id, c := range r.sessions {
		if r.ephemerals[id] == nil && !isTap(id) {
			all = append(all, c)
		}
	}
	for id, c := range r.ephemerals {
		if !isTap(id) {
			all = append(all, c)
		}
	}
	return all
}

// Lookup returns the session of a client id; nil if there is none.
func (r *Registry) Lookup(clientID string) *Client {
	if isTap(clientID) {
		return nil
	}
	if c := r.ephemeral(clientID); c != nil {
		return c
	}
	return r.session(clientID)
}

// End ends a session as a clean start of its client does. It fails if the client id has another session by now.
func (r *Registry) End(ctx context.Context, c *Client) error {
	ctx = context.WithoutCancel(ctx) // the state of the session in the log must be known
	if c.ref() != nil {
		return r.endEphemeral(ctx, c)
	}
	return c.withClaim(ctx, false, func() error {
		switch r.Lookup(c.ClientID()) {
		case nil:
			return nil // it ended with its connection
		case c:
			c.displace()
			return c.end(ctx)
		}
		return errBegunAnew(c)
	})
}

func errBegunAnew(c *Client) error {
	return errcode.Errorf(errcode.Precondition, "cannot end session of client '%s': the client has begun a new one", c.ClientID())
}

// endEphemeral is End for an ephemeral session, which ends with its connection.
func (r *Registry) endEphemeral(ctx context.Context, c *Client) error {
	if now := r.Lookup(c.ClientID()); now != nil && now != c && now.ref() != nil {
		return errBegunAnew(c)
	}
	held, err := r.o.Host.Claim(ctx, c.ClientID(), client.ClaimOptions{})
	if err != nil {
		return err
	}
	defer held.Release()
	return r.evict(ctx, c.ClientID(), nil)
}

// IsPersistent reports whether the session can outlive its connection.
func (c *Client) IsPersistent() bool { return c.Durable() && c.Expiry() > 0 }

// Origin returns the connection that is attached, on any node; zero for none.
func (c *Client) Origin() uint64 {
	if !c.IsConnected() {
		return 0
	}
	return c.Queue().Origin()
}

// IsSuspended reports whether the session has a subscription that its user may not have now.
func (c *Client) IsSuspended(filter string) bool {
	c.enforcement.mu.Lock()
	defer c.enforcement.mu.Unlock()
	_, ok := c.enforcement.suspended[filter]
	return ok
}
