package session

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Clients returns the sessions of clients, in any order.
func (r *Registry) Clients() []*Client { return slices.DeleteFunc(r.list(), (*Client).isTap) }

// Lookup returns the session of a client id; nil if there is none.
func (r *Registry) Lookup(clientID string) *Client {
	if isTap(clientID) {
		return nil
	}
	return r.session(clientID)
}

// End ends a session as a clean start of its client does. It fails if the client id has another session by now.
func (r *Registry) End(ctx context.Context, c *Client) error {
	ctx = context.WithoutCancel(ctx) // the state of the session in the log must be known
	return c.withClaim(ctx, false, func() error {
		switch r.session(c.ClientID()) {
		case nil:
			return nil // it ended with its connection
		case c:
			c.displace()
			return c.end(ctx)
		}
		return errcode.Errorf(errcode.Precondition, "cannot end session of client '%s': the client has begun a new one", c.ClientID())
	})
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
