// Package jms has what the front ends of STOMP and OpenWire share: a client that sends to destinations and subscribes to them, with
// receipts, acknowledgements, local transactions and a client id. That is the model of JMS. The front ends add their frames, and package
// destination adds the names.
//
// # Ownership and locks
//
// The reader of the connection calls all methods unless their comments say otherwise. Client.mu guards what deliveries share with the
// reader, and keeps their numbers in the order of their frames. The receipts have a lock of their own. No goroutine holds either lock while it
// calls the hub.
package jms

import (
	"crypto/rand"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// An Endpoint has the connections of one protocol. Its methods are safe for concurrent use.
type Endpoint struct {
	*endpoint.Endpoint
	// Instance begins the ids that the broker makes up. It differs in each process.
	Instance string

	name, title string
	encoding    message.Encoding

	opened, refused, errors, timedOut atomic.Uint64

	mu      sync.Mutex
	holders map[clientKey]*Client // guarded by mu
}

// NewEndpoint starts an endpoint, which the caller must shut down. The title is the protocol's name in texts, and the encoding is the one in
// which its messages are stored.
func NewEndpoint(o endpoint.Options, w endpoint.Wire, title string, encoding message.Encoding) *Endpoint {
	w.ErrSilent = errSilent
	e := &Endpoint{Endpoint: endpoint.New(o, w), name: w.Name, title: title, encoding: encoding, holders: make(map[clientKey]*Client)}
	e.Instance = "ID:turnstone-" + rand.Text()[:12]
	e.Start()
	return e
}

// Counters implements endpoint.FrontEnd.
func (e *Endpoint) Counters() []endpoint.Counter {
	prefix := "turnstone_" + e.name
	return []endpoint.Counter{
		{Name: prefix + "_opened_total", Help: e.title + " connections that were opened.", Value: &e.opened},
		{Name: prefix + "_refused_total", Help: e.title + " connections whose credentials, virtual host or client id were refused.", Value: &e.refused},
		{Name: prefix + "_errors_total", Help: e.title + " requests that the broker answered with an error.", Value: &e.errors},
		{Name: prefix + "_timeouts_total", Help: e.title + " connections without a heartbeat.", Value: &e.timedOut},
	}
}
