// Package amqp091 is the AMQP 0-9-1 endpoint: it turns connections of AMQP clients into calls of package hub, and the hub's
// deliveries into frames. docs/protocols/amqp091.md describes the supported features and the differences from RabbitMQ.
//
// # A connection
//
// The reader of an endpoint.Conn handles every frame that one read brought and then flushes once: settled
// deliveries as ranges, then the published messages of each channel as one batch. Confirms come back from the hub in
// order, as ranges, and deliveries come as batches to consumer.Deliver; both are encoded straight into the connection's
// outbox. An idle connection has no buffer and no timer, and over plain TCP no goroutine either.
//
// # Ownership and locks
//
// The fields of connections and channels that belong to the reader need no lock. State that the hub's callbacks share with
// the reader (delivery tags, whether the channel is closed) is guarded by channel.mu, which also keeps delivery tags
// in the order of their frames. No goroutine holds channel.mu while it calls the hub.
package amqp091

import (
	"net"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// Protocol describes AMQP 0-9-1 to the server. It takes every protocol header, and answers those of other versions with its own.
var Protocol = endpoint.Protocol{
	Name: "amqp", Schemes: []string{"amqp", "amqps"}, ALPN: []string{"amqp"},
	Detect: endpoint.FirstByte(frame.ProtocolHeader[0]),
	New:    func(o endpoint.Options) endpoint.FrontEnd { return New(o) },
}

// An Endpoint serves AMQP 0-9-1 connections. Its methods are safe for concurrent use.
type Endpoint struct {
	*endpoint.Endpoint
	stats Stats

	// Owned by the tick.
	outage  string // why publishers wait for the node; empty if they do not
	alarmed bool   // the hub is short of memory or disk
}

// Stats are totals since the start.
type Stats struct {
	Opened        atomic.Uint64 // connections that reached connection.open-ok
	Refused       atomic.Uint64 // connections whose credentials or virtual host were refused
	ChannelErrors atomic.Uint64 // channels that the broker closed
	Errors        atomic.Uint64 // connections that the broker closed because of an error of the peer
	TimedOut      atomic.Uint64 // connections without a heartbeat
}

// New starts an endpoint, which the caller must shut down.
func New(o endpoint.Options) *Endpoint {
	e := new(Endpoint)
	e.Endpoint = endpoint.New(o, endpoint.Wire{
		Name: "amqp091", FrameSize: frame.Size, Heartbeat: frame.AppendHeartbeat(nil), ErrSilent: errHeartbeat,
		OnTick: func() { e.outage, e.alarmed = e.Blocked(), e.Hub.Storage().Alarm() != "" },
	})
	e.Start()
	return e
}

// Stats returns the endpoint's totals.
func (e *Endpoint) Stats() *Stats { return &e.stats }

// Serve implements endpoint.FrontEnd.
func (e *Endpoint) Serve(conn net.Conn, listener string, ended func()) {
	e.Run(&connection{endpoint: e, channels: make(map[uint16]*channel)}, conn, listener, ended)
}

// Counters implements endpoint.FrontEnd.
func (e *Endpoint) Counters() []endpoint.Counter {
	return []endpoint.Counter{
		{Name: "turnstone_amqp091_opened_total", Help: "AMQP 0-9-1 connections that were opened.", Value: &e.stats.Opened},
		{Name: "turnstone_amqp091_refused_total", Help: "AMQP 0-9-1 connections whose credentials or virtual host were refused.", Value: &e.stats.Refused},
		{Name: "turnstone_amqp091_channel_errors_total", Help: "AMQP 0-9-1 channels that the broker closed.", Value: &e.stats.ChannelErrors},
		{Name: "turnstone_amqp091_errors_total", Help: "AMQP 0-9-1 connections that the broker closed because of an error of the peer.", Value: &e.stats.Errors},
		{Name: "turnstone_amqp091_timeouts_total", Help: "AMQP 0-9-1 connections without a heartbeat.", Value: &e.stats.TimedOut},
	}
}
