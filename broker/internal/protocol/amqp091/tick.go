package amqp091

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// A consumer that holds a delivery for longer than its queue allows loses its channel, so that another consumer gets it.
// The time is the queue's x-consumer-timeout, or else limits.consumerTimeoutMillis. An extension of RabbitMQ.

// overdue reports whether a delivery's time is up at a second of the endpoint, and returns the time it had in milliseconds.
func (ch *channel) overdue(now uint32) (ms int64, found bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	s, ms := ch.unacked.set.Overdue(now, func(s *consumer) int64 { return unacked.Timeout(s.hub, &ch.conn.Config.Limits) })
	return ms, s != nil
}

// isOverdue reports whether a channel holds a delivery whose time is up. Any goroutine may call it.
func (c *connection) isOverdue(now uint32) bool {
	c.channelsMu.Lock()
	defer c.channelsMu.Unlock()
	for _, ch := range c.channels {
		if _, found := ch.overdue(now); found {
			return true
		}
	}
	return false
}

// HandleNotify closes the channels that hold a delivery whose time is up.
func (c *connection) HandleNotify() {
	now := c.endpoint.Seconds()
	for _, ch := range c.channels {
		if ms, found := ch.overdue(now); found && !ch.ending {
			c.endpoint.stats.ChannelErrors.Add(1)
			ch.fail(errorf(frame.PreconditionFailed, "delivery acknowledgement on channel %d timed out. Timeout value used: %d ms. "+
				"This timeout value can be configured, see consumers doc guide to learn more", ch.number, ms))
		}
	}
}

// Tick notifies a blocked publisher, and looks for deliveries that were not acknowledged in time.
func (c *connection) Tick(bool) {
	e := c.endpoint
	reason := e.outage
	if e.alarmed {
		reason = cmp.Or(reason, c.Host.Alarm())
	}
	switch c.Blockage.Limit() {
	case counters.PeerMemoryLimit:
		reason = cmp.Or(reason, "low on memory on another node")
	case counters.PeerLimit:
		reason = cmp.Or(reason, "waiting for another node")
	case counters.BacklogLimit:
		reason = cmp.Or(reason, "a queue that this connection publishes to has used up the share of a backlog")
	}
	c.alarm(reason)
	if now := e.Seconds(); now%unacked.CheckInterval == 0 && c.isOverdue(now) {
		c.Notify()
	}
}

// alarm notifies a client that publishes that it is blocked, and why, and when that is over. An extension of RabbitMQ:
// connection.blocked, connection.unblocked.
func (c *connection) alarm(reason string) {
	switch {
	case reason != "" && !c.blocked && c.blockable && c.sends.Load():
		c.blocked = true
		c.send(0, &frame.ConnectionBlocked{Reason: frame.Shorten(reason)})
	case reason == "" && c.blocked:
		c.blocked = false
		c.send(0, &frame.ConnectionUnblocked{})
	}
}
