package shard

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/barrier"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
)

// On a member of a cluster, the requests of clients take the same path whichever node leads their shard (package shardrpc):
//
//	gateway.go, proxy.go   turn them into requests of the shard's shardrpc.Client
//	this file              carries requests and events between the nodes
//	service.go             admits requests at the leader, and writes their watermarks
//	gathering.go           has a new leader wait for the consumers of all nodes
//	absence.go             keeps the queues of a node that is silent for a while
//	agent.go, call.go      carry requests out
//	counts.go              shows the leader's counts on the other nodes
//	claim.go, held.go      let one node at a time change an MQTT session or a producer
//	change.go              writes those changes at the leader

// forwarding is the state of a store whose node is a member of a cluster.
type forwarding struct {
	node    *replication.Node
	barrier *barrier.Barrier
	claims  *claim.Keeper
	epoch   time.Time     // the zero of the clients' clock
	serves  atomic.Bool   // see Store.BeginForwarding
	probes  chan struct{} // see Store.ProbeForwarding

	mu     sync.Mutex
	leases visibility.Leases // guarded by mu; never changed
	absent []sequence.Origin // guarded by mu; never changed; the holders of leases that are gone
	losses map[uint64]loss   // guarded by mu; of the newest fenced lease of each member
}

// connect makes the clients of the shards.
func (st *Store) connect() {
	n := st.Replication()
	if n == nil {
		return
	}
	f := &forwarding{node: n, barrier: st.newBarrier(n), epoch: time.Now().Add(-time.Second), probes: make(chan struct{})}
	f.losses = make(map[uint64]loss)
	f.claims = claim.NewKeeper(n.Member(), func(member uint64, data []byte) { n.SendParcel(member, replication.Claims, data) }, st.Done())
	n.Handle(replication.Claims, func(_ replication.Process, data []byte) { f.claims.Receive(data) })
	st.forwarding = f
	for _, s := range st.shards {
		s.client = shardrpc.NewClient(shardrpc.ClientOptions{
			Shard: s.number, Origin: originOf(n.Self()), Send: s.sendEnvelope, OnCounts: s.receiveCounts,
			Now: func() time.Duration { return time.Since(f.epoch) },
		})
	}
	n.Handle(replication.Requests, st.receiveRequest)
	n.Handle(replication.Events, st.receiveEvents)
	st.connectDirect(n)
}

func originOf(p replication.Process) sequence.Origin {
	return sequence.Origin{Member: p.Member, Process: p.ID}
}

func holderOf(l visibility.Lease) sequence.Origin {
	return sequence.Origin{Member: l.Member, Process: l.ID}
}

// BeginForwarding has later requests go to the leaders of their shards, on a member of a cluster. The work of a start is local, since the
// node has no lease yet.
func (st *Store) BeginForwarding() {
	if st.forwarding != nil {
		st.forwarding.serves.Store(true)
		st.running.Go(st.tickForwarding) // ends when the node stops
		st.running.Go(st.sweepDedup)     // likewise
	}
}

// forwards reports whether requests to the shard go through its client.
func (s *Shard) forwards() bool { return s.client != nil && s.store.forwarding.serves.Load() }

// forwards reports whether requests to the queue go through the client of its shard.
func (q *Queue) forwards() bool { return q.shard != nil && q.shard.forwards() }

// sendEnvelope is shardrpc.ClientOptions.Send.
func (s *Shard) sendEnvelope(member uint64, e shardrpc.Envelope) {
	n := s.store.forwarding.node
	switch member {
	case shardrpc.All:
		n.Broadcast(replication.Requests, e.Encode(s.number))
		s.postEnvelope(&envelopeOp{Envelope: e})
	case n.Member():
		s.postEnvelope(&envelopeOp{Envelope: e})
	default:
		n.SendParcel(member, replication.Requests, e.Encode(s.number))
	}
}

func (s *Shard) postEnvelope(o *envelopeOp) {
	if !s.following.Load() {
		s.Post(o)
	}
}

// shardOfParcel returns the shard that a parcel is about; nil if there is none.
func (st *Store) shardOfParcel(data []byte) *Shard {
	if i := shardrpc.ShardOf(data); i >= 0 && i < len(st.shards) {
		return st.shards[i]
	}
	return nil
}

func (st *Store) receiveRequest(from replication.Process, data []byte) {
	s := st.shardOfParcel(data)
	if s == nil || s.following.Load() || s.received.Load() > maxReceived {
		return
	}
	o := &envelopeOp{bytes: int64(len(data))}
	if err := o.Decode(data, st.forwarding.node.ClockAhead(from.Member)); err != nil {
		st.Logger().Error("cannot read a request of a peer", "member", from.Member, "shard", s.number, "error", err)
		return
	}
	o.Origin = originOf(from)
	s.received.Add(o.bytes)
	s.Post(o)
}

// maxReceived is how many bytes of requests from other nodes may wait for a shard. That is more than their windows, but they send
// those again while the shard is stuck.
const maxReceived = 32 << 20

func (st *Store) receiveEvents(from replication.Process, data []byte) {
	s := st.shardOfParcel(data)
	if s == nil {
		return
	}
	if err := s.client.ReceiveEvents(from.Member, data, st.forwarding.node.ClockAhead(from.Member)); err != nil {
		st.Logger().Error("cannot read the events of a peer", "member", from.Member, "shard", s.number, "error", err)
	}
}

// SetLease sets the number of the node's valid lease; zero while it has none, and sends no request.
func (st *Store) SetLease(number uint64) {
	st.forwarding.node.SetLeased(number != 0)
	st.forwarding.claims.SetLease(number)
	for _, s := range st.shards {
		s.client.SetLease(number)
	}
}

// FollowLeases tells the shards the leases as the metadata has applied them. Their leaders fence those that have ended. It does not block.
func (st *Store) FollowLeases(leases visibility.Leases) {
	f := st.forwarding
	f.mu.Lock()
	f.leases = slices.Clone(leases)
	f.mu.Unlock()
	f.barrier.FollowLeases()
	st.reviewHolders(true)
}

// holders returns the listed leases, and those of their holders that are gone.
func (f *forwarding) holders() (visibility.Leases, []sequence.Origin) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leases, f.absent
}

// findAbsent looks which holders of leases are gone, and reports whether that has changed.
func (f *forwarding) findAbsent() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	var absent []sequence.Origin
	for _, l := range f.leases {
		if l.State != visibility.Held || f.node.Gone(replication.Process(l.Process)) {
			absent = append(absent, holderOf(l))
		}
	}
	changed := !slices.Equal(absent, f.absent)
	f.absent = absent
	return changed
}

// reviewHolders has leaders look at the holders of leases if these have changed, or if they wait for some.
func (st *Store) reviewHolders(changed bool) {
	changed = st.forwarding.findAbsent() || changed
	for _, s := range st.shards {
		if (changed || s.gathers.Load()) && !s.following.Load() {
			s.Post(localOp(func(s *Shard, now int64) { s.service.review(now) }))
		}
	}
}

func (st *Store) tickForwarding() {
	n := st.forwarding.node
	ticker := n.NewTicker()
	defer ticker.Stop()
	for ticks := 1; ; ticks++ {
		select {
		case <-ticker.C:
			ticker.Follow()
		case <-st.forwarding.probes:
			ticks--
			continue
		case <-st.Done():
			return
		}
		st.reviewHolders(false)
		st.forwarding.barrier.Tick(time.Now())
		for _, s := range st.shards {
			s.client.SetSlowdown(n.Slowdown())
			s.client.Tick()
			if ticks%countTicks == 0 && s.hasCounts.Swap(false) {
				s.Post(localOp(func(s *Shard, _ int64) { s.service.reportCounts() }))
			}
		}
	}
}

// ProbeForwarding returns when the goroutine that repeats the node's requests has responded, or the node stops. It is for members.
func (st *Store) ProbeForwarding() {
	select {
	case st.forwarding.probes <- struct{}{}:
	case <-st.Done():
	}
}

// minStall is from when on a wait for a shard is more than a busy disk or an election.
const minStall = time.Second

// Stall returns for how long requests to a shard have waited without a response, and its number; zero if that is not long.
func (st *Store) Stall() (longest time.Duration, number int) {
	for _, s := range st.shards {
		if s.client == nil {
			break
		}
		if d := s.client.Stall(); d >= st.forwarding.node.Stretch(minStall) && d > longest {
			longest, number = d, s.number
		}
	}
	return longest, number
}

const (
	// flushTimeout is how long a stop waits for the outcomes of the node's last requests.
	flushTimeout  = 2 * time.Second
	flushInterval = 2 * time.Millisecond
)

// EndForwarding waits a little until the leaders have the node's requests, above all its last settlements. Later ones fail.
func (st *Store) EndForwarding() {
	if st.forwarding == nil {
		return
	}
	deadline := time.Now().Add(flushTimeout)
	for _, s := range st.shards {
		for !s.client.Idle() && s.client.Stall() < flushTimeout && time.Now().Before(deadline) {
			time.Sleep(flushInterval)
		}
		s.client.Close()
	}
}
