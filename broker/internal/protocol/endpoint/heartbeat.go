package endpoint

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A heartbeat tracks the traffic of one connection for a caller that checks it at equal intervals. Times are in intervals.
type heartbeat struct {
	written uint32 // bytes that had been written at the last check
	silent  int32  // intervals without a byte from the peer
	idle    int32  // intervals without a byte to the peer
}

// silence returns for how many intervals nothing has come from the peer; heard reports whether something came in the last
// interval.
func (p *heartbeat) silence(heard bool) int32 {
	if p.silent++; heard {
		p.silent = 0
	}
	return p.silent
}

// due reports whether to send a heartbeat because nothing was written for after intervals. Written is the total of bytes
// written to the peer.
func (p *heartbeat) due(written uint64, after int32) bool {
	if uint32(written) != p.written {
		p.written, p.idle = uint32(written), 0
		return false
	}
	if p.idle++; p.idle < after {
		return false
	}
	p.idle = 0
	return true
}

// EverySecond is the interval for Conn.Open with which a peer gets a heartbeat each second, whatever else it gets. With other intervals
// the longest silence is a second more than the interval.
const EverySecond = -1

// Heard records that the peer is alive. Protocols differ in whether a part of a frame proves that, so the handler calls it.
func (c *Conn) Heard() { c.heard.Store(true) }

// Seconds returns the age of the endpoint as of its last tick. It is cheaper than a clock.
func (e *Endpoint) Seconds() uint32 { return e.seconds.Load() }

// tick checks the live connections once a second, so that none needs a timer. Generation is the authority's at the start.
func (e *Endpoint) tick(generation uint64) {
	defer e.closePoller()
	t := time.NewTicker(time.Second)
	defer t.Stop()
	var stuck stuckWatch
	defer stuck.declare(e.Hub.Budget(), 0)
	for {
		select {
		case <-e.stopping:
			return
		case <-t.C:
		}
		e.seconds.Add(1)
		before := generation
		generation = e.Hub.Authority().Generation()
		if e.wire.OnTick != nil {
			e.wire.OnTick()
		}
		e.Shedder.shed(e)
		stuck.check(e)
		now := time.Now()
		e.eachLive(func(c *Conn) { c.tick(generation != before, now) })
		e.stopBanned()
	}
}

// tick ends the connection if its user's access has expired or is revoked, or its peer is silent, and sends a heartbeat if one is due.
// Time in which the broker leaves input unread is not the peer's silence.
func (c *Conn) tick(revised bool, now time.Time) {
	if !c.StopIfExpired(now) && (revised || c.Access.Withdrawn()) && c.Access.Revoked() {
		c.dismiss(ErrRevoked, ErrRevoked)
	}
	heard := c.heard.Load() && c.heard.Swap(false) // an idle connection is only read
	reading := c.reading.Load()
	listened := reading && c.wasReading // the second in which reads resume may be almost over
	ignored := !reading && !c.wasReading && !heard
	c.wasReading = reading
	switch {
	case c.silenceTimeout > 0 && (heard || listened || ignored && c.isBlockedAndSilent()) && c.traffic.silence(heard) >= c.silenceTimeout:
		c.Stop(c.endpoint.wire.ErrSilent)
	case ignored && c.isAbandoned():
		c.Stop(errHungUp)
	case listened && c.Account().Stalls(c.In.read.Load()):
		c.Stop(errStalled)
	case ignored && c.mayAwaitPong():
		c.Out.Write(c.endpoint.wire.Pong)
	case ignored && c.mustProbe():
		c.probe()
	case c.beatInterval == EverySecond, c.beatInterval > 0 && c.traffic.due(c.Out.BytesWritten(), c.beatInterval):
		c.Out.Write(c.endpoint.wire.Heartbeat)
	}
	if c.beatInterval <= 0 { // otherwise due keeps the count
		c.traffic.written = uint32(c.Out.BytesWritten())
	}
	c.Access.Tick(now)
	c.handler.Tick(revised)
}

// isBlockedAndSilent reports whether a publisher waits for memory, disk or a backlog, and has sent nothing that the broker has yet to read.
func (c *Conn) isBlockedAndSilent() bool {
	return c.isBlocked() && !c.In.mayHaveInput()
}

// mayAwaitPong reports whether a client that waits for memory, disk or its request may have sent a ping, and is due for an answer. Some clients
// wait only three seconds for the answer, and none longer than its keep-alive.
func (c *Conn) mayAwaitPong() bool {
	const shortTimeout = 3
	if c.endpoint.wire.Pong == nil || c.silenceTimeout == 0 || !c.isBlocked() {
		return false
	}
	return (c.silenceTimeout <= shortTimeout || c.endpoint.Seconds()%2 == 0) && c.In.mayHaveInput()
}

// StopIfExpired ends the connection of a peer whose credential has expired, and reports whether it has.
func (c *Conn) StopIfExpired(now time.Time) bool {
	expired := c.Access.Expired(now)
	if expired {
		c.dismiss(ErrExpired, ErrExpired)
	}
	return expired
}

// stopBanned ends the connections that the bans since its last call match. That may take long, so it does not hold the lock for which
// new connections wait.
func (e *Endpoint) stopBanned() {
	e.banning.Lock()
	defer e.banning.Unlock()
	latest := e.Hub.Authority().Bans().Generation()
	if latest == e.bans {
		return
	}
	generation := e.bans + 1
	e.bans = latest
	live := make([]*Conn, 0, e.Count())
	e.eachLive(func(c *Conn) { live = append(live, c) })
	for _, c := range live {
		c.visit(func(c *Conn) { c.stopIfBanned(generation) })
	}
}

// stopIfBanned checks the manual bans from a generation on; zero means all.
func (c *Conn) stopIfBanned(generation uint64) {
	if err := c.Access.CheckBansFrom(generation, auth.Credentials{Peer: c.Peer(), Connected: true}); err != nil {
		c.dismiss(ErrBanned, err)
	}
}
