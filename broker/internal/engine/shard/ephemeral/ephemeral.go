// Package ephemeral shows the members of a cluster each other's ephemeral objects: clean MQTT sessions and exclusive queues. Such an
// object ends with its connection, so no log has it. It lives in the memory of its connection's node, its home, as on a standalone node.
// Every other node has a proxy of it, with its subscriptions or bindings, and sends its messages to the home. Packages hub, session and
// batch make the objects and the proxies; package client owns the Node. docs/development/formats/ephemeral.md describes the formats.
//
// Any two tenures (package visibility) have two streams: one for the changes of objects (record.go), and one for messages (parcel.go).
// The invariants:
//
//   - An object belongs to a tenure of its home. Its proxies end with that tenure, or when its name is seized (absence.go).
//   - A node uses a new lease only when it has the objects of all other tenures (Node.AwaitObjects).
//   - A home takes messages only while its lease is valid. After its tenure, senders confirm messages that have not arrived, and a later
//     message from a sender that lacks the fence must not overtake them.
//   - A node continues a client only when no node takes the messages of the lease that the client had before (fence.go).
//   - A client gets the answer to a change when the holders of all leases have applied it (Ref.AwaitVisible).
//   - By then the home has all changes that those holders had made before. Two nodes that take the same name at once therefore
//     notice it, and no log has to decide between them.
//
// A consumer without acknowledgements ends with its connection too, so the stream of messages also carries shortcuts (passage.go).
//
// The rejected alternative is to log such objects like durable ones. That needs no second protocol, but costs a commit for each connect,
// subscription and message.
package ephemeral

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// ErrLeaseLost is the error of objects and messages whose node has lost its tenure, or their claim.
var ErrLeaseLost = errcode.Errorf(errcode.Unavailable, "this node has lost contact with the other members: try again")

var errNotVisible = errcode.Errorf(errcode.Unavailable, "a change has not reached all members: check the members and their links")

// Peers are the connections to the other members; see replication.Node.
type Peers interface {
	Self() replication.Process
	SendPeerMessage(member uint64, s replication.Service, data []byte) bool
	ClockAhead(member uint64) int64
}

// Options of New.
type Options struct {
	Peers Peers
	// AwaitRevision waits until a revision of the catalogue is in force. It returns false if ended is closed before.
	AwaitRevision func(ended <-chan struct{}, revision uint64) bool
	// Progress returns what this node has done that a new client of another node must not miss.
	Progress func() Progress
	// RaiseEventVersion takes Progress.EventVersion of another node.
	RaiseEventVersion func(least uint64)
	// Pass gives the messages of a shortcut to a consumer of a shard, and reports whether it has taken them. It must not block.
	Pass func(shard int, to shardrpc.Shortcut, messages []*message.Message) bool
	// FeatureLevel returns the level of the cluster. It must not block.
	FeatureLevel func() feature.Level
	// Malformed reports a record that cannot be read.
	Malformed func(member uint64, err error)
}

// An Observer makes the proxies, and takes the messages for this node's objects. The goroutines of the streams call it.
type Observer interface {
	// Begin makes the proxy for the first record of an object, or returns nil if its virtual host is gone. With objects, the home must
	// give the object up: a log has its name or may get it, or a seal comes too late.
	Begin(ref *Ref, r Record) (p Proxy, objects bool)
	// NewInbox returns the inbox for the messages from a peer.
	NewInbox(from *Peer) Inbox
	// Completed is called when the node has got the objects of all peers.
	Completed()
	// ValidLease returns the number of the lease that the node may use now; zero for none. It must not block.
	ValidLease() uint64
}

// A Node is one process's side of the protocol. Its methods are safe for concurrent use.
type Node struct {
	o        Options
	self     visibility.Process
	observer Observer
	running  crash.Group
	clock    atomic.Uint64 // the highest id that the node has seen; see Ref.ID
	tickets  atomic.Uint64 // the last Ticket
	taken    Taken
	changed  syncs.Signal   // of view, of the peers' snapshots, and of their acknowledgements
	decided  syncs.Signal   // a queue was confirmed or has ended before, or a peer has gone away or returned
	timeout  *syncs.Timeout // of await

	following sync.Mutex // held while view is replaced
	view      atomic.Pointer[view]
	used      visibility.Lease         // guarded by following; see Renew
	closed    bool                     // guarded by following
	last      map[uint64]*Peer         // guarded by following; the newest peer of each member, which may have ended
	losses    map[uint64]countedTenure // guarded by following; by member

	fencing  fencing
	yielding atomic.Int32 // how many seized objects are ending

	mu      sync.RWMutex
	objects map[uint64]*Ref // guarded by mu; this node's, by id
	counted []uint64        // guarded by mu; the ids of objects whose counts the peers lack. Pointers would keep ended objects alive
}

// A view has the tenures between which the node has streams. It is immutable.
type view struct {
	tenure uint64 // the node's own; zero for none, and then it has no peers
	peers  []*Peer
}

// New returns a node without a lease. The caller passes peer messages to ReceiveChanges and ReceiveParcels, and calls Observe,
// Follow, Tick and Close.
func New(o Options) *Node {
	n := &Node{
		o: o, self: visibility.Process(o.Peers.Self()), timeout: syncs.NewTimeout(timeout),
		last: make(map[uint64]*Peer), losses: make(map[uint64]countedTenure), objects: make(map[uint64]*Ref),
	}
	n.view.Store(new(view))
	return n
}

// Observe sets the observer, before the first call of Follow.
func (n *Node) Observe(o Observer) { n.observer = o }

// Tenure returns the number of the tenure to which new objects belong; zero for none.
func (n *Node) Tenure() uint64 { return n.view.Load().tenure }

// Taken returns the messages that this node's objects must not get again.
func (n *Node) Taken() *Taken { return &n.taken }

// ReceiveChanges is the replication.Handler of replication.Changes.
func (n *Node) ReceiveChanges(from replication.Process, data []byte) {
	if p := n.peerOf(from); p != nil && p.changes.Takes(data) {
		p.changes.Push(data, nil)
	}
}

// ReceiveParcels is the replication.Handler of replication.Parcels.
func (n *Node) ReceiveParcels(from replication.Process, data []byte) {
	p := n.peerOf(from)
	if p == nil || !p.parcels.Takes(data) {
		return
	}
	if (fillsQueues(stream.RecordOf(data)) || stream.IsProbe(data)) && n.observer.ValidLease() < p.own {
		return // the first probe that finds the node with a lease again has the records repeated
	}
	p.parcels.Push(data, isQuick)
}

func (n *Node) peerOf(from replication.Process) *Peer {
	for _, p := range n.view.Load().peers {
		if p.lease.Process == visibility.Process(from) {
			return p
		}
	}
	return nil
}

// Peer returns the peer that a member is; nil if either node lacks a tenure, or the member is away.
func (n *Node) Peer(member uint64) *Peer {
	for _, p := range n.view.Load().peers {
		if p.lease.Member == member && !p.Away() {
			return p
		}
	}
	return nil
}

// Tick repeats what may have been lost. It is called about ten times a second.
func (n *Node) Tick() {
	for _, p := range n.view.Load().peers {
		p.changes.Tick()
		p.parcels.Tick()
	}
}

// afterAll has each peer call a function, and calls done after the last, with the error of any. A peer whose tenure has ended is no error:
// it needs no changes, and its objects need no messages. A peer that is away is no error either: it catches up before it serves again.
func (v *view) afterAll(begin func(p *Peer, done stream.Done), done func(error)) {
	if len(v.peers) == 0 {
		done(nil)
		return
	}
	var all struct {
		waiting atomic.Int32
		err     atomic.Pointer[error]
	}
	all.waiting.Store(int32(len(v.peers)))
	peerDone := func(_ []byte, err error) {
		if err != nil && !errors.Is(err, stream.ErrPeerEnded) && !errors.Is(err, stream.ErrAway) {
			all.err.Store(new(err))
		}
		if all.waiting.Add(-1) > 0 {
			return
		}
		if failed := all.err.Load(); failed != nil {
			done(*failed)
		} else {
			done(nil)
		}
	}
	for _, p := range v.peers {
		begin(p, peerDone)
	}
}

// await waits until the peers of a view have applied all changes so far.
func (n *Node) await(ctx context.Context, v *view) error {
	if len(v.peers) == 0 {
		return nil
	}
	outcome := make(chan error, 1)
	v.afterAll(func(p *Peer, done stream.Done) { p.changes.Drain(done) }, func(err error) { outcome <- err })
	select {
	case err := <-outcome:
		return err
	case <-n.timeout.Begin():
		return errNotVisible
	case <-ctx.Done():
		return errNotVisible
	}
}

// CatchUp waits until the proxies have all changes that their homes made before the call, and their counts.
func (n *Node) CatchUp(ctx context.Context) error {
	v := n.view.Load()
	v.broadcast(0, &question{})
	return n.await(ctx, v)
}

// Drain calls done when the peers have applied all changes so far, are away, or have ended. Done must not block.
func (n *Node) Drain(done func()) {
	n.view.Load().afterAll(func(p *Peer, done stream.Done) { p.changes.Drain(done) }, func(error) { done() })
}

// broadcast sends a record about an object to all peers.
func (v *view) broadcast(id uint64, r Record) {
	if len(v.peers) == 0 {
		return
	}
	record := encode(id, r)
	for _, p := range v.peers[1:] {
		p.changes.Send(bytes.Clone(record), nil) // each stream writes its own header
	}
	v.peers[0].changes.Send(record, nil)
}
