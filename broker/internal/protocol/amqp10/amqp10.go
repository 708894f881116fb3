// Package amqp10 is the AMQP 1.0 endpoint: it turns connections of AMQP clients into calls of package hub, and the hub's
// deliveries into frames. docs/protocols/amqp10.md describes the supported features.
//
// It has connections, sessions, links and transactions, which share the session's lock. The packages below it have the rest:
//
//	fault        errors for the peer
//	sasl         the protocol headers and the login
//	address      the queues and exchanges that addresses name, and the queues of subscriptions
//	filter       selectors and other filters of a source
//	management   requests to /management
//	section      the meaning of a message's sections: expiry, delay, positions
//	outcome      the outcomes that senders wait for
//	servicebus   the dialect of Azure Service Bus; see dialect.go
//	terminus     sources and targets that outlive their links, their unsettled deliveries, and dynamic nodes
//
// # A connection
//
// The reader of an endpoint.Conn handles every frame that one read brought and then flushes once: settled
// deliveries as ranges, then the published messages of each session as one batch, then credit and windows. Outcomes come
// back from the hub in order, and leave as dispositions over ranges; deliveries come as batches to outgoing.Deliver. Both
// are encoded straight into the connection's outbox. An idle connection has no buffer and no timer, and over plain TCP
// no goroutine either.
//
// # Ownership and locks
//
// The fields of connections, sessions and links that belong to the reader need no lock. State that the hub's callbacks
// share with the reader (the window, delivery-ids, whether a link is attached) is guarded by session.mu, which also keeps
// transfer-ids in the order of their frames. No goroutine holds session.mu while it calls the hub.
//
// Clauses are cited as in package frame: 2 §2.5.6 is part 2 of the standard, transport.
package amqp10

import (
	"net"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/sasl"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// Protocol describes AMQP 1.0 to the server.
var Protocol = endpoint.Protocol{
	Name: "amqp10", Schemes: []string{"amqp", "amqps"}, ALPN: []string{"amqp"}, Subprotocols: []string{"amqp"}, Detect: detect,
	New: func(o endpoint.Options) endpoint.FrontEnd { return New(o) },
}

// detect recognizes a protocol header by its layer and its major version. The header of 0-9-1 is AMQP, 0, 0, 9, 1. 2 §2.2
func detect(first []byte) endpoint.Match {
	const headerBytes, layerTLS, layerSASL = 8, 2, 3
	switch {
	case first[0] != 'A':
		return endpoint.No
	case len(first) < headerBytes:
		return endpoint.NeedMore
	}
	if layer, major := first[4], first[5]; layer == layerTLS || layer == layerSASL || layer == 0 && major >= 1 {
		return endpoint.Yes
	}
	return endpoint.No
}

// An Endpoint serves AMQP 1.0 connections. Its methods are safe for concurrent use.
type Endpoint struct {
	*endpoint.Endpoint
	node    string // how clients know the broker among others of a cluster
	stats   Stats
	termini *terminus.Registry[connection, detachedLink]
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

// New starts an endpoint, which the caller must shut down.
func New(o endpoint.Options) *Endpoint {
	e := &Endpoint{node: o.Hub.Node().NodeName(), termini: terminus.NewRegistry[connection, detachedLink](o.Logger)}
	e.Endpoint = endpoint.New(o, endpoint.Wire{
		Name: "amqp10", FrameSize: frame.Size, Heartbeat: frame.AppendHeartbeat(nil), ErrSilent: errSilent, OnTick: e.expire,
	})
	e.Start()
	e.Go(e.serveDemands) // ends when Stopping is closed
	return e
}

// Stats returns the endpoint's totals.
func (e *Endpoint) Stats() *Stats { return &e.stats }

// Serve implements endpoint.FrontEnd.
func (e *Endpoint) Serve(conn net.Conn, listener string, ended func()) {
	c := &connection{endpoint: e, maxSent: frame.MinMax}
	c.Pacer, c.login = &c.pacer, &sasl.Server{Authority: e.Hub.Authority(), Conn: &c.Conn, Refusals: &e.stats.Refused, Keys: e.Hub.SharedAccess()}
	e.Run(c, conn, listener, ended)
}

// Counters implements endpoint.FrontEnd.
func (e *Endpoint) Counters() []endpoint.Counter {
	return []endpoint.Counter{
		{Name: "turnstone_amqp10_opened_total", Help: "AMQP 1.0 connections that were opened.", Value: &e.stats.Opened},
		{Name: "turnstone_amqp10_refused_total", Help: "AMQP 1.0 connections whose credentials or virtual host were refused.", Value: &e.stats.Refused},
		{Name: "turnstone_amqp10_session_errors_total", Help: "AMQP 1.0 sessions that the broker ended.", Value: &e.stats.SessionErrors},
		{Name: "turnstone_amqp10_link_errors_total", Help: "AMQP 1.0 links that the broker refused or detached.", Value: &e.stats.LinkErrors},
		{Name: "turnstone_amqp10_errors_total", Help: "AMQP 1.0 connections that the broker closed because of an error of the peer.", Value: &e.stats.Errors},
		{Name: "turnstone_amqp10_timeouts_total", Help: "AMQP 1.0 connections closed because nothing came for twice the idle timeout.", Value: &e.stats.TimedOut},
	}
}
