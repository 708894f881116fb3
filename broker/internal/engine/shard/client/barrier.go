package client

import (
	"context"
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/barrier"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// newBarrier returns the barrier of a member of a cluster.
func (st *Store) newBarrier(n *replication.Node) *barrier.Barrier {
	b := barrier.New(barrier.Options{
		Peers: n, Shards: len(st.shards), Leases: st.Options.Leases, ReadLeases: st.Options.ReadLeases,
		Applied:        st.AppliedIndex,
		AnnounceCommit: func(shard int) { st.shards[shard].AnnounceCommit() },
	})
	n.Handle(replication.Barriers, b.Receive)
	return b
}

// AppliedIndex is Shard.AppliedIndex for the shard with a number.
func (st *Store) AppliedIndex(shard int) uint64 { return st.shards[shard].AppliedIndex() }

// Owed is barrier.Barrier.Owed.
func (st *Store) Owed() visibility.Positions { return st.cluster.barrier.Owed() }

// AwaitVisible waits until every node with a lease has applied the entries of the shard that this node has applied, and has the
// outcomes of the retained messages that it routed before. After shardrpc.Timeout it fails with errcode.Unavailable. It returns at once on a
// standalone node.
func (s *Shard) AwaitVisible(ctx context.Context) error {
	return s.store.awaitBarrier(ctx, s.Number(), s.applied.begun.Load())
}

func (st *Store) awaitBarrier(ctx context.Context, shard int, index uint64) error {
	if st.cluster == nil || bugs.NoBarrier {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	select {
	case <-st.cluster.barrier.Add(shard, index):
		return nil
	case <-st.Done():
		return errcode.ErrClosed
	case <-ctx.Done():
		return errcode.Errorf(errcode.Unavailable, "a change has not reached all members: check the members and their links")
	}
}

// CatchUp waits until this node's replicas of some shards have applied all that was committed before the call. After shardrpc.Timeout it
// fails with errcode.Unavailable. It returns at once on a standalone node.
func (st *Store) CatchUp(ctx context.Context, shards ...*Shard) error {
	if st.cluster == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	reads := make([]*read, len(shards))
	for i, s := range shards {
		reads[i] = s.joinRead()
	}
	for i, s := range shards {
		index, err := s.awaitRead(ctx, reads[i])
		if err != nil {
			return err
		}
		if err := s.awaitReached(ctx, s.applied.reached(index)); err != nil {
			return err
		}
	}
	return nil
}

// CatchUpAll is CatchUp for all shards.
func (st *Store) CatchUpAll(ctx context.Context) error { return st.CatchUp(ctx, st.shards...) }

// sharedReads lets all callers that come during one ReadIndex of a shard share the next.
type sharedReads struct {
	mu      sync.Mutex
	running bool  // guarded by mu
	next    *read // guarded by mu; has not begun; nil for none
}

// A read is a ReadIndex that is repeated until a leader answers.
type read struct {
	done  chan struct{}
	index uint64 // valid when done is closed
	err   error  // likewise: the replica has ended
}

// joinRead returns a read that begins after the call.
func (s *Shard) joinRead() *read {
	rs := &s.reads
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.next == nil {
		rs.next = &read{done: make(chan struct{})}
	}
	if !rs.running {
		rs.running = true
		s.PostToGroup(rs.beginNext)
	}
	return rs.next
}

func (rs *sharedReads) beginNext(g *raftgroup.Group) {
	rs.mu.Lock()
	r := rs.next
	rs.next, rs.running = nil, r != nil
	rs.mu.Unlock()
	if r != nil {
		rs.ask(g, r)
	}
}

func (rs *sharedReads) ask(g *raftgroup.Group, r *read) {
	g.ReadIndex(func(index uint64, err error) {
		if errors.Is(err, raftgroup.ErrNoQuorum) {
			rs.ask(g, r)
			return
		}
		r.index, r.err = index, err
		close(r.done)
		rs.beginNext(g)
	})
}

func (s *Shard) awaitRead(ctx context.Context, r *read) (index uint64, err error) {
	select {
	case <-r.done:
		if r.err != nil {
			return 0, errcode.Wrapf(errcode.Unavailable, r.err, "this node's copy of shard %d has ended: use another member", s.Number())
		}
		return r.index, nil
	case <-s.store.Done():
		return 0, errcode.ErrClosed
	case <-ctx.Done():
		return 0, errcode.Errorf(errcode.Unavailable, "shard %d has no leader that this node can reach: check the members of the cluster", s.Number())
	}
}
