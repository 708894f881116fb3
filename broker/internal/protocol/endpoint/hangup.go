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
func (c *Conn) isAbandoned() bool {
	if limit := c.Blockage.Limit(); limit == counters.NoLimit || limit == counters.RateLimit || !c.hasHungUp() {
		return false
	}
	return c.handler.HasConsumers() || c.Host.Queues.HasExclusive(c.Origin)
}

func (c *Conn) hasHungUp() (gone bool) {
	s, ok := socket.Unwrap(c.In.conn).(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := s.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { gone = socket.HasHungUp(fd) }) == nil && gone
}

// HasConsumers is Handler.HasConsumers for a protocol with channels.
func (c *Conn) HasConsumers() bool {
	return slices.ContainsFunc(c.handler.ListChannels(), func(ch client.Channel) bool { return ch.Consumers > 0 || ch.Unacked > 0 })
}
