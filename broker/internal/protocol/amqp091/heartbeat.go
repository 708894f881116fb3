package amqp091

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

var heartbeatFrame = frame.AppendHeartbeat(nil)

// tick checks all connections once a second: it sends and expects heartbeats, ends connections of users who may no longer
// connect, notifies blocked publishers, and looks for deliveries that were not acknowledged in time.
func (e *Endpoint) tick() {
	e.connections.EverySecond(e.hub.Authority().Generation, func(second uint32, changed bool) {
		e.seconds.Store(second)
		e.checkConnections(changed, e.connections.Blocked())
	})
}

func (e *Endpoint) checkConnections(recheck bool, outage string) {
	now, short := e.seconds.Load(), e.hub.Alarm() != ""
	e.connections.Each(func(c *connection) {
		if !c.Live() {
			return
		}
		if recheck && c.access.Revoked() {
			c.Stop(endpoint.ErrRevoked)
		}
		if c.heartbeat > 0 {
			c.checkHeartbeat()
		}
		reason := outage
		if short {
			reason = cmp.Or(outage, c.host.Alarm())
		}
		c.alarm(reason)
		if now%unacked.CheckInterval == 0 && c.isOverdue(now) {
			c.overdue.Store(true)
			c.interrupt()
		}
	})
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

// checkHeartbeat checks a connection with heartbeats once a second. A peer is gone after twice the interval without a byte; time in
// which the broker itself did not read does not count. §4.2.7
func (c *connection) checkHeartbeat() {
	if c.traffic.Silence(c.heard.Swap(false) || !c.reading.Load()) > 2*c.heartbeat {
		c.endpoint.stats.TimedOut.Add(1)
		c.Stop(errHeartbeat)
		return
	}
	if c.traffic.Due(c.out.BytesWritten(), max(c.heartbeat/2, 1)) {
		c.out.Write(heartbeatFrame)
	}
}
