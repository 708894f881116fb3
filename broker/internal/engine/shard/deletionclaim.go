package shard

import (
	"context"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Only the present leader knows of a lock for deletion, and it ends the lock after lockTimeout. But the catalogue may delete the queue
// later, and must not take a message with it that was confirmed meanwhile. So a conditional deletion in a cluster also takes a claim in
// the queue's shard, and checks its condition again. Every leader keeps a queue locked while the log has such a claim.

// The beginnings of the names of these claims, which end with the queue's id. No client id has a zero.
const (
	lockClaim = "lock\x00" // the queue takes no consumers
	sealClaim = "seal\x00" // it takes no messages either
)

func (q *Queue) claimName(prefix string) record.ClaimName {
	return record.ClaimName{VirtualHost: q.host.name, Name: prefix + strconv.FormatUint(q.id, 10)}
}

// A DeletionClaim keeps a queue locked for deletion under any leader, until Release or the fence of its lease.
type DeletionClaim struct {
	queue *Queue
	claim *Claim
}

// ClaimDeletion follows LockForDeletion. It fails if the condition no longer holds. It returns nil where there are no claims.
func (q *Queue) ClaimDeletion(ctx context.Context, c Condition) (*DeletionClaim, error) {
	st := q.host.store
	if !q.forwards() || st.FeatureLevel() < feature.Claims {
		return nil, nil
	}
	name := q.claimName(lockClaim)
	if c.Without != noMessages {
		name = q.claimName(sealClaim)
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	held, err := st.forwarding.claims.Acquire(ctx, claimLog{q.shard}, name, ClaimOptions{})
	if err != nil {
		return nil, err
	}
	d := &DeletionClaim{q, held}
	if _, err := q.LockForDeletion(c, false, new(int)); err != nil {
		ReleaseDeletions(ctx, d)
		return nil, err
	}
	return d, nil
}

// ReleaseDeletions gives claims up, of which some may be nil. It waits until the queues that remain are unlocked, or ctx ends.
func ReleaseDeletions(ctx context.Context, claims ...*DeletionClaim) {
	remaining := make(map[*Shard]bool)
	for _, d := range claims {
		if d == nil {
			continue
		}
		if d.claim.Release(); !d.queue.ended.Load() {
			remaining[d.queue.shard] = true
		}
	}
	for s := range remaining {
		s.change(ctx, nil, shardrpc.NewChange(shardrpc.Host{})) //nolint:errcheck // the release follows when the shard responds again
	}
}

// followDeletionClaim locks or unlocks the queue of a claim that was acquired or freed, if it is the claim of a deletion.
func (s *Shard) followDeletionClaim(name string) {
	digits, is := strings.CutPrefix(name, lockClaim)
	if !is {
		digits, is = strings.CutPrefix(name, sealClaim)
	}
	if !is || s.client == nil || !s.serving {
		return
	}
	id, _ := strconv.ParseUint(digits, 10, 64) // no queue has zero
	if q := s.liveQueue(id); q != nil {
		q.relock()
	}
}

// relock ends the queue's lock, and makes a new one if it is claimed. Its owner calls it.
func (q *Queue) relock() {
	q.endDeletion()
	q.lockIfClaimed()
	q.shard.touch(q) // it may be unused
}

// lockIfClaimed locks a queue whose deletion is claimed, if this node leads it in a cluster. Its owner calls it.
func (q *Queue) lockIfClaimed() {
	s := q.shard
	if s == nil || s.client == nil || !q.active() {
		return
	}
	holds := func(prefix string) bool { return s.claims.Holder(q.claimName(prefix)) != record.Holder{} }
	sealed := holds(sealClaim)
	if !sealed && !holds(lockClaim) {
		return
	}
	q.endDeletion()
	mine := make(chan struct{})
	q.deleting, q.sealed = mine, sealed
	crash.AfterFunc(lockTimeout, func() { // a deposed leader may get a snapshot in place of the release
		s.Post(localOp(func(*Shard, int64) {
			if q.deleting == mine {
				q.relock()
			}
		}))
	})
}
