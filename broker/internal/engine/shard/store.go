package shard

import (
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Store has the shards of one node and the resources that they share.
type Store struct {
	// Set before the shards start, and safe for concurrent use.
	*node.Node
	Options        Options
	member         Member
	logsAll        bool // see Logs
	shards         []*Shard
	slots          *slot.Layout
	replicas       *state.Set
	clock          *delay.Clock
	movingLarge    chan struct{} // has room for one; see mover.moveLarge
	outlines       body.Allowance
	sharedRuns     sharedRuns
	sources        queue.Sources // of all queues
	bodies         atomic.Int64  // bytes of durable messages that queues hold in memory
	successionKeys atomic.Int64  // see AfterSuccession
	unlogged       atomic.Int64  // bytes that an orderly stop has to write; see unlogged.go

	stopping atomic.Bool // see StoreTransient

	unretained, unexamined, unreadable occasion // of warnings

	// Set by the goroutine that starts the store, before clients are admitted.
	withPeers bool // see StartedWithPeers
	serving   bool // see Serve
}

// Options of NewStore.
type Options struct {
	Keys arguments.KeyReaders
	// CompileSelector returns the filter of a ConsumerOptions.Selector, which may come from another node. The filter belongs
	// to one consumer.
	CompileSelector func(selector []byte) (queue.Filter, error)
	// Annotate returns the annotations of an item with the annotations of a queue.SettleAnnotated added. It must change neither its
	// arguments nor, later, its result.
	Annotate func(old, added []byte) []byte
	// CatchUp waits until the catalogue of the node is current and in force. It returns false if the broker stops.
	CatchUp func() bool
	// AwaitRevision waits until the catalogue of a revision is in force on the node. It returns false if ended is closed before, or the
	// broker stops.
	AwaitRevision func(ended <-chan struct{}, revision uint64) bool
	// Revision returns the revision of the node's catalogue.
	Revision func() uint64
	// Leases returns the leases as the metadata has applied them.
	Leases func() visibility.Leases
	// ReadLeases is barrier.Options.ReadLeases.
	ReadLeases func(done func(index uint64, err error))
	// DeclaredQueues returns the ids of the queues in the catalogue.
	DeclaredQueues func() map[uint64]bool
	// FeatureLevel returns the feature level of the metadata.
	FeatureLevel func() feature.Level
	// HasRoster reports whether the node is or was a member of a cluster. It takes no lock.
	HasRoster func() bool
	// Events has the version of the node's client events, which the release of a claim carries to the other nodes.
	Events interface {
		Version() uint64
		RaiseVersion(least uint64)
	}
	// DocumentChanged is state.Owner.DocumentChanged after recovery. It must not wait, and may be nil.
	DocumentChanged func(vhost, key string)
	// Settings returns the current settings of a queue. The queue's owner calls it.
	Settings func(*Queue) Settings
	// SettingsAt returns the settings that a queue had when an entry of a shard was written; see state/undecided.go.
	SettingsAt func(g *raftgroup.Group, index uint64, q *Queue) Settings
}

// outlineShare is the fraction of the memory budget that is the limit of body.Allowance.
const outlineShare = 8

// NewStore returns a store without shards.
func NewStore(n *node.Node, o Options) *Store {
	st := &Store{Node: n, Options: o, member: standalone{}, clock: delay.NewClock(n.Now), sources: queue.Sources{Now: n.Now, Secret: NewSecret}}
	st.movingLarge = make(chan struct{}, 1)
	st.sources.MaxHeldBytes = func() int64 { return n.Limits().UnackedLimit() }
	st.outlines.Limit = func() int64 { return n.Budget().Limit() / outlineShare }
	st.replicas = state.NewSet(n.Replication() != nil, st.newHost)
	return st
}

// Durability returns the durability of records that belong to no declared queue.
func (st *Store) Durability() journal.Durability {
	return arguments.Durability(nil, st.Configuration())
}

// StartedWithPeers reports whether a group had peers at the start. The node's state may then be behind the cluster's.
func (st *Store) StartedWithPeers() bool { return st.withPeers }

// FeatureLevel returns the feature level of the metadata.
func (st *Store) FeatureLevel() feature.Level { return st.Options.FeatureLevel() }

// BodyBytes returns how many bytes of durable messages queues hold in memory.
func (st *Store) BodyBytes() int64 { return st.bodies.Load() }

// keepBody reports whether a durable item keeps its body in memory, and accounts for it. Items that are delivered at once may
// have as much again as the cache, since their bodies would have to be read at once.
func (st *Store) keepBody(q *Queue, size int64) bool {
	if total, limit := st.bodies.Load()+size, st.Limits().BodyCache(); total > limit && (total/2 > max(limit, minDeliveryCache) || !q.Items().WouldDeliver()) {
		return false
	}
	st.bodies.Add(size)
	return true
}

// minDeliveryCache keeps a cache that is configured to be tiny from slowing down consumers that keep up.
const minDeliveryCache = 8 << 20

// ShardFor returns the shard of a name in a virtual host. It is part of the format of a data directory.
func (st *Store) ShardFor(vhost, name string) *Shard {
	return st.shards[st.replicas.ShardFor(vhost, name)]
}

// Shards returns the shards. The slice must not be changed.
func (st *Store) Shards() []*Shard { return st.shards }

// Slots returns the slot tables. When shards are added, some slots go to the new shards. Of the data of such a slot only retained
// messages move. All other data stays in its shard until it ends.
func (st *Store) Slots() *slot.Layout { return st.slots }

// warningInterval is the shortest time between two warnings of one kind that clients can cause.
const warningInterval = time.Minute

// An occasion is the time of the last such warning. It is safe for concurrent use.
type occasion struct{ last atomic.Int64 }

// due reports whether a warning may be logged now, in milliseconds since 1970.
func (o *occasion) due(now int64) bool {
	last := o.last.Load()
	return max(now-last, last-now) >= warningInterval.Milliseconds() && o.last.CompareAndSwap(last, now)
}

// Replicas returns the states of the shards.
func (st *Store) Replicas() *state.Set { return st.replicas }
