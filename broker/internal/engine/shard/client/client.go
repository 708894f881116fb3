// Package client has the handles through which the hub uses the shards: Store, Shard, Host, Queue, Consumer, Session and Producer.
// They are safe for concurrent use, and work on any node, whichever node leads a shard.
//
// A request has one path from its handle to a transport (transport.go), and a node has two transports:
//
//	local.go       posts the request to the shard on this node: on a standalone node, for transient queues, and during a start
//	forwarded.go   sends it through a shardrpc.Client to package service at the leader, also if this node leads
//
// Both end in the same operations of package shard. Handles read from this node's replica.
package client

import (
	"iter"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A Store is the hub's handle of a node's shards.
type Store struct {
	*shard.Store
	shards   []*Shard
	cluster  *cluster    // nil on a standalone node
	forwards atomic.Bool // see BeginForwarding
}

// A Shard is the hub's handle of a shard.
type Shard struct {
	*shard.Shard
	store *Store

	// In a cluster.
	rpc      *shardrpc.Client
	unsent   *budget.Account // the requests of rpc that wait in a connection
	applied  appliedIndex
	hasDedup atomic.Bool   // the replica has deduplication entries; set before applied
	hurried  atomic.Uint64 // the last entry for which the leader was asked to announce its commit index
	reads    sharedReads
	permits  permits
}

// NewStore returns a store without shards.
func NewStore(n *node.Node, o shard.Options) *Store { return &Store{Store: shard.NewStore(n, o)} }

// MakeShards makes the shards; see node.Node.SlotLayout.
func (st *Store) MakeShards(stored *slot.Layout, isNew bool) {
	st.Store.MakeShards(stored, isNew)
	for _, s := range st.Store.Shards() {
		handle := &Shard{Shard: s, store: st}
		s.Handle, st.shards = handle, append(st.shards, handle)
	}
	if st.Replication() != nil {
		st.connect()
	}
}

// handleOf returns the handle of a shard, or nil for nil.
func handleOf(s *shard.Shard) *Shard {
	if s == nil {
		return nil
	}
	return s.Handle.(*Shard)
}

// Shards returns the shards. The slice must not be changed.
func (st *Store) Shards() []*Shard { return st.shards }

// ShardFor returns the shard of a name in a virtual host.
func (st *Store) ShardFor(vhost, name string) *Shard { return handleOf(st.Store.ShardFor(vhost, name)) }

// ShardsEverFor yields the shards that ShardFor has ever returned for a name, oldest first.
func (st *Store) ShardsEverFor(vhost, name string) iter.Seq[*Shard] {
	return func(yield func(*Shard) bool) {
		for number := range st.Slots().History(slot.Hash(vhost, name)) {
			if !yield(st.shards[number]) {
				return
			}
		}
	}
}

// Store returns the store of the shard.
func (s *Shard) Store() *Store { return s.store }

// Enqueue puts messages into queues of the shard. The items of one message must be adjacent. It blocks while the shard's inbox or the
// node's window is full. With a claim, the messages are refused when the claim is lost.
func (s *Shard) Enqueue(c *Claim, items []shard.Enqueue, reply shard.Reply) {
	s.transport().enqueue(s, c, items, reply)
}

// TakesArenas reports whether EnqueueArena may be called. In a cluster, requests are repeated and deliveries travel after the shard's
// round, so both need messages of their own.
func (s *Shard) TakesArenas() bool { return s.store.cluster == nil }

// EnqueueArena is Enqueue for the items of an arena, which the shard frees.
func (s *Shard) EnqueueArena(a shard.Arena, reply shard.Reply) {
	s.Post(&shard.EnqueueOp{Items: a.Items(), Arena: a, Reply: reply})
}

// Audit is shard.Store.Audit.
func (st *Store) Audit(queues []*Queue) error {
	all := make([]*shard.Queue, len(queues))
	for i, q := range queues {
		all[i] = q.Unwrap()
	}
	return st.Store.Audit(all)
}
