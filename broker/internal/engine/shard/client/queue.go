package client

import (
	"context"
	"errors"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
)

// A Queue is the hub's handle of a queue. It is the shard's queue itself under another type, which has the requests of clients as its
// methods, and of the shard's methods only those that any goroutine may call: Name, Stats, Spec and the like.
type Queue shard.Queue

// QueueOf returns the handle of a queue.
func QueueOf(q *shard.Queue) *Queue { return (*Queue)(q) }

// Unwrap is the reverse of QueueOf.
func (q *Queue) Unwrap() *shard.Queue { return (*shard.Queue)(q) }

// Shard returns the shard that owns the queue; nil for a transient queue.
func (q *Queue) Shard() *Shard { return handleOf(q.Unwrap().Shard()) }

// Host returns the queue's virtual host, which must be declared.
func (q *Queue) Host() *Host { return hostOf(q.Unwrap().Host()) }

// Hooks returns the Hooks of the queue's virtual host.
func (q *Queue) Hooks() Hooks { return q.Host().hooks }

func (q *Queue) call(c shardrpc.Call) (shard.Result, error) {
	return q.Shard().transport().call(q, c)
}

// Count returns the queue's counts after everything that the caller published and settled before: unlike Stats, it
// waits for the queue's owner. AMQP's declare-ok carries it.
func (q *Queue) Count() tally.QueueStats {
	if r, err := q.call(shardrpc.Call{Operation: shardrpc.Count}); err == nil && !r.Gone {
		return tally.QueueStats{Ready: r.Ready, Unacked: r.Unacked, Consumers: r.Consumers}
	}
	return q.Stats()
}

// Overflowed returns how many messages the queue has lost for lack of room. It waits for the queue's owner.
func (q *Queue) Overflowed() (int, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Count})
	return r.Removed, err
}

// NextID returns the ID that the queue gives to its next item, after everything that this node has sent to it.
func (q *Queue) NextID() (uint64, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Count})
	return r.Before, err
}

// Purge removes the ready messages and returns their number, once the log has the removal. Messages that come meanwhile stay.
func (q *Queue) Purge() (n int, err error) {
	for c := (shardrpc.Call{Operation: shardrpc.Purge}); ; {
		r, err := q.call(c)
		if err != nil {
			return n, err
		}
		if n, c.Before = n+r.Removed+r.Unreadable, r.Before; r.Removed < shard.MaxPurged {
			return n, nil
		}
	}
}

// Exists reports whether the queue exists, after a deletion that is under way.
func (q *Queue) Exists() (bool, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Exists})
	return !r.Gone, err
}

// Redeclare is Exists for a client that gets a confirmation of it. Without consumers the queue then stays as if it were new.
func (q *Queue) Redeclare() (bool, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Redeclare})
	return !r.Gone, err
}

// AwaitRemoval waits, if the queue is removed with its last consumer, until it is gone or cannot be removed now.
func (q *Queue) AwaitRemoval() {
	if q.Unwrap().Removal().AutoDelete() {
		q.Exists() //nolint:errcheck // the broker stops
	}
}

// Discard removes a transient queue with its messages.
func (q *Queue) Discard() { q.Hooks().Remove(q) }

// DiscardWhenEmpty sets whether a transient queue is removed as soon as it holds no ready or unacked message. It
// returns false if the queue is gone, or about to be.
func (q *Queue) DiscardWhenEmpty(yes bool) (there bool) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.DiscardWhenEmpty, On: yes})
	return r.OK || err != nil // a shardrpc.Client repeats it for the next leader
}

// End ends a queue that was removed from its virtual host.
func (q *Queue) End() {
	q.forgetCalls()
	q.Unwrap().Removal().End()
}

// StartEnd is End without the wait. Later requests find the queue ended.
func (q *Queue) StartEnd() {
	q.forgetCalls()
	q.Unwrap().Removal().StartEnd()
}

func (q *Queue) forgetCalls() {
	if s := q.Shard(); s != nil && s.rpc != nil {
		s.rpc.Forget(q.Identity())
	}
}

// A LockResult is the result of an attempt to lock a queue for deletion.
type LockResult struct {
	Mine   bool            // the call has locked it
	Others <-chan struct{} // another caller has locked it; closed when that deletion may have ended
	Gone   bool            // it was removed
}

// LockForDeletion checks a condition of the queue, and with now also locks the queue for deletion if the condition
// holds. The condition then holds until the queue is removed or unlocked.
func (q *Queue) LockForDeletion(c shard.Condition, now bool, messages *int) (LockResult, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Lock, Unused: c.Unused, Without: uint8(c.Without), On: now})
	if !r.Gone {
		*messages = r.Ready
	}
	return LockResult{Mine: r.OK, Others: r.Unlocked, Gone: r.Gone}, err
}

// UnlockDeletion is the reverse of LockForDeletion.
func (q *Queue) UnlockDeletion() {
	q.call(shardrpc.Call{Operation: shardrpc.Unlock}) //nolint:errcheck // in a cluster the lock ends by itself
}

// A DeletionClaim keeps a queue locked for deletion under any leader, until Release or the fence of its lease.
type DeletionClaim struct {
	queue *Queue
	claim *Claim
}

// ClaimDeletion follows LockForDeletion. It fails if the condition no longer holds. It returns nil where there are no claims.
func (q *Queue) ClaimDeletion(ctx context.Context, c shard.Condition) (*DeletionClaim, error) {
	s := q.Shard()
	if !s.hasClaims() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	held, err := s.store.cluster.claims.Acquire(ctx, claimLog{s}, q.Unwrap().Removal().ClaimName(c.Without != shard.NoMessages), ClaimOptions{})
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

// ReleaseDeletions gives claims up. It waits until the queues that remain are unlocked, or ctx ends.
func ReleaseDeletions(ctx context.Context, claims ...*DeletionClaim) {
	remaining := make(map[*Shard]bool)
	for _, d := range claims {
		if d.claim.Release(); !d.queue.Ended() {
			remaining[d.queue.Shard()] = true
		}
	}
	for s := range remaining {
		s.change(ctx, nil, shardrpc.NewChange(shardrpc.Host{})) //nolint:errcheck // the release follows when the shard responds again
	}
}

// MovesDeadLetters reports whether the queue's dead letters leave it in transactions.
func (q *Queue) MovesDeadLetters() bool { return q.Shard().hasClaims() }

// DecideMove is shard.DeadLetters.DecideMove.
func (q *Queue) DecideMove(id record.TransactionID, deadline time.Time, letters []deadletter.Letter) (taken bool, err error) {
	if taken, err = q.Unwrap().DeadLetters().DecideMove(id, deadline, letters); errors.Is(err, shard.ErrUnknownOutcome) {
		q.Shard().GiveUp(id) // the next leader need not wait for a decision that its log lacks
	}
	return taken, err
}
