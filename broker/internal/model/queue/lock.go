package queue

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// A lock gives a delivery a deadline, and a token by which anybody can settle or renew it. When the deadline passes, the delivery has
// failed. Locks are not in the log: the next leader has the items as ready, and knows none of the tokens.

// DefaultLockMillis is the duration of locks in a queue that has none of its own.
const DefaultLockMillis = 60_000

// A Lock describes the lock of a delivery or of a group when it was taken or renewed. It never changes.
type Lock struct {
	Secret uint64 // not zero
	Until  int64
}

// A Token names the lock of an item.
type Token struct{ ID, Secret uint64 }

// UUID returns the form of the token that clients see.
func (t Token) UUID() (u [16]byte) {
	binary.BigEndian.PutUint64(u[:], t.Secret)
	binary.BigEndian.PutUint64(u[8:], t.ID)
	return u
}

// TokenOf is the reverse of Token.UUID.
func TokenOf(u [16]byte) Token {
	return Token{Secret: binary.BigEndian.Uint64(u[:]), ID: binary.BigEndian.Uint64(u[8:])}
}

// Sources are what a queue that locks or retries needs from its owner.
type Sources struct {
	Now    func() int64
	Secret func() uint64 // returns one that no earlier lock had, under any leader
	// MaxHeldBytes returns the size of unsettled deliveries from which a consumer gets no more; nil for no limit.
	MaxHeldBytes func() int64
}

// locks holds the locks of a queue's items.
type locks struct {
	byID ordered.Map[uint64, *lock] // ordered for Peek
	ends timeline
}

// of returns the lock of an item; nil for none.
func (ls *locks) of(id uint64) *lock {
	l, _ := ls.byID.Get(id)
	return l
}

type lock struct {
	given  Lock
	until  int64   // zero if it ends with its tenure
	tenure *tenure // the lock of the item's group, if that has a deadline

	// The item is with a consumer under a tag, or else here.
	holder *Consumer
	tag    uint64
	item   *Item
}

// locked returns a copy of the lock's item.
func (l *lock) locked() Item {
	if l.holder == nil {
		return *l.item
	}
	return l.holder.held.get(l.tag)
}

// lockBytes estimates the memory of a lock.
const lockBytes = 192

func (q *Queue) lockMillis() int64 { return cmp.Or(q.options.work().LockMillis, DefaultLockMillis) }

// locksDeliveries reports whether the consumer's unsettled deliveries have locks.
func (c *Consumer) locksDeliveries() bool {
	return c.keepsLocks || c.queue.LocksAll()
}

// LocksAll reports whether the deliveries of every consumer have locks.
func (q *Queue) LocksAll() bool { return q.options.Work != nil && q.options.Work.LockMillis > 0 }

// lock locks an item that is counted as unacked; the caller says where the item is. The tenure may be nil.
func (q *Queue) lock(it *Item, t *tenure) *lock {
	ls, l := &q.working().locks, &lock{given: Lock{Secret: q.Sources.Secret()}}
	if t != nil && t.until != 0 {
		l.tenure, l.given.Until = t, t.until
	} else {
		l.until = q.Sources.Now() + q.lockMillis()
		l.given.Until = l.until
		ls.ends.add(l.until, it.ID)
	}
	ls.byID.Set(it.ID, l)
	if x := q.work.exclusive; x != nil {
		x.locked.add(it.Key, it.ID)
	}
	return l
}

// lockHeld locks an item that the consumer holds under a tag.
func (c *Consumer) lockHeld(it *Item, tag uint64) *Lock {
	l := c.queue.lock(it, c.tenure)
	l.holder, l.tag = c, tag
	return &l.given
}

// unlock ends the lock of an item, if it has one.
func (q *Queue) unlock(it *Item) {
	if q.work == nil {
		return
	}
	ls := &q.work.locks
	l, locked := ls.byID.Delete(it.ID)
	if !locked {
		return
	}
	if l.tenure == nil {
		ls.ends.remove(l.until, it.ID)
	} else {
		delete(l.tenure.taken, it.ID)
	}
	if x := q.work.exclusive; x != nil {
		x.locked.remove(it.Key, it.ID)
	}
}

// maxKeptLocks is the number of locks in a queue above which they end with their consumer. Otherwise one client could lock any backlog.
const maxKeptLocks = 100_000

// keepLocks moves the deliveries of a consumer that leaves into their locks. Those that its owner has not passed on are undone.
func (c *Consumer) keepLocks() {
	if pending := c.pending.all(); len(pending) > 0 {
		c.Rewind(pending[0].Tag)
	}
	if w := c.queue.work; w == nil || w.locks.byID.Len() > maxKeptLocks {
		return
	}
	c.held.each(0, math.MaxUint64, func(it *Item) {
		l := c.queue.work.locks.of(it.ID)
		l.holder, l.item = nil, new(*it)
	})
}

// eachLocked calls fn for the items that are locked and with no consumer.
func (q *Queue) eachLocked(fn func(*Item)) {
	if q.work == nil {
		return
	}
	q.work.locks.byID.Scan(func(_ uint64, l *lock) bool {
		if l.holder == nil {
			fn(l.item)
		}
		return true
	})
}

// lockOf returns the lock with a token; nil if it has ended, or is overdue.
func (q *Queue) lockOf(now int64, t Token) *lock {
	if q.work == nil {
		return nil
	}
	l := q.work.locks.of(t.ID)
	if l == nil || l.given.Secret != t.Secret || l.deadline() <= now {
		return nil
	}
	return l
}

func (l *lock) deadline() int64 {
	if l.tenure != nil {
		return l.tenure.until
	}
	return l.until
}

// IsLocked reports whether a token is valid.
func (q *Queue) IsLocked(now int64, t Token) bool { return q.lockOf(now, t) != nil }

// LockedUntil returns the deadline of a lock; zero if it is lost.
func (q *Queue) LockedUntil(now int64, t Token) int64 {
	if l := q.lockOf(now, t); l != nil {
		return l.deadline()
	}
	return 0
}

// Renew extends a lock, and returns its deadline; zero if it is lost. The item of a locked group has the deadline of the group.
func (q *Queue) Renew(now int64, t Token) (until int64) {
	l := q.lockOf(now, t)
	if l == nil {
		return 0
	}
	if ends := &q.work.locks.ends; l.tenure == nil {
		ends.remove(l.until, t.ID)
		l.until = now + q.lockMillis()
		ends.add(l.until, t.ID)
	}
	return l.deadline()
}

// SettleLock settles the delivery with a token, and returns false if its lock is lost. Annotate may be nil.
func (q *Queue) SettleLock(now int64, t Token, o Outcome, annotate AnnotateFunc) bool {
	l := q.lockOf(now, t)
	if l != nil {
		q.endLock(l, o, annotate)
	}
	return l != nil
}

func (q *Queue) endLock(l *lock, o Outcome, annotate AnnotateFunc) {
	if l.holder != nil {
		l.holder.SettleAnnotated(l.tag, l.tag, o, annotate)
		return
	}
	annotator := annotator{of: annotate}
	q.back(nil, l.item, o, annotator.after(o, &q.Annotations, l.item))
}

// WithdrawLocked is Consumer.Withdraw for the delivery with a token. It returns nothing if the lock is lost.
func (q *Queue) WithdrawLocked(now int64, t Token) []Item {
	l := q.lockOf(now, t)
	switch {
	case l == nil:
		return nil
	case l.holder != nil:
		return l.holder.Withdraw(l.tag, l.tag)
	}
	q.withdrawn(l.item)
	return []Item{*l.item}
}

// expireLocks fails some deliveries whose locks are overdue.
func (q *Queue) expireLocks(now int64) {
	ls := &q.work.locks
	for range maxEnded {
		id, due := ls.ends.due(now)
		if !due {
			return
		}
		q.endLock(ls.of(id), Fail, nil)
	}
}
