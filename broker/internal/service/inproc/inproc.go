// Package inproc is the client for code inside the broker's process that publishes and receives messages on behalf of a user.
// Management and links use it.
//
// The hub calls its clients back on the goroutines of queues, where nothing may block or call the hub. This package has those
// callbacks, and offers blocking calls instead; a Stream and a Pipeline pass them on, for speed. Permissions, topic policies, rates and backpressure apply as for a connection.
package inproc

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A Client acts in one virtual host with the rights of one user. It is no connection: it has no exclusive queues, appears in no list,
// and needs no Close. A Client, its batches and its consumers belong to one goroutine.
type Client struct {
	hub     *hub.Hub
	host    *hub.VirtualHost
	access  *auth.Access
	limiter *hub.RateLimiter // of all batches; nil before the first
}

// Connect returns a client in the virtual host of an access. The error is that the virtual host does not exist.
func Connect(h *hub.Hub, access *auth.Access) (*Client, error) {
	host, err := h.VirtualHost(access.VirtualHost())
	if err != nil {
		return nil, err
	}
	return &Client{hub: h, host: host, access: access}, nil
}

// Host returns the client's virtual host.
func (c *Client) Host() *hub.VirtualHost { return c.host }

// Access returns the client's rights.
func (c *Client) Access() *auth.Access { return c.access }
