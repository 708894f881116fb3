package endpoint

import (
	"log/slog"
	"runtime"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A connection whose peer sends nothing is parked: its goroutine ends, with its stack of several kilobytes, and another goroutine
// begins when there is something to read, after Notify, or after Stop. Go's own poller can only wake a goroutine that waits, so
// each endpoint has a poller that calls a method instead. The socket stays with Go's poller as well.
//
// Only a connection that can wait without a buffer is parked, that is, plain TCP and Unix sockets.
//
// The goroutine that changes Conn.parked from true to false is the reader. A reader gives its fields up when it sets parked, and
// touches none of them afterwards unless it takes them back.

// A waker is a parked connection.
type waker interface {
	// wake is called when there is something to read, an end or an error included. It must not block. It may come without a
	// reason: descriptors are reused, and an event of a closed socket may come late.
	wake()
}

// openPoller returns the endpoint's poller, which the first call starts; nil if there cannot be one.
func (e *Endpoint) openPoller() *poller {
	e.pollerOnce.Do(func() {
		p, err := newPoller()
		if err != nil {
			e.Logger.Warn(e.wire.Name+": idle connections keep a goroutine each", "error", err)
			return
		}
		e.poller = p
		e.polling.Go(p.Run) // ends with closePoller
	})
	return e.poller
}

// closePoller ends the poller. Parked connections are woken by Stop.
func (e *Endpoint) closePoller() {
	e.pollerOnce.Do(func() {}) // no goroutine opens it from now on
	if e.poller != nil {
		e.poller.Close() //nolint:errcheck // nothing depends on it
		e.polling.Wait()
	}
}

// park gives the connection up until wake. If it returns false, the caller is still the reader and must wait itself. Stop and Notify
// call wake after they have set their flags, so either park sees the flag or wake sees the parked connection.
func (c *Conn) park() bool {
	p := c.endpoint.openPoller()
	if p == nil {
		return false
	}
	c.handler.Shrink()
	c.polled = true
	raw := c.In.raw
	c.parked.Store(true)
	failed := false
	err := raw.Control(func(fd uintptr) { failed = p.Add(fd, c) != nil })
	if err != nil || failed || c.End.Begun() || c.notified.Load() {
		return !c.parked.CompareAndSwap(true, false)
	}
	return true
}

// wake continues a parked connection, and does nothing to any other.
func (c *Conn) wake() {
	if c.parked.CompareAndSwap(true, false) {
		go c.resume() // ends when the connection is parked again or has ended, which Shutdown waits for
	}
}

func (c *Conn) resume() {
	defer crash.Contain(c)
	GrowStack()
	c.serve()
}

// GrowStack enlarges the stack of a new reader to the 8 KiB that a login or a request needs. Growing in steps, with many frames to move,
// would take a tenth of the time of a short connection.
//
//go:noinline
func GrowStack() {
	var room [5 << 10]byte
	runtime.KeepAlive(&room)
}

// leavePoller unregisters the connection before its descriptor is closed.
func (c *Conn) leavePoller() {
	if !c.polled {
		return
	}
	if err := c.In.raw.Control(c.endpoint.poller.Remove); err != nil {
		c.Log(slog.LevelDebug, "connection was closed before", "error", err)
	}
}

// maxWaits is how many waits in a second let a connection be parked: a connection that waits more often keeps its goroutine and
// avoids the detour through another poller.
const maxWaits = 16

// waits counts how often a reader waits for its peer. The zero value describes a quiet peer.
type waits struct {
	second uint32 // in which the last wait ended
	count  int32  // in that second
	busy   bool
}

// add counts a wait that has ended in the second now.
func (w *waits) add(now uint32) {
	if now != w.second {
		w.busy = w.count > maxWaits && now <= w.second+1
		w.second, w.count = now, 0
	}
	if w.count++; w.count > maxWaits {
		w.busy = true
	}
}

// quiet reports whether the peer sends so rarely that the connection is parked while it waits.
func (w *waits) quiet() bool { return !w.busy }
