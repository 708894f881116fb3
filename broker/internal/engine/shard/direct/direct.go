// Package direct carries deliveries of QoS 0 from the node of their publisher to the nodes that serve their sessions. They bypass
// queues and logs, and arrive in the order of their publisher, or not at all. Package batch sends them; package shard knows the
// sessions.
//
// A receiver acknowledges what it has delivered. That bounds the memory at both ends, and slows publishers down to the pace of a
// busy peer. docs/development/formats/direct.md describes the format.
package direct

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Peers are the other members of the cluster; see replication.Node.
type Peers interface {
	SendPeerMessage(member uint64, s replication.Service, data []byte) bool
	ClockAhead(member uint64) int64
}

// Options of New.
type Options struct {
	Peers Peers
	// Deliver gives deliveries to the session with a queue id, and reports whether the node has that session. It must not
	// wait. The deliveries and their messages are valid during the call.
	Deliver func(queueID uint64, ds []queue.Delivery) bool
	// Dropped counts the deliveries that found no room, no peer or no session, or that a connection has lost.
	Dropped *counters.Counter
}

// A Carrier sends and receives the deliveries of one node. Its methods are safe for concurrent use.
type Carrier struct {
	o       Options
	batches sync.Pool
	closing chan struct{}
	running crash.Group

	mu          sync.Mutex
	connections atomic.Pointer[map[uint64]*connection] // by member; replaced under mu
}

// A connection has both directions between this node and one member.
type connection struct {
	*sender
	*receiver
}

// New returns a carrier, which the caller must close.
func New(o Options) *Carrier {
	c := &Carrier{o: o, closing: make(chan struct{})}
	c.batches.New = func() any { return &Batch{carrier: c} }
	c.connections.Store(&map[uint64]*connection{})
	return c
}

// Close ends the deliveries to this node, and the waits of its publishers. It is called once.
func (c *Carrier) Close() {
	c.mu.Lock()
	close(c.closing)
	c.mu.Unlock()
	c.running.Wait()
}

// Receive is the replication.Handler of replication.Direct.
func (c *Carrier) Receive(from replication.Process, data []byte) {
	h, ok := decodeHeader(data)
	switch {
	case !ok:
	case h.kind == kindAck:
		c.connectionTo(from.Member).acknowledge(h.offset)
	default:
		c.connectionTo(from.Member).push(arrival{process: from.ID, header: h, data: data})
	}
}

func (c *Carrier) connectionTo(member uint64) *connection {
	if conn := (*c.connections.Load())[member]; conn != nil {
		return conn
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	connections := maps.Clone(*c.connections.Load())
	if connections[member] == nil {
		connections[member] = c.newConnectionLocked(member)
		c.connections.Store(&connections)
	}
	return connections[member]
}

func (c *Carrier) newConnectionLocked(member uint64) *connection {
	conn := &connection{newSender(&c.o, member, c.closing), newReceiver(&c.o, member)}
	if !syncs.Closed(c.closing) {
		c.running.Go(func() { conn.run(c.closing) }) // ends with Close
	}
	return conn
}

func (conn *connection) run(closing <-chan struct{}) {
	defer conn.probeTimer.Stop()
	for {
		select {
		case <-conn.ready:
			conn.deliverAll()
		case <-conn.probeTimer.C:
			conn.probe()
		case <-closing:
			return
		}
	}
}
