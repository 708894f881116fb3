// Package amqp10 is the AMQP 1.0 endpoint: it turns connections of AMQP clients into calls of package hub, and the hub's
// deliveries into frames. docs/protocols/amqp10.md describes the supported features.
//
// It has connections, sessions, links and transactions, which share the session's lock. The packages below it have the rest:
//
//	frame          the codec
//	fault          errors for the peer
//	sasl           mechanisms of the login
//	node           addresses, and the queues and exchanges that they name
//	subscription   the queues of durable and shared subscriptions
//	filter         selectors and other filters of a source
//	management     requests to /management
//	section        the meaning of a message's sections: expiry, delay, routing, dead letters
//	terminus       sources and targets that outlive their links, and dynamic nodes
//	dedup          unsettled deliveries of a sender that may resume them
//	smallmap       the map of sessions and links
//
// # A connection
//
// One goroutine, that of Serve, reads. It handles every frame that one read brought and then flushes once: settled
// deliveries as ranges, then the published messages of each session as one batch, then credit and windows. Outcomes come
// back from the hub in order, and leave as dispositions over ranges; deliveries come as batches to outgoing.Deliver. Both
// are encoded straight into the connection's outbox. An idle connection has no buffer and no timer: its endpoint watches
// the idle timeouts. An idle connection of plain TCP is parked after a while: it has no goroutine either.
//
// # Ownership and locks
//
// The fields of connections, sessions and links that belong to the reader need no lock. State that the hub's callbacks
// share with the reader (the window, delivery-ids, whether a link is attached) is guarded by session.mu, which also makes
// the order of transfer-ids that of the frames. No goroutine holds session.mu while it calls the hub.
//
// Clauses are cited as in package frame: 2 §2.5.6 is part 2 of the standard, transport.
package amqp10

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/idle"
)

// Endpoint serves AMQP 1.0 connections. Its methods are safe for concurrent use.
type Endpoint struct {
	hub     *hub.Hub
	logger  *slog.Logger
	version string
	node    string // how clients know the broker among others of a cluster
	stats   Stats
	seconds atomic.Uint32 // since the start, as of the last tick

	connections *endpoint.Connections[*connection]
	parker      *idle.Parker
	termini     *terminus.Registry[connection, detachedLink]
}

// Stats are totals since the start.
type Stats struct {
	Opened        atomic.Uint64 // connections that were opened
	Refused       atomic.Uint64 // connections whose credentials or virtual host were refused
	Errors        atomic.Uint64 // connections that the broker closed because of an error of the peer
	SessionErrors atomic.Uint64 // sessions that the broker ended
	LinkErrors    atomic.Uint64 // links that the broker refused or detached
	TimedOut      atomic.Uint64 // connections whose peer was silent for too long
}

// New returns an endpoint of a hub. Version is the broker's, for clients.
func New(h *hub.Hub, logger *slog.Logger, version string) *Endpoint {
	e := &Endpoint{
		hub:         h,
		logger:      logger,
		version:     version,
		node:        h.NodeName(),
		connections: endpoint.New[*connection](),
		termini:     terminus.NewRegistry[connection, detachedLink](logger),
	}
	e.parker = idle.NewParker(func(err error) { logger.Warn("amqp10: idle connections keep a goroutine each", "error", err) })
	e.connections.Go(e.tick)         // ends when Stopping is closed
	e.connections.Go(e.serveDemands) // likewise
	return e
}

// Stats returns the endpoint's totals.
func (e *Endpoint) Stats() *Stats { return &e.stats }

// Serve speaks AMQP on a connection until it ends, closes it, and calls ended. It returns before that when the connection
// is parked. The connection may be plain TCP, a *tls.Conn, or anything with a method TLS() *tls.ConnectionState that
// returns its encryption.
func (e *Endpoint) Serve(conn net.Conn, ended func()) {
	c := newConnection(e, conn)
	c.ended = ended
	if !e.connections.Add(c) {
		conn.Close() //nolint:errcheck // refused
		ended()
		return
	}
	c.serve()
}

// Shutdown closes every connection with amqp:connection:forced and returns when all have ended, or when ctx has: then the
// rest is cut. It is idempotent.
func (e *Endpoint) Shutdown(ctx context.Context) error {
	return e.connections.Shutdown(ctx, endpoint.ErrShutdown)
}

// Pause refuses new connections until Resume, and ends those that are there as Shutdown does. It does not wait for them.
func (e *Endpoint) Pause() { e.connections.Pause(endpoint.ErrShutdown) }

// Resume accepts connections again.
func (e *Endpoint) Resume() { e.connections.Resume() }

// SetOutage reports for how long the node has been unable to serve, and why; nil ends the outage.
func (e *Endpoint) SetOutage(lasted time.Duration, why error) { e.connections.SetOutage(lasted, why) }

// Connections lists those that are open, in the order in which they came.
func (e *Endpoint) Connections() []client.ConnectionState { return e.connections.Connections() }

// Count returns how many connections are open.
func (e *Endpoint) Count() int { return e.connections.Count() }
