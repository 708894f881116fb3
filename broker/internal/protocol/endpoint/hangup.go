package endpoint

import (
	"errors"
	"slices"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// The broker does not read from a blocked publisher, so it would see the end of that connection only when the block is over. A client that
// only publishes may leave its last messages behind like that. But a consumer would keep its deliveries from other consumers meanwhile.

var errHungUp = errors.New("the client has closed its connection while its messages were blocked")

// isAbandoned reports whether the peer of a blocked connection is gone, and has left consumers or exclusive queues.
func (c *Conn) isAbandoned() bool { return c.isBlocked() && c.hasHungUp() && c.holdsForOthers() }

// mustProbe reports whether a blocked connection is due for a frame that shows whether its peer is gone. The end of a closed socket waits
// behind the data that the broker does not take, but such a socket answers any data with a reset. (RFC 1122 §4.2.2.13)
func (c *Conn) mustProbe() bool {
	const intervalSeconds = 3
	return c.endpoint.Seconds()%intervalSeconds == 0 && c.isBlocked() && c.In.mayHaveInput() && c.holdsForOthers()
}

// probe sends a frame without a meaning.
func (c *Conn) probe() {
	if w := &c.endpoint.wire; w.Pong != nil {
		c.Out.Write(w.Pong)
	} else {
		c.Out.Write(w.Heartbeat)
	}
}

// isBlocked reports whether the connection's publishers wait for something that may last.
func (c *Conn) isBlocked() bool {
	limit := c.Blockage.Limit()
	return limit != counters.NoLimit && limit != counters.RateLimit
}

func (c *Conn) holdsForOthers() bool {
	return c.handler.HasConsumers() || c.Host.Queues.HasExclusive(c.Origin)
}

func (c *Conn) hasHungUp() (gone bool) {
	c.control(func(fd uintptr) { gone = socket.HasHungUp(fd) })
	return gone
}

// control calls fn with the connection's socket, unless it has none or that is closed.
func (c *Conn) control(fn func(fd uintptr)) {
	s, ok := socket.Unwrap(c.In.conn).(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := s.SyscallConn(); err == nil {
		raw.Control(fn) //nolint:errcheck // it fails only for a closed socket
	}
}

// HasConsumers is Handler.HasConsumers for a protocol with channels.
func (c *Conn) HasConsumers() bool {
	return slices.ContainsFunc(c.handler.ListChannels(), func(ch client.Channel) bool { return ch.Consumers > 0 || ch.Unacked > 0 })
}
