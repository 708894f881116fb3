// Package mqtt is the MQTT endpoint: it turns connections of MQTT clients into calls of package hub, and the hub's
// deliveries into packets.
//
// It serves versions 3.1, 3.1.1 and 5.0 with QoS 0, 1 and 2. Version 5 refuses a single request with a reason where it can;
// older versions end the connection over a topic that the user may not publish to, or a message that cannot be stored. A
// filter that the user may not subscribe to is refused in SUBACK.
//
// # A connection
//
// One goroutine, that of Serve, reads. It handles every packet that one read brought and then flushes once: messages to the
// hub as one batch, acknowledged deliveries as ranges, answers as one append to the outbox. Acknowledgements of publishes
// come back from the hub in order, as batches, and deliveries come as batches to Deliver; both are encoded straight into
// the outbox. An idle connection has no buffer and no timer: its endpoint watches its keep alive. An idle
// connection of plain TCP is parked after a while: it has no goroutine either.
//
// # Ownership and locks
//
// The fields of a connection that its reader owns need no lock. The hub's callbacks (Deliver, Displaced, the publisher's
// Confirmed) take only the locks of pendingAcks, of outgoing and of the outbox, none of which is held while the hub
// is called.
package mqtt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/idle"
)

// Endpoint serves MQTT connections. Its methods are safe for concurrent use.
type Endpoint struct {
	hub        *hub.Hub
	logger     *slog.Logger
	stats      Stats
	keepAlives *keepAlives
	began      time.Time

	wills       pendingWills
	connections *endpoint.Connections[*connection]
	parker      *idle.Parker
	wrote       func(n int)
}

// Stats are totals since the start.
type Stats struct {
	Connects  atomic.Uint64 // accepted CONNECT packets
	Refused   atomic.Uint64 // CONNECT packets answered with an error
	Malformed atomic.Uint64 // connections ended because of a packet that breaks the protocol or a limit
	TimedOut  atomic.Uint64 // connections ended by keep alive
	TakenOver atomic.Uint64 // connections ended because their client connected again
	Dropped   atomic.Uint64 // messages of QoS 0 for connections without room
	Denied    atomic.Uint64 // messages that were refused with a reason, or dropped
	TooLarge  atomic.Uint64 // deliveries that were larger than their client takes

	PacketsIn, PacketsOut     atomic.Uint64 // control packets
	BytesIn, BytesOut         atomic.Uint64 // of the connections, TLS and WebSocket apart
	PublishesIn, PublishesOut atomic.Uint64 // PUBLISH packets
}

// New returns an endpoint of a hub.
func New(h *hub.Hub, logger *slog.Logger) *Endpoint {
	e := &Endpoint{
		hub:         h,
		logger:      logger,
		began:       time.Now(),
		connections: endpoint.New[*connection](),
	}
	e.parker = idle.NewParker(e.cannotPark)
	e.keepAlives = newKeepAlives()
	e.wrote = func(n int) { e.stats.BytesOut.Add(uint64(n)) }
	e.connections.Go(e.tick) // ends when Stopping is closed
	return e
}

// Stats returns the endpoint's totals.
func (e *Endpoint) Stats() *Stats { return &e.stats }

var (
	errTakenOver = errors.New("client connected again")
	errClaimLost = fmt.Errorf("%w: %w", endpoint.ErrUnavailable, hub.ErrClaimLost)
	errKeepAlive = errors.New("client was silent for longer than its keep alive")
)

// Serve speaks MQTT on a connection until it ends, closes it, and calls ended. It returns before that when the connection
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

// Shutdown ends every connection and returns when all have ended, or when ctx has: then the rest is cut. Wills are
// published, as for every end without DISCONNECT. It is idempotent.
func (e *Endpoint) Shutdown(ctx context.Context) error {
	return e.connections.Shutdown(ctx, endpoint.ErrShutdown)
}

// Pause refuses new connections until Resume, and ends those that are there as Shutdown does. It does not wait for them.
func (e *Endpoint) Pause() { e.connections.Pause(endpoint.ErrShutdown) }

// Resume accepts connections again.
func (e *Endpoint) Resume() { e.connections.Resume() }

// SetOutage reports for how long the node has been unable to serve, and why; nil ends the outage.
func (e *Endpoint) SetOutage(lasted time.Duration, why error) { e.connections.SetOutage(lasted, why) }

// Connections lists those that are authenticated, in the order in which they came.
func (e *Endpoint) Connections() []client.ConnectionState { return e.connections.Connections() }

// Count returns how many connections are authenticated.
func (e *Endpoint) Count() int { return e.connections.Count() }
