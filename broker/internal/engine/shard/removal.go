package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A queue is locked for deletion before it is removed. The deletion may still fail, so the queue drops no message: it takes
// them as before, or refuses them if the deletion needs it empty. Clients that declare, bind or consume from it meanwhile
// wait for the outcome: a queue whose existence is then confirmed stays until there is another reason to remove it.

// Removal has the methods that decide when a queue goes.
type Removal struct{ *Queue }

// Removal returns the queue's methods for its removal.
func (q *Queue) Removal() Removal { return Removal{q} }

// Condition is the condition for the deletion of a queue.
type Condition struct {
	Unused  bool // it has no consumers
	Without Contents
}

// Contents are kinds of messages that a queue can have.
type Contents uint8

// The kinds of contents. The values are on the wire. Earlier versions send 1 for the messages that no consumer holds, which counts as all.
const (
	NoMessages  Contents = 0
	AllMessages Contents = 2
	// Everything includes the states of groups.
	Everything Contents = 3
)

// countMessages returns how many messages of the given kinds the queue has; its owner calls it.
func (q Removal) countMessages(c Contents) int {
	if c == NoMessages {
		return 0
	}
	return q.holds() + int(q.inFlight)
}

// lock checks a condition, and with now also locks the queue for deletion. The condition then holds until the queue is removed or unlocked.
func (q Removal) lock(c Condition, now bool, r *shardrpc.Result) {
	r.Ready = q.Items().Ready()
	absent, _ := q.absentConsumers()
	has := q.countMessages(c.Without)
	if sub := q.ExistingSubQueue(); sub != nil {
		has += sub.Removal().countMessages(c.Without)
	}
	switch {
	case q.IsSubQueue():
		r.Fail(errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' is deleted with its parent: purge it instead", q.name, q.host.Name()))
	case c.Unused && (q.consumerCount() > 0 || absent):
		r.Fail(errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' in use", q.name, q.host.Name()))
	case has > 0, c.Without == Everything && q.Items().GroupStates() > 0:
		r.Ready = has
		r.Fail(errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' not empty", q.name, q.host.Name()))
	case q.deleting != nil:
		r.Busy = true
	case now:
		r.OK, q.deleting, q.sealed = true, make(chan struct{}), c.Without != NoMessages
	}
}

// endedEmpty has the queues of a shard that were last deleted on the condition of being empty. Messages that were routed to them before are
// refused, since their publishers would take a confirmation for the queue's.
type endedEmpty struct{ newer, older map[uint64]bool }

func (e *endedEmpty) add(id uint64) {
	const maxNewer = 2048
	if e.newer == nil || len(e.newer) == maxNewer {
		e.newer, e.older = make(map[uint64]bool), e.newer
	}
	e.newer[id] = true
}

// HasEndedEmpty reports whether a queue that is gone still refuses messages. The shard's goroutine calls it.
func (s *Shard) HasEndedEmpty(id uint64) bool {
	return s.endedEmpty.newer[id] || s.endedEmpty.older[id]
}

var errEndedEmpty = errcode.Errorf(errcode.Unavailable, "the message's queue has just been deleted")

// Lock returns the present lock for deletion, which is closed when it ends; nil for none.
func (q Removal) Lock() <-chan struct{} { return q.deleting }

// redeclare has a queue without consumers stay as if it were new.
func (q Removal) redeclare() {
	q.expiry.Renew()
	if q.consumerCount() == 0 {
		q.SetHadConsumer(false)
		q.expired = false
	}
}

// Renew begins the time of x-expires anew.
func (q Removal) Renew() {
	q.expired = false
	q.expiry.Renew()
}

// IsAutomatic reports whether the queue goes when it has no consumers, or no messages.
func (q Removal) IsAutomatic() bool { return q.auto || q.discardWhenEmpty }

// absentConsumers is Service.AbsentConsumers. An exclusive queue has none: it ends with the lease of its node.
func (q Removal) absentConsumers() (has, may bool) {
	if v := q.service(); v != nil && !q.Exclusive() {
		return v.AbsentConsumers(q.Queue)
	}
	return false, false
}

// mayHaveAbsentConsumers reports whether the queue may have consumers that its leader lacks.
func (q Removal) mayHaveAbsentConsumers() bool {
	_, may := q.absentConsumers()
	return may || q.Items().OnHold
}

// Unlock unlocks the queue; its owner calls it.
func (q Removal) Unlock() {
	if q.deleting != nil {
		close(q.deleting)
		q.deleting, q.sealed = nil, false
	}
}

// Close ends the queue, unless that has happened; its owner calls it. No step runs on it afterwards.
func (q Removal) Close() {
	switch {
	case q.log.Closed:
	case q.shard == nil:
		q.log.Closed = true
		q.log.Owner.Dropped()
	default:
		if !q.IsSession() { // otherwise the log has the end of the session
			entry, _ := q.shard.Write(q.host.store.Now(), q.durability) // no caller waits for it
			*entry = record.AppendDeleteQueue(*entry, q.log.ID)
			q.shard.removeReceipts(q.log.ID, q.log.Dead.TakeReceipts())
		}
		q.shard.lastLetters.keep(q.shard, q.Queue)
		q.shard.Replica.Queues.Drop(&q.log)
	}
}

// revokeConsumers ends the consumers of a deposed leader. The queue has not lost its last consumer by that.
func (q Removal) revokeConsumers() {
	q.cancelConsumers()
	q.Items().Consumers.Each(func(c *queue.Consumer) { c.Revoked.Store(true) })
	q.exclusiveConsumer, q.hadConsumer, q.expired, q.discardWhenEmpty = false, false, false, false
}

// drained reports whether the queue must be removed now that it is empty; its owner calls it. In a cluster suspended consumers keep it.
func (q Removal) drained() bool {
	return q.discardWhenEmpty && q.deleting == nil && !q.removalPostponed && q.holds() == 0 && !q.mayHaveAbsentConsumers() &&
		(q.shard == nil || q.Items().Consumers.Suspended() == 0)
}

// holds returns how many messages the queue has: ready, unacked, aside, pending dead letters, and unreadable ones.
func (q Removal) holds() int {
	dead, _ := q.log.Dead.Waiting()
	return q.Items().Ready() + q.Items().Unacked() + q.Items().Aside().Total() + dead + len(q.log.Unreadable)
}

// consumerCount returns how many consumers the queue has, including suspended ones. Its owner calls it.
func (q Removal) consumerCount() int {
	return q.Items().Consumers.Active() + q.Items().Consumers.Suspended()
}

// unused reports whether the queue must be removed now: it has no consumers, and it is an auto-delete queue that had
// one, or x-expires is over. Its owner calls it.
func (q Removal) unused() bool {
	return (q.auto && q.hadConsumer || q.expired) && !q.removalPostponed && q.deleting == nil && q.consumerCount() == 0 && !q.mayHaveAbsentConsumers()
}

// SetHadConsumer sets whether an auto-delete queue may be removed. In a cluster the log has that, for the next leader.
func (q Removal) SetHadConsumer(had bool) {
	q.hadConsumer = had
	if q.auto && q.log.Used != had && q.shard != nil && q.shard.service != nil {
		q.log.Used = had
		q.shard.WriteRecord(q.host.store.Now(), q.durability, &record.InUse{Queue: q.log.ID, Used: had})
	}
}

// removeIfDrained removes a queue that is empty if DiscardWhenEmpty is set.
func (q Removal) removeIfDrained() {
	goes := false
	q.do(func(*Queue, int64) {
		if goes = q.drained(); goes {
			q.deleting, q.sealed = make(chan struct{}), true
		}
	})
	if goes && q.confirmLock() {
		q.host.Hooks.Remove(q.Queue)
	}
}

// removeUnused removes a queue that its owner has locked for deletion.
func (q Removal) removeUnused() {
	if q.confirmLock() {
		q.host.Hooks.RemoveUnused(q.Queue)
	}
}

// End sends the request that ends a queue which was removed from its virtual host. A follower ends it when the log says so, or at
// once if the log has nothing of it: a shard that is ahead of the catalogue has applied the deletion before it got the queue.
func (q Removal) End() { q.end(wait) }

// StartEnd is End without the wait for the queue's owner.
func (q Removal) StartEnd() { q.end(noWait) }

func (q Removal) end(mode waitMode) {
	q.ended.Store(true)
	q.send(&leaderStep{func(*Queue, int64) { q.Close() }, func(error) {
		q.log.Deleted = true
		if q.Unlock(); q.log.IsBlank() {
			q.shard.Replica.Queues.Drop(&q.log)
		}
	}}, mode)
}

// removalInterval is the time between two attempts to store the removal of an unused queue.
const removalInterval = time.Second

// PostponeRemoval unlocks a queue that could not be deleted, and has its removal tried again after removalInterval.
func (q Removal) PostponeRemoval() {
	q.send(localStep(func(*Queue, int64) {
		q.removalPostponed = true
		q.Unlock()
		q.lockIfClaimed()
	}), wait)
	if !syncs.Sleep(removalInterval, q.host.store.Done()) {
		return
	}
	q.send(localStep(func(*Queue, int64) { q.removalPostponed = false }), wait)
}

// BeginExpiry starts the timer of x-expires, if the store serves. It is safe for concurrent use.
func (q Removal) BeginExpiry() {
	if q.host.store.serving {
		q.expiry.Begin(q.Queue)
	}
}

// confirmLock reports whether this node still leads the shard of a queue that it has locked for deletion, and otherwise ends the lock.
// A leader that has paused may have a successor, with which the queue is in use.
func (q Removal) confirmLock() (holds bool) {
	if q.shard == nil {
		return true
	}
	s := q.shard
	var term uint64
	if s.Ask(func(s *Shard) { term = s.term }) && s.IsLeader() && s.store.member.CatchUp(s) == nil {
		q.do(func(*Queue, int64) { holds = s.term == term && q.deleting != nil })
	}
	if !holds {
		q.PostponeRemoval()
	}
	return holds
}

// AutoDelete reports whether the queue is deleted when its last consumer leaves. It is safe for concurrent use.
func (q Removal) AutoDelete() bool { return q.auto }
