package queue

import (
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// A work queue has rules for messages that are units of work: locks (lock.go), items that wait aside until a time or a request
// (aside.go), and exclusive groups (exclusive.go). Other queues pay a nil pointer for all of it.

// WorkOptions are the options of a work queue. They never change: Configure takes new ones.
type WorkOptions struct {
	LockMillis         int64 // how long a delivery or a group is locked; zero locks only for consumers that ask for it
	RetryMin, RetryMax int64 // milliseconds; a RetryMax of zero is no limit
	// RetryAt returns the time for which the annotations of a returned item ask; zero for none. It may be nil.
	RetryAt func(annotations []byte) int64

	RetriesFailed   bool // items wait after Fail and Requeue
	RetriesReturned bool // items wait after Release and Requeue
	ExclusiveGroups bool // only New reads it
	Forwards        bool // ready items leave as dead items with the reason Forwarded
	DropExpired     bool // expired items are no dead letters
	IsSubQueue      bool // returns do not count, and there is no further place for items that are set aside
}

var noWork WorkOptions

func (o *Options) work() *WorkOptions {
	if o.Work == nil {
		return &noWork
	}
	return o.Work
}

// work is the state of a work queue. A replica has it whatever its options are, since the log decides which items are aside.
type work struct {
	aside     aside
	locks     locks
	groups    groupTable
	exclusive *exclusive // nil without exclusive groups
	lostBelow uint64     // see NoteLostConsumer
}

// working returns the state of a work queue, which it makes at the first call.
func (q *Queue) working() *work {
	if q.work == nil {
		q.work = &work{aside: newAside(), locks: locks{byID: ordered.NewMap[uint64, *lock]()}, groups: newGroupTable()}
	}
	return q.work
}

// HasExclusiveGroups reports whether the queue was made with that option.
func (q *Queue) HasExclusiveGroups() bool { return q.work != nil && q.work.exclusive != nil }

// HasWork reports whether the queue has ever had items aside, locks or groups.
func (q *Queue) HasWork() bool { return q.work != nil }

// isPlain reports whether the queue may take the short ways for items that go to a consumer at once.
func (q *Queue) isPlain() bool { return q.work == nil && q.options.Work == nil }

// diverts reports whether a new item must not go to the next consumer.
func (q *Queue) diverts(it *Item) bool {
	return it.Has(Scheduled) || !q.isPlain() && (q.HasExclusiveGroups() || q.options.work().Forwards)
}

// pumpWork is the part of Pump for a work queue.
func (q *Queue) pumpWork(now int64) {
	if q.work != nil {
		q.expireLocks(now)
		q.endRetries(now)
	}
	if q.HasExclusiveGroups() {
		q.serveGroups(now)
	}
	for q.options.work().Forwards && q.ready > 0 && q.Deaths.allowed() {
		if it := q.take(q.levels.highest()); it.expired(now) {
			q.die(it, Expired)
		} else {
			q.die(it, Forwarded)
		}
	}
}

// workDeadline is the part of Deadline for a work queue.
func (q *Queue) workDeadline() int64 {
	w := q.work
	at := Earlier(w.locks.ends.next(), w.aside.retries.next())
	if x := w.exclusive; x != nil {
		if at = Earlier(at, x.ends.next()); !q.Deaths.postponed {
			at = Earlier(at, x.expiries.next())
		}
	}
	return at
}

// Earlier returns the earlier of two times, or the shorter of two durations. Zero is never.
func Earlier(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
