package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A queue is locked for deletion before it is removed. The deletion may still fail, so the queue drops no message: it takes
// them as before, or refuses them if the deletion needs it empty. Clients that declare, bind or consume from it meanwhile
// wait for the outcome: a queue whose existence is then confirmed stays until there is another reason to remove it.

// sendUnlessDeleting sends a request to a queue that is not locked for deletion; if it is, it first waits for the outcome.
// It returns false if the queue is gone.
func (q *Queue) sendUnlessDeleting(r followerRequest) (there bool, err error) {
	for {
		guarded := &unlessDeleting{request: r}
		there = q.send(guarded, wait)
		switch {
		case guarded.deleting != nil:
		case !there && q.host.store.Stopping():
			return false, errcode.ErrClosed
		default:
			return there, nil
		}
		if err := q.host.store.Await(guarded.deleting); err != nil {
			return false, err
		}
	}
}

// AwaitRemoval waits, if the queue is removed with its last consumer, until it is gone or cannot be removed now.
func (q *Queue) AwaitRemoval() {
	if q.auto {
		q.Exists() //nolint:errcheck // the broker stops
	}
}

// LockResult is the result of an attempt to lock a queue for deletion.
type LockResult struct {
	Mine   bool            // the call has locked it
	Others <-chan struct{} // another caller has locked it; closed when that deletion has ended
	Gone   bool            // it was removed
}

// Condition is the condition for the deletion of a queue.
type Condition struct {
	Unused  bool // it has no consumers
	Without contents
}

// contents are kinds of messages that a queue can have.
type contents uint8

const (
	noMessages      contents = iota
	WaitingMessages          // those that no consumer holds: if-empty of AMQP 0-9-1 as RabbitMQ understands it
	AllMessages
)

// countMessages returns how many messages of the given kinds the queue has; its owner calls it.
func (q *Queue) countMessages(c contents) int {
	switch c {
	case WaitingMessages:
		return q.holds() - q.state.Unacked() + q.inFlight
	case AllMessages:
		return q.holds() + q.inFlight
	}
	return 0
}

// LockForDeletion checks a condition of the queue, and with now also locks the queue for deletion if the condition
// holds. The condition then holds until the queue is removed or unlocked.
func (q *Queue) LockForDeletion(c Condition, now bool, messages *int) (f LockResult, err error) {
	if q.forwards() {
		return q.lockRemotely(c, now, messages)
	}
	r := &lockQueue{condition: c, lock: now}
	if !q.send(r, waitInOrder) {
		return LockResult{Gone: true}, nil
	}
	*messages = r.messages
	return r.result, r.err
}

// UnlockDeletion is the reverse of LockForDeletion.
func (q *Queue) UnlockDeletion() {
	if q.forwards() {
		q.call(shardrpc.Call{Operation: shardrpc.Unlock}) //nolint:errcheck // the lock ends by itself
		return
	}
	q.send(unlockQueue{}, wait)
}

// endDeletion unlocks the queue; its owner calls it.
func (q *Queue) endDeletion() {
	if q.deleting != nil {
		close(q.deleting)
		q.deleting, q.sealed = nil, false
	}
}

// close ends the queue, unless that has happened; its owner calls it. No step runs on it afterwards.
func (q *Queue) close() {
	if !q.closed && q.shard != nil && q.session == nil { // otherwise the log has the end of the session
		q.shard.writeDeletion(q)
		q.shard.removeReceipts(q.id, q.dead.TakeReceipts())
	}
	q.drop()
}

// drop is close for a queue whose end the log has, or does not need.
func (q *Queue) drop() {
	if q.closed {
		return
	}
	q.closed = true
	q.endDeletion()
	q.setMemory(0, 0)
	if q.timer != nil {
		q.timer.Stop()
	}
	q.dead.Stop()
	q.expiry.Set(0)
	q.cancelConsumers()
	if q.shard != nil {
		q.shard.dropQueue(q)
	}
	if q.onRemoved != nil {
		q.onRemoved()
	}
}

func (q *Queue) cancelConsumers() {
	q.state.EachConsumer(func(c *queue.Consumer) {
		if consumer := ownerOf(c); c.Active() && q.session == nil {
			consumer.sink.Cancelled(consumer)
		}
	})
}

// revokeConsumers ends the consumers of a deposed leader. The queue has not lost its last consumer by that.
func (q *Queue) revokeConsumers() {
	q.cancelConsumers()
	q.state.EachConsumer(func(c *queue.Consumer) { c.Revoked.Store(true) })
	q.exclusiveConsumer, q.hadConsumer, q.expired, q.discardWhenEmpty = false, false, false, false
}

// Discard removes a transient queue with its messages.
func (q *Queue) Discard() { q.host.Hooks.Remove(q) }

// DiscardWhenEmpty sets whether a transient queue is removed as soon as it holds no ready or unacked message. It
// returns false if the queue is gone, or about to be.
func (q *Queue) DiscardWhenEmpty(yes bool) (there bool) {
	if q.forwards() {
		r, err := q.call(shardrpc.Call{Operation: shardrpc.DiscardWhenEmpty, On: yes})
		return r.OK || err != nil // the client repeats it for the next leader
	}
	r := &setDiscardWhenEmpty{on: yes}
	if q.send(r, wait); !r.stays {
		q.removeIfDrained()
	}
	return r.stays
}

// drained reports whether the queue must be removed now that it is empty; its owner calls it. In a cluster suspended consumers keep it.
func (q *Queue) drained() bool {
	return q.discardWhenEmpty && q.deleting == nil && !q.removalPostponed && q.holds() == 0 && !q.mayHaveAbsentConsumers() &&
		(q.shard == nil || q.state.Suspended() == 0)
}

// holds returns how many messages the queue has: ready, unacked, pending dead letters, and unreadable ones.
func (q *Queue) holds() int {
	dead, _ := q.dead.Waiting()
	return q.state.Ready() + q.state.Unacked() + dead + len(q.unreadable)
}

// consumerCount returns how many consumers the queue has, including suspended ones. Its owner calls it.
func (q *Queue) consumerCount() int { return q.state.Active() + q.state.Suspended() }

// unused reports whether the queue must be removed now: it has no consumers, and it is an auto-delete queue that had
// one, or its lease is over. Its owner calls it.
func (q *Queue) unused() bool {
	return (q.auto && q.hadConsumer || q.expired) && !q.removalPostponed && q.deleting == nil && q.consumerCount() == 0 && !q.mayHaveAbsentConsumers()
}

// setHadConsumer sets whether an auto-delete queue may be removed. In a cluster the log has that, for the next leader.
func (q *Queue) setHadConsumer(had bool) {
	q.hadConsumer = had
	if q.auto && q.used != had && q.shard != nil && q.shard.service != nil {
		q.used = had
		q.shard.writeRecord(q.host.store.Now(), q.durability, &record.InUse{Queue: q.id, Used: had})
	}
}

// Exists reports whether the queue exists, after a deletion that is under way.
func (q *Queue) Exists() (bool, error) {
	if q.forwards() {
		return q.ask(shardrpc.Exists)
	}
	return q.sendUnlessDeleting(findQueue{})
}

// Redeclare is Exists for a client that gets a confirmation of it. Without consumers the queue then stays as if it were new.
func (q *Queue) Redeclare() (bool, error) {
	if q.forwards() {
		return q.ask(shardrpc.Redeclare)
	}
	return q.sendUnlessDeleting(redeclareQueue{})
}

// removeIfDrained removes a queue that is empty if DiscardWhenEmpty is set.
func (q *Queue) removeIfDrained() {
	goes := false
	q.do(func(q *Queue, _ int64) {
		if goes = q.drained(); goes {
			q.deleting, q.sealed = make(chan struct{}), true
		}
	})
	if goes && q.confirmLock() {
		q.host.Hooks.Remove(q)
	}
}

// removeUnused removes a queue that its owner has locked for deletion.
func (q *Queue) removeUnused() {
	if q.confirmLock() {
		q.host.Hooks.RemoveUnused(q)
	}
}

// End ends a queue that was removed from its virtual host.
func (q *Queue) End() {
	q.ended.Store(true)
	if q.forwards() {
		q.shard.client.Forget(q.id)
	}
	q.send(deleteQueue{}, wait)
}

// Declared reports whether the queue is an object of the catalogue.
func (q *Queue) Declared() bool { return q.declared }

// removalInterval is the time between two attempts to store the removal of an unused queue.
const removalInterval = time.Second

// PostponeRemoval unlocks a queue that could not be deleted, and has its removal tried again after removalInterval.
func (q *Queue) PostponeRemoval() {
	q.send(localStep(func(q *Queue, _ int64) {
		q.removalPostponed = true
		q.endDeletion()
		q.lockIfClaimed()
	}), wait)
	select {
	case <-time.After(removalInterval):
	case <-q.host.store.Done():
		return
	}
	q.send(localStep(func(q *Queue, _ int64) { q.removalPostponed = false }), wait)
}

// BeginLease starts the queue's lease, if its store serves.
func (q *Queue) BeginLease() {
	if q.host.store.serving {
		q.expiry.Begin(leaseHolder{q})
	}
}

// leaseHolder is a queue as its lease sees it.
type leaseHolder struct{ queue *Queue }

func (st leaseHolder) InUse() bool { return st.queue.live.consumers.Load() > 0 }

func (st leaseHolder) Expire() {
	st.queue.later(func(q *Queue, _ int64) {
		q.expired = q.consumerCount() == 0 && !q.mayHaveAbsentConsumers() && q.expiry.Expired()
	})
}
