package client

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// appliedIndex shows other goroutines how far a shard of a cluster has applied its log, observers included.
type appliedIndex struct {
	index atomic.Uint64
	begun atomic.Uint64 // the newest entry whose effects other goroutines may have seen

	mu      sync.Mutex
	waiters []indexWaiter // guarded by mu; by index
}

type indexWaiter struct {
	index   uint64
	reached chan struct{}
}

// set ends the waits up to an index. The shard's goroutine calls it.
func (a *appliedIndex) set(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.begun.Store(index)
	a.index.Store(index)
	for len(a.waiters) > 0 && a.waiters[0].index <= index {
		close(a.waiters[0].reached)
		a.waiters = a.waiters[1:]
	}
}

// reached returns a channel that is closed when an index is applied; nil if it is.
func (a *appliedIndex) reached(index uint64) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.index.Load() >= index {
		return nil
	}
	i, found := slices.BinarySearchFunc(a.waiters, index, func(w indexWaiter, index uint64) int { return cmp.Compare(w.index, index) })
	if !found {
		a.waiters = slices.Insert(a.waiters, i, indexWaiter{index, make(chan struct{})})
	}
	return a.waiters[i].reached
}

// AppliedIndex returns the newest entry that this node's replica has applied, on a member of a cluster. It takes no lock.
func (s *Shard) AppliedIndex() uint64 { return s.applied.index.Load() }

// Applying implements shard.Member.
func (*cluster) Applying(s *shard.Shard, index uint64) { handleOf(s).applied.begun.Store(index) }

// Applied shows the applied entries to other goroutines.
func (c *cluster) Applied(s *shard.Shard) {
	if handle, index := handleOf(s), s.Group().Applied(); index != handle.AppliedIndex() {
		handle.hasDedup.Store(s.Replica.Dedup.Table.Len() > 0)
		handle.applied.set(index)
		c.barrier.Advance()
	}
}

// AwaitApplied waits until this node's replica has applied a committed entry. After shardrpc.Timeout it fails with errcode.Unavailable.
func (s *Shard) AwaitApplied(ctx context.Context, index uint64) error {
	reached := s.applied.reached(index)
	if reached == nil {
		return nil
	}
	if !s.IsLeader() && s.hurried.Swap(index) != index {
		s.store.cluster.barrier.Hurry(s.Number())
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	return s.awaitReached(ctx, reached)
}

// awaitReached waits for a result of appliedIndex.reached.
func (s *Shard) awaitReached(ctx context.Context, reached <-chan struct{}) error {
	if reached == nil {
		return nil
	}
	select {
	case <-reached:
		return nil
	case <-s.store.Done():
		return errcode.ErrClosed
	case <-ctx.Done():
		return errcode.Errorf(errcode.Unavailable, "this node's copy of shard %d is behind: wait, or see the node's log", s.Number())
	}
}
