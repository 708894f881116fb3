package shard

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Store has the shards of one node and the state that they share.
type Store struct {
	// Set before the shards start, and safe for concurrent use.
	*node.Node
	running                *crash.Group // of the node
	options                Options
	shards                 []*Shard
	forwarding             *forwarding  // nil on a single node
	subscribers            *subscribers // nil on a single node
	slots                  *slot.Layout
	compactor              *compaction.Compactor
	clock                  *delay.Clock
	transientDelays        *delay.Transient[*Host]
	unretained, unexamined occasion // of warnings
	outlines               body.Allowance
	bodies                 atomic.Int64 // bytes of durable messages that queues hold in memory

	mu      sync.RWMutex
	hosts   map[string]*Host // guarded by mu
	orphans map[string]*Host // guarded by mu; virtual hosts that a log has and the catalogue does not; see drop.go

	// Set by the goroutine that starts the store, before clients are admitted.
	withPeers   bool     // see StartedWithPeers
	serving     bool     // see Serve
	unknownHost *Host    // of queues that a log has and the catalogue does not
	replaying   position // of the record that recovery is applying; zero between two
}

// Options of NewStore.
type Options struct {
	Marker node.ShutdownMarker
	Keys   arguments.KeyReaders
	// CompileSelector returns the filter of a ConsumerOptions.Selector, which may come from another node. The filter belongs
	// to one consumer.
	CompileSelector func(selector []byte) (queue.Filter, error)
	// Annotate returns the annotations of an item with those of Consumer.SettleAnnotated added. It must change neither its
	// arguments nor, later, its result.
	Annotate func(old, added []byte) []byte
	// Metadata runs a question on the goroutine that owns the group of the metadata; it returns false if that has ended.
	Metadata func(question func(*raftgroup.Group)) bool
	// CatchUp waits until the catalogue of the node is current and in force. It returns false if the broker stops.
	CatchUp func() bool
	// AwaitRevision waits until the catalogue of a revision is in force on the node. It returns false if the broker stops.
	AwaitRevision func(revision uint64) bool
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
	// Events has the version of the node's client events, which the release of a claim carries to the other nodes.
	Events interface {
		Version() uint64
		RaiseVersion(least uint64)
	}
	// Settings returns the current settings of a queue. The queue's owner calls it.
	Settings func(*Queue) Settings
	// SettingsAt returns the settings that a queue had when an entry of a shard was written; see undecided.go.
	SettingsAt func(g *raftgroup.Group, index uint64, q *Queue) Settings
}

// outlineShare is the fraction of the memory budget that is the limit of body.Allowance.
const outlineShare = 8

// NewStore returns a store without shards.
func NewStore(n *node.Node, o Options) *Store {
	s := &Store{
		Node: n, running: n.Running(), options: o, clock: delay.NewClock(n.Now),
		hosts: make(map[string]*Host), orphans: make(map[string]*Host),
	}
	s.outlines.Limit = func() int64 { return n.Budget().Limit() / outlineShare }
	s.unknownHost = newHost(s, "")
	s.transientDelays = delay.NewTransient(s.clock, s.deliverTransient)
	return s
}

// durability returns the durability of records that belong to no declared queue.
func (st *Store) durability() journal.Durability {
	return arguments.Durability(nil, st.Configuration())
}

// host returns the state of a virtual host; nil if there is none.
func (st *Store) host(name string) *Host {
	st.mu.RLock()
	defer st.mu.RUnlock()
	return st.hosts[name]
}

// hostOrOrphan returns the state of a virtual host, and makes an orphan if there is none.
func (st *Store) hostOrOrphan(name string) *Host {
	st.mu.Lock()
	defer st.mu.Unlock()
	h := cmp.Or(st.hosts[name], st.orphans[name])
	if h == nil {
		h = newHost(st, name)
		h.openAccounts()
		st.orphans[name] = h
	}
	return h
}

// deleteOrphan marks a virtual host as deleted, unless the catalogue has it.
func (st *Store) deleteOrphan(h *Host) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.hosts[h.name] != h {
		h.deleted.Store(true)
		h.closeAccounts()
	}
}

// AddHost returns the state of a new virtual host, with the data that the logs have for it. Host.Declare follows.
func (st *Store) AddHost(name string) *Host {
	st.mu.Lock()
	defer st.mu.Unlock()
	h := st.orphans[name]
	if delete(st.orphans, name); h == nil || h.Deleted() {
		h = newHost(st, name)
		h.openAccounts()
	}
	st.hosts[name] = h
	return h
}

// RemoveHost forgets a virtual host.
func (st *Store) RemoveHost(h *Host) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.hosts[h.name] == h {
		delete(st.hosts, h.name)
	}
	h.memory.Close()
	h.closeAccounts()
}

// StartedWithPeers reports whether a group had peers at the start. The node's state may then be behind that of the cluster.
func (st *Store) StartedWithPeers() bool { return st.withPeers }

// FeatureLevel returns the feature level of the metadata.
func (st *Store) FeatureLevel() feature.Level { return st.options.FeatureLevel() }

// BodyBytes returns how many bytes of durable messages queues hold in memory.
func (st *Store) BodyBytes() int64 { return st.bodies.Load() }

// keepBody reports whether a durable item keeps its body in memory, and accounts for it. Items that are delivered at once may
// have as much again as the cache, since their bodies would have to be read at once.
func (st *Store) keepBody(q *Queue, size int64) bool {
	if total, limit := st.bodies.Load()+size, st.Limits().BodyCache(); total > limit && (total/2 > max(limit, minDeliveryCache) || !q.state.WouldDeliver()) {
		return false
	}
	st.bodies.Add(size)
	return true
}

// minDeliveryCache keeps a cache that is configured to be tiny from slowing down consumers that keep up.
const minDeliveryCache = 8 << 20

// ShardFor returns the shard of a name in a virtual host. It is part of the format of a data directory.
func (st *Store) ShardFor(vhost, name string) *Shard {
	return st.shards[st.slots.Shard(Hash(vhost, name))]
}

// Hash spreads names over shards; it is part of the format of a data directory, so it is FNV-1a and not maphash.
func Hash(parts ...string) uint64 {
	h := uint64(14695981039346656037)
	for _, p := range parts {
		for i := range len(p) {
			h = (h ^ uint64(p[i])) * 1099511628211
		}
		h = (h ^ 0xff) * 1099511628211
	}
	return h
}

// Shards returns the shards. The slice must not be changed.
func (st *Store) Shards() []*Shard { return st.shards }
