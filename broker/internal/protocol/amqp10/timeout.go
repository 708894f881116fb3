package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// A link that holds a delivery for longer than its queue allows is detached, so that another consumer gets it. The time is
// the queue's x-consumer-timeout, or else limits.consumerTimeoutMillis.

// overdue returns a link that holds a delivery whose time is up at a second of the endpoint, and the time it had in
// milliseconds.
func (s *session) overdue(now uint32) (l *outgoing, ms int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsettled.Overdue(now, func(l *outgoing) int64 {
		if l.gone {
			return 0
		}
		return unacked.Timeout(l.hub, &s.conn.Config.Limits)
	})
}

// isOverdue reports whether a session holds a delivery whose time is up, or a transaction is open for too long or has acquired too much.
// Any goroutine may call it.
func (c *connection) isOverdue(now uint32) bool {
	c.sessionsMu.Lock()
	defer c.sessionsMu.Unlock()
	for _, s := range c.sessions.All() {
		if l, _ := s.overdue(now); l != nil || s.overAcquired() {
			return true
		}
	}
	return c.transactions.overdue(now, c.Config.Limits.ConsumerTimeoutMillis)
}

// endOverdue rolls back the transactions and detaches the links whose time is up; the reader calls it when it was woken for that.
func (c *connection) endOverdue() {
	now := c.endpoint.Seconds()
	c.transactions.expire(now, c.Config.Limits.ConsumerTimeoutMillis)
	for _, s := range c.sessions.All() {
		s.limitAcquired()
		for l, ms := s.overdue(now); l != nil; l, ms = s.overdue(now) {
			l.fail(fault.Link(frame.DetachForced, "a delivery was not settled within %d ms, the consumer timeout of its queue", ms))
		}
	}
}

// Tick looks for deliveries and transactions whose time is up.
func (c *connection) Tick(revised bool) {
	if c.dialect != nil {
		c.tickDialect(revised)
	}
	if c.owesCredit.Load() {
		c.Notify()
	}
	if now := c.endpoint.Seconds(); now%unacked.CheckInterval == 0 && c.isOverdue(now) {
		c.overdue.Store(true)
		c.Notify()
	}
}
