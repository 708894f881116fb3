// Package memnet connects the nodes of a cluster within one process, for tests. Messages to one node arrive in order, on
// a goroutine of that node's transport.
package memnet

import (
	"bytes"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Network has transports by their addresses. The zero Network is ready for use, and safe for concurrent use.
type Network struct {
	mu      sync.Mutex
	nodes   map[string]*Transport // guarded by mu; those that listen
	cut     map[[2]string]bool    // guarded by mu; from and to
	latency time.Duration         // guarded by mu
}

// SetLatency sets how long later messages take.
func (n *Network) SetLatency(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = d
}

// transit is a message with the time of its arrival.
type transit struct {
	replication.Message
	arrives time.Time
}

// Cut makes the network lose all messages between two addresses, in both directions.
func (n *Network) Cut(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut == nil {
		n.cut = make(map[[2]string]bool)
	}
	n.cut[[2]string{a, b}], n.cut[[2]string{b, a}] = true, true
}

// Heal ends all cuts.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

// A Transport is the end of a network at one address.
type Transport struct {
	network *Network
	address string
	inbox   chan transit
}

// Transport returns a transport for an address.
func (n *Network) Transport(address string) *Transport {
	return &Transport{network: n, address: address, inbox: make(chan transit, 1<<12)}
}

// Listen passes the messages for the transport's address to receive, until stop has returned.
func (t *Transport) Listen(receive func(replication.Message), _ func(address string)) (stop func()) {
	n, stopping, stopped := t.network, make(chan struct{}), make(chan struct{})
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes == nil {
		n.nodes = make(map[string]*Transport)
	}
	n.nodes[t.address] = t
	go func() { // ends with stop
		defer close(stopped)
		for {
			select {
			case m := <-t.inbox:
				time.Sleep(time.Until(m.arrives))
				lend(m.Message, receive)
			case <-stopping:
				return
			}
		}
	}()
	return func() {
		n.mu.Lock()
		if n.nodes[t.address] == t {
			delete(n.nodes, t.address)
		}
		n.mu.Unlock()
		close(stopping)
		<-stopped
	}
}

// lend passes a message to its receiver. Like a real transport, it overwrites the data that a service has only borrowed.
func lend(m replication.Message, receive func(replication.Message)) {
	if p := m.PeerMessage; p != nil && p.IsBorrowed() {
		m.PeerMessage = &replication.PeerMessage{Service: p.Service, From: p.From, Data: bytes.Clone(p.Data)}
		defer pool.Poison(m.PeerMessage.Data)
	}
	receive(m)
}

// Send passes a message on. It is lost if the connection is cut, or the receiver is absent or far behind.
func (t *Transport) Send(address string, m replication.Message) {
	n := t.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if to := n.nodes[address]; to != nil && !n.cut[[2]string{t.address, address}] {
		syncs.Offer(to.inbox, transit{m, time.Now().Add(n.latency)})
	}
}
