package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

var heartbeat = frame.AppendHeartbeat(nil)

// tick checks all connections once a second: it sends heartbeats and expects them, ends connections of users who may no
// longer connect, and looks for deliveries that were not settled in time.
func (e *Endpoint) tick() {
	defer e.parker.Close()
	e.connections.EverySecond(e.hub.Authority().Generation, func(second uint32, changed bool) {
		e.seconds.Store(second)
		e.expire(e.now())
		e.checkConnections(changed)
	})
}

func (e *Endpoint) checkConnections(recheck bool) {
	now := e.seconds.Load()
	e.connections.Each(func(c *connection) {
		if !c.Live() {
			return
		}
		if recheck && c.access.Revoked() {
			c.Stop(endpoint.ErrRevoked)
		}
		c.checkHeartbeat()
		if now%unacked.CheckInterval == 0 && c.isOverdue(now) {
			c.overdue.Store(true)
			c.interrupt()
			c.Wake()
		}
	})
}

// checkHeartbeat checks the connection once a second. Time in which the broker itself did not read does not count against the peer,
// which gets an empty frame when half of its idle timeout is over. 2 §2.4.5
func (c *connection) checkHeartbeat() {
	const second = 1000 // the idle timeouts are in milliseconds
	silence := c.traffic.Silence(c.heard.Swap(false) || !c.reading.Load())
	if c.idleTimeout > 0 && silence*second > c.idleTimeout {
		c.endpoint.stats.TimedOut.Add(1)
		c.Stop(errSilent)
		return
	}
	if c.peerIdleTimeout > 0 && c.traffic.Due(c.out.BytesWritten(), max((c.peerIdleTimeout/2+second-1)/second, 1)) {
		c.out.Write(heartbeat)
	}
}
