package amqp091

import (
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// A consumer that holds a delivery for longer than its queue allows loses its channel, so that another consumer gets it.
// The time is the queue's x-consumer-timeout, or else limits.consumerTimeoutMillis. An extension of RabbitMQ.

// overdue reports whether a delivery's time is up at a second of the endpoint, and returns the time it had in milliseconds.
func (ch *channel) overdue(now uint32) (ms int64, found bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	s, ms := ch.unacked.set.Overdue(now, func(s *consumer) int64 { return unacked.Timeout(s.hub, &ch.conn.config.Limits) })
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

// endOverdue closes the channels that hold a delivery whose time is up; the reader calls it when it was woken for that.
func (c *connection) endOverdue() error {
	c.overdue.Store(false)
	if err := endpoint.ResumeReads(c.conn, &c.end); err != nil {
		return err
	}
	now := c.endpoint.seconds.Load()
	for _, ch := range c.channels {
		if ms, found := ch.overdue(now); found && !ch.ending {
			c.endpoint.stats.ChannelErrors.Add(1)
			ch.fail(errorf(frame.PreconditionFailed, "delivery acknowledgement on channel %d timed out. Timeout value used: %d ms. "+
				"This timeout value can be configured, see consumers doc guide to learn more", ch.number, ms))
		}
	}
	return nil
}
