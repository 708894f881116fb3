// Package endpoint has what the front ends of all protocols share. A Protocol describes a front end to package server. An Endpoint
// keeps the connections of one protocol: it admits them, checks them every second, lists them and ends them. A Conn is the life of one
// connection: it reads, parks, expects and sends heartbeats, stops and tears down, and it leaves the frames to a Handler.
//
// Packages mqtt, amqp091, amqp10, stomp and openwire are the front ends. docs/development/add-protocol.md describes how to add another.
package endpoint

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// An Endpoint has the connections of one protocol. Its methods are safe for concurrent use.
type Endpoint struct {
	Options
	wire  Wire
	began time.Time

	mu      sync.Mutex
	open    map[*Conn]struct{} // guarded by mu
	closing bool               // guarded by mu
	paused  bool               // guarded by mu

	live    atomic.Int64           // connections that are listed
	seconds atomic.Uint32          // since the start, as of the last tick
	outage  atomic.Pointer[outage] // nil while the node can serve

	banning sync.Mutex // held by stopBanned
	bans    uint64     // guarded by banning; their generation at the last check

	logins *crowd.Line // see Conn.GiveWay

	pollerOnce sync.Once
	poller     *poller // see openPoller
	polling    crash.Group

	running  crash.Group
	stopping chan struct{} // closed by Shutdown
}

// New returns an endpoint without connections. The caller must call Start, and later Shutdown.
func New(o Options, w Wire) *Endpoint {
	return &Endpoint{Options: o, wire: w, began: time.Now(), open: make(map[*Conn]struct{}), logins: crowd.NewLine(), stopping: make(chan struct{})}
}

// Start begins the checks of every second.
func (e *Endpoint) Start() {
	generation := e.Hub.Authority().Generation()
	remove := e.Hub.OnReturn(e.stopBanned)
	e.Go(func() { // ends when Stopping is closed
		defer remove()
		e.tick(generation)
	})
}

// Run serves a socket with a handler until the connection ends, closes the socket, and calls ended. It returns before that when
// the connection is parked. After Shutdown, and while the endpoint is paused, it closes the socket at once.
//
// The socket may be plain TCP, a *tls.Conn, or anything with a method TLS() *tls.ConnectionState that returns its encryption. The listener
// is the entry of config.Config.Listeners that has accepted it.
func (e *Endpoint) Run(h Handler, conn net.Conn, listener string, ended func()) {
	c := h.base()
	c.init(e, h, conn, ended)
	c.listener = uint16(slices.Index(c.Config.Listeners, listener) + 1)
	if !e.add(c) {
		c.Cut()
		ended()
		return
	}
	c.serve()
}

func (e *Endpoint) add(c *Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closing || e.paused {
		return false
	}
	e.open[c] = struct{}{}
	e.running.Add(1)
	return true
}

func (e *Endpoint) remove(c *Conn) {
	e.mu.Lock()
	delete(e.open, c)
	e.mu.Unlock()
	e.running.Done()
}

// Go runs a function of the protocol that ends when Stopping is closed; Shutdown waits for it.
func (e *Endpoint) Go(f func()) { e.running.Go(f) } // the caller determines when it ends

// Stopping returns a channel that is closed when Shutdown begins.
func (e *Endpoint) Stopping() <-chan struct{} { return e.stopping }

// Shutdown stops every connection with ErrShutdown and returns when all have ended, or when ctx has: then the rest is cut. It is
// idempotent.
func (e *Endpoint) Shutdown(ctx context.Context) error {
	e.mu.Lock()
	if !e.closing {
		e.closing = true
		close(e.stopping)
	}
	e.mu.Unlock()
	e.each(func(c *Conn) { c.Stop(ErrShutdown) })
	ended := make(chan struct{})
	crash.Go(func() { // ends when the connections have, which Cut makes sure of
		e.running.Wait()
		close(ended)
	})
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		e.each((*Conn).Cut)
		return ctx.Err()
	}
}

// Pause refuses new connections until Resume, and stops the present connections with ErrShutdown. It does not wait for them.
func (e *Endpoint) Pause() {
	e.mu.Lock()
	e.paused = true
	e.mu.Unlock()
	e.each(func(c *Conn) { c.Stop(ErrShutdown) })
}

// Resume lets connections in again.
func (e *Endpoint) Resume() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.paused = false
}

// each calls fn for every connection, live or not. Fn must not wait for a connection.
func (e *Endpoint) each(fn func(*Conn)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for c := range e.open {
		c.visit(fn)
	}
}

// eachLive is each for the live connections.
func (e *Endpoint) eachLive(fn func(*Conn)) {
	e.each(func(c *Conn) {
		if c.Live() {
			fn(c)
		}
	})
}

// visit calls fn for the connection, which a panic ends.
func (c *Conn) visit(fn func(*Conn)) {
	defer crash.Contain(c)
	fn(c)
}

// Connections describes the live connections, in the order in which they came.
func (e *Endpoint) Connections() []client.ConnectionState {
	out := []client.ConnectionState{}
	e.eachLive(func(c *Conn) { out = append(out, c.State()) })
	slices.SortFunc(out, func(a, b client.ConnectionState) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// AppendLive appends the live connections, in any order.
func (e *Endpoint) AppendLive(dst []Inspectable) []Inspectable {
	dst = slices.Grow(dst, e.Count())
	e.eachLive(func(c *Conn) { dst = append(dst, c.handler) })
	return dst
}

// Count returns how many connections are live.
func (e *Endpoint) Count() int { return int(e.live.Load()) }
