package service

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
)

// A Server has the services of one node's shards. It is safe for concurrent use.
type Server struct {
	store  *shard.Store
	node   *replication.Node
	local  func(shard int, term uint64) *shardrpc.Outlet
	shards []mailbox
	memory memory

	mu     sync.Mutex
	leases visibility.Leases // guarded by mu; never changed
	absent []sequence.Origin // guarded by mu; never changed; the holders of leases that are gone
}

// A mailbox is the state of a shard's service that other goroutines see.
type mailbox struct {
	waits     atomic.Bool  // for registrations, or for the end of absences
	hasCounts atomic.Bool  // to report
	newest    sync.Map     // of *newestRequest, by member
	received  atomic.Int64 // bytes of requests from other nodes in the shard's inbox
}

// NewServer begins to receive the requests of other nodes. Local returns the outlet to the node's own client of a shard.
func NewServer(st *shard.Store, local func(shard int, term uint64) *shardrpc.Outlet) *Server {
	srv := &Server{store: st, node: st.Replication(), local: local, shards: make([]mailbox, len(st.Shards()))}
	srv.memory.open(st.Budget())
	srv.node.Handle(replication.Requests, srv.receive)
	return srv
}

// NewService returns the service for a shard that has begun to lead.
func (srv *Server) NewService(s *shard.Shard) shard.Service {
	term := s.Group().Term()
	return &service{
		server: srv, mailbox: &srv.shards[s.Number()], shard: s, term: term, admission: sequence.NewAdmission(term, &s.Replica.Members.Watermarks),
		changed: make(map[*shard.Queue]totals), locks: make(map[*shard.Queue]<-chan struct{}),
		shortcuts: make(map[*shard.Queue]*shortcuts),
	}
}

// Post passes an envelope of the node's own client to a shard.
func (srv *Server) Post(s *shard.Shard, e shardrpc.Envelope) {
	if s.IsLeader() {
		s.Post(&envelopeOp{Envelope: e, mailbox: &srv.shards[s.Number()]})
	}
}

func (srv *Server) receive(from replication.Process, data []byte) {
	i := shardrpc.ShardOf(data)
	if i < 0 || i >= len(srv.shards) {
		return
	}
	s, box := srv.store.Shards()[i], &srv.shards[i]
	if !s.IsLeader() {
		return
	}
	o := &envelopeOp{mailbox: box, bytes: int64(len(data)) + envelopeBytes}
	o.memory = srv.memory.requests.For(o.bytes)
	if err := o.Decode(data, srv.node.ClockAhead(from.Member)); err != nil {
		srv.store.Logger().Error("cannot read a request of a peer", "member", from.Member, "shard", i, "error", err)
		return
	}
	o.Origin = sequence.Origin{Member: from.Member, Process: from.ID}
	if box.isRepeated(o.Header) && !o.memory.HasRoom() && box.received.Load() >= minReceived {
		return
	}
	o.count(o.bytes)
	s.Post(o)
}

// later runs a function on the goroutine of a shard, if that has a service then.
func later(s *shard.Shard, fn func(v *service, now int64)) {
	s.Later(func(s *shard.Shard, now int64) {
		if v, ok := s.Service().(*service); ok {
			fn(v, now)
		}
	})
}

// FollowLeases takes the leases as the metadata has applied them. The leaders fence those that have ended. It does not block.
func (srv *Server) FollowLeases(leases visibility.Leases) {
	srv.mu.Lock()
	srv.leases = slices.Clone(leases)
	srv.mu.Unlock()
	srv.reviewHolders(true)
}

// countTicks is after how many ticks a leader reports the counts that have changed.
const countTicks = 3

// Tick must be called with every tick of the node, and its number.
func (srv *Server) Tick(number int) {
	srv.reviewHolders(false)
	for i, s := range srv.store.Shards() {
		if number%countTicks == 0 && srv.shards[i].hasCounts.Swap(false) {
			later(s, (*service).reportCounts)
		}
	}
}

// IsPresent reports whether a process holds a lease, and is not known to be gone.
func (srv *Server) IsPresent(process uint64) bool {
	leases, absent := srv.holders()
	return slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.ID == process && !slices.Contains(absent, holderOf(l)) })
}

// reviewHolders has leaders look at the holders of leases if these have changed, or if they wait for some.
func (srv *Server) reviewHolders(changed bool) {
	changed = srv.findAbsent() || changed
	for i, s := range srv.store.Shards() {
		if (changed || srv.shards[i].waits.Load()) && s.IsLeader() {
			later(s, (*service).review)
		}
	}
}

// holders returns the listed leases, and their holders that are gone.
func (srv *Server) holders() (visibility.Leases, []sequence.Origin) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	return srv.leases, srv.absent
}

// findAbsent looks which holders of leases are gone, and reports whether that has changed.
func (srv *Server) findAbsent() bool {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	var absent []sequence.Origin
	for _, l := range srv.leases {
		if l.State != visibility.Held || srv.node.Gone(replication.Process(l.Process)) {
			absent = append(absent, holderOf(l))
		}
	}
	changed := !slices.Equal(absent, srv.absent)
	srv.absent = absent
	return changed
}

func holderOf(l visibility.Lease) sequence.Origin {
	return sequence.Origin{Member: l.Member, Process: l.ID}
}
