package client

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/barrier"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/service"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// cluster is the state of a store whose node is a member of a cluster. It implements shard.Member.
type cluster struct {
	*service.Server
	node        *replication.Node
	barrier     *barrier.Barrier
	claims      *claim.Keeper
	ephemerals  *ephemeral.Node
	retained    retainedWrites
	subscribers subscribers
	losses      losses
	turns       *budget.Account // see Store.AwaitTurn
	lease       atomic.Uint64   // the last valid one
	probes      chan struct{}   // see Store.ProbeForwarding
}

// connect makes the node a member.
func (st *Store) connect() {
	n := st.Replication()
	c := &cluster{node: n, barrier: st.newBarrier(n), losses: losses{byMember: make(map[uint64]loss)}, probes: make(chan struct{})}
	c.claims = claim.NewKeeper(n.Member(), func(member uint64, data []byte) { n.SendPeerMessage(member, replication.Claims, data) }, st.Done())
	n.Handle(replication.Claims, func(_ replication.Process, data []byte) { c.claims.Receive(data) })
	c.turns = st.Budget().NewOrigin(turnsFraction)
	c.retained.newest.Store(new(make([]uint64, len(st.shards))))
	c.ephemerals = st.newEphemerals(n)
	c.subscribers.connect(n, c.ephemerals, &st.Stats().Dropped)
	epoch := time.Now().Add(-time.Second) // the zero of the clients' clock
	for _, s := range st.shards {
		s.unsent = st.Budget().NewTransit(1)
		s.rpc = shardrpc.NewClient(shardrpc.ClientOptions{
			Shard: s.Number(), Origin: sequence.Origin{Member: n.Self().Member, Process: n.Self().ID}, Send: s.sendEnvelope, OnCounts: s.ReceiveCounts,
			Unsent: s.unsent, Now: func() time.Duration { return time.Since(epoch) },
		})
	}
	c.Server = service.NewServer(st.Store, func(shard int, term uint64) *shardrpc.Outlet { return st.shards[shard].rpc.Outlet(term) })
	n.Handle(replication.Events, st.receiveEvents)
	st.cluster = c
	st.Join(c)
}

// Recovered leaves the deduplication entries alone: the holders of claims collect them, and a sweep removes the others.
func (*cluster) Recovered(*shard.Shard) {}

func (*cluster) Holder(s *shard.Shard, name record.ClaimName) record.Holder {
	return s.Replica.Members.Claims.Holder(name)
}

func (c *cluster) CatchUp(s *shard.Shard) error {
	return handleOf(s).store.CatchUp(context.Background(), handleOf(s))
}

// BeginForwarding has later requests go to the leaders of their shards, on a member of a cluster.
func (st *Store) BeginForwarding() {
	if st.cluster != nil {
		st.forwards.Store(true)
		st.Running().Go(st.tick)       // ends when the node stops
		st.Running().Go(st.sweepDedup) // ends when the node stops
	}
}

// sendEnvelope is shardrpc.ClientOptions.Send.
func (s *Shard) sendEnvelope(member uint64, e shardrpc.Envelope) {
	c := s.store.cluster
	switch member {
	case shardrpc.All:
		c.node.Broadcast(replication.Requests, e.Encode(s.Number()))
		c.Post(s.Shard, e)
	case c.node.Member():
		c.Post(s.Shard, e)
	default:
		c.node.SendPooled(member, replication.Requests, e.Encode(s.Number()), s.unsent)
	}
}

func (st *Store) receiveEvents(from replication.Process, data []byte) {
	i := shardrpc.ShardOf(data)
	if i < 0 || i >= len(st.shards) {
		return
	}
	if err := st.shards[i].rpc.ReceiveEvents(from.Member, data, st.cluster.node.ClockAhead(from.Member)); err != nil {
		st.Logger().Error("cannot read the events of a peer", "member", from.Member, "shard", i, "error", err)
	}
}

// FollowLeases tells the shards the leases as the metadata has applied them. It does not block.
func (st *Store) FollowLeases(leases visibility.Leases) {
	st.cluster.barrier.FollowLeases()
	st.cluster.FollowLeases(leases)
	st.followEphemerals()
}

func (st *Store) tick() {
	c := st.cluster
	ticker := c.node.NewTicker()
	defer ticker.Stop()
	applied := make([]uint64, len(st.shards)) // by the shards' leaders, at the last tick
	for ticks := 1; ; {
		select {
		case <-ticker.C:
			ticker.Follow()
		case <-c.probes:
			continue
		case <-st.Done():
			return
		}
		c.Tick(ticks)
		c.barrier.Tick(time.Now())
		st.tickEphemerals(ticks)
		view := c.node.View()
		for i, s := range st.shards {
			applied[i] = s.followProgress(&view, applied[i])
			s.rpc.SetSlowdown(c.node.Slowdown())
			s.rpc.Tick()
			s.permits.sweep(st.Now())
		}
		ticks++
	}
}

// followProgress keeps a busy shard from counting as silent. It is busy if its leader has applied entries since an index and answers this
// node, or if its writes wait for disks that make progress. The result is the leader's applied index.
func (s *Shard) followProgress(v *membership.View, before uint64) (applied uint64) {
	group := s.Number() + 1
	applied = before
	if _, leader := v.Leader(group); leader != nil {
		applied = leader.Applied
	}
	if !s.rpc.Idle() && (applied > before && s.rpc.HearsLeader() || v.WaitsForWrites(group)) {
		s.rpc.NoteProgress()
	}
	return applied
}

// SetLease sets the numbers of the node's valid lease and of its tenure; zero while it has no lease, and sends no request.
func (st *Store) SetLease(number, tenure uint64) {
	st.cluster.node.SetLeased(number != 0)
	if number != 0 {
		st.cluster.lease.Store(number)
	}
	st.cluster.claims.SetLease(number, tenure) // first: the others void what lost claims have sent
	st.cluster.ephemerals.Renew(number, tenure)
	for _, s := range st.shards {
		s.rpc.SetLease(number, tenure)
	}
}

// ProbeForwarding returns when the goroutine that repeats the node's requests has responded, or the node stops. It is for members.
func (st *Store) ProbeForwarding() {
	select {
	case st.cluster.probes <- struct{}{}:
	case <-st.Done():
	}
}

// minStall is from when on a wait for a shard is more than a busy disk or an election.
const minStall = time.Second

// Stall returns for how long requests to a shard have waited without a response or any progress, and its number; zero if that is not long.
func (st *Store) Stall() (longest time.Duration, number int) {
	for _, s := range st.shards {
		if s.rpc == nil {
			break
		}
		if d := s.rpc.Stall(); d >= st.cluster.node.Stretch(minStall) && d > longest {
			longest, number = d, s.Number()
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
	if st.cluster == nil {
		return
	}
	deadline, drained := time.Now().Add(flushTimeout), make(chan struct{})
	st.cluster.ephemerals.DrainParcels(func() { st.cluster.ephemerals.Drain(func() { close(drained) }) })
	syncs.Sleep(flushTimeout/2, drained) // the messages that a shortcut refuses become requests
	for _, s := range st.shards {
		for !s.rpc.Idle() && s.rpc.Stall() < flushTimeout && time.Now().Before(deadline) {
			time.Sleep(flushInterval)
		}
		s.rpc.Close()
	}
	syncs.Sleep(time.Until(deadline), drained) // after the deadline the peers take the last clients for lost
}

// Succession implements shard.Member.
func (c *cluster) Succession() time.Duration { return c.node.Stretch(5 * time.Second) }
