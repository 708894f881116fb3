package queue

import (
	"cmp"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// An item is aside while no consumer may simply take it as the next one. The log has the reason, so that all replicas agree:
//
//	scheduled   it has the flag Scheduled, and its Expiry is the time at which its owner publishes it anew
//	deferred    it has the flag Deferred, and leaves only by its ID
//	retrying    it has come back, and becomes ready at a time
//
// The ready items of a queue with exclusive groups are kept here too, since they leave group by group and not from a head. They are in
// a B-tree and not in packed pages, of which every removal would rewrite one.

// aside has the items that are in no level and with no consumer.
type aside struct {
	items     ordered.Map[uint64, asideItem]
	bytes     int64 // of their bodies
	schedule  timeline
	retries   timeline
	deferred  int
	unordered bool // positions in the log may not rise with the IDs; see span
}

func newAside() aside { return aside{items: ordered.NewMap[uint64, asideItem]()} }

type asideItem struct {
	Item
	due int64 // of a retrying item; zero for others
}

// asideBytes estimates the memory of an item that is aside, with its indexes and without its message.
const asideBytes = 224

// isReady reports whether the item only waits for the consumer of its group.
func (e *asideItem) isReady() bool { return e.due == 0 && !e.Has(Scheduled|Deferred) }

// An Aside is a change of an item for the log: it retries at Due, is deferred with Forever, or is ready again with zero.
type Aside struct {
	ID  uint64
	Due int64
}

// Forever is the Due of a deferred item.
const Forever = math.MaxInt64

// AsideCounts count the items that are aside and not ready.
type AsideCounts struct{ Scheduled, Deferred, Retrying int }

// Total returns their sum.
func (c AsideCounts) Total() int { return c.Scheduled + c.Deferred + c.Retrying }

// Aside returns the counts of the items that are aside.
func (q *Queue) Aside() AsideCounts {
	if q.work == nil {
		return AsideCounts{}
	}
	a := &q.work.aside
	return AsideCounts{Scheduled: a.schedule.len(), Deferred: a.deferred, Retrying: a.retries.len()}
}

// asideSize returns how many items are aside, ready ones included, and the size of their bodies.
func (q *Queue) asideSize() (n int, bytes int64) {
	if q.work == nil {
		return 0, 0
	}
	return q.work.aside.items.Len(), q.work.aside.bytes
}

// putAside adds an item; due is zero unless it retries. Only the first items keep bodies that the log has.
func (q *Queue) putAside(it Item, due int64) {
	w := q.working()
	a := &w.aside
	if it.own(); it.Durable && it.Message != nil && a.items.Len() >= maxUnpacked {
		q.Effects.freed += int64(it.Size)
		it.Message = nil
	}
	e := asideItem{it, due}
	a.unordered = a.items.Len() > 0 && (a.unordered || a.breaksOrder(&it))
	a.items.Set(it.ID, e)
	a.bytes += int64(it.BodySize())
	switch {
	case it.Has(Scheduled):
		a.schedule.add(it.Expiry, it.ID)
	case it.Has(Deferred):
		a.deferred++
	case due != 0:
		a.retries.add(due, it.ID)
	}
	if w.exclusive != nil {
		w.addMember(&e)
	}
}

// breaksOrder reports whether the position of a new item does not lie between its neighbours' positions.
func (a *aside) breaksOrder(it *Item) bool {
	before, hasBefore := a.items.Floor(it.ID)
	after, hasAfter := a.items.Ceiling(it.ID)
	return hasBefore && before.Ref.Index > it.Ref.Index || hasAfter && after.Ref.Index < it.Ref.Index
}

// takeAside removes and returns an item that is aside.
func (w *work) takeAside(id uint64) Item {
	a := &w.aside
	e, _ := a.items.Delete(id)
	a.bytes -= int64(e.BodySize())
	switch {
	case e.Has(Scheduled):
		a.schedule.remove(e.Expiry, id)
	case e.Has(Deferred):
		a.deferred--
	case e.due != 0:
		a.retries.remove(e.due, id)
	}
	if w.exclusive != nil {
		w.removeMember(&e)
	}
	return e.Item
}

// find returns the IDs from first to last of at most limit items that meet a condition, which may be nil.
func (a *aside) find(first, last uint64, limit int, meets func(*asideItem) bool) (ids []uint64) {
	var at asideItem // shared by all calls, which avoids an allocation for each
	a.items.Ascend(first, func(id uint64, e asideItem) bool {
		if id > last || len(ids) == limit {
			return false
		}
		if at = e; meets == nil || meets(&at) {
			ids = append(ids, id)
		}
		return true
	})
	return ids
}

// eachAside calls fn for the items of a tree, which may be nil.
func eachAside(items ordered.Map[uint64, asideItem], fn func(*Item)) {
	if items == nil {
		return
	}
	var it Item // shared by all calls, which avoids an allocation for each
	items.Scan(func(_ uint64, e asideItem) bool {
		it = e.Item
		fn(&it)
		return true
	})
}

// eachIn calls fn for the items that may lie in entries from first to last.
func (a *aside) eachIn(first, last uint64, fn func(*Item)) {
	if a.unordered {
		eachAside(a.items, fn)
		return
	}
	low := 0
	for high := a.items.Len(); low < high; {
		mid := (low + high) / 2
		if _, e, _ := a.items.GetAt(mid); e.Ref.Index < first {
			low = mid + 1
		} else {
			high = mid
		}
	}
	from, _, ok := a.items.GetAt(low)
	if !ok {
		return
	}
	var it Item
	a.items.Ascend(from, func(_ uint64, e asideItem) bool {
		it = e.Item
		fn(&it)
		return it.Ref.Index <= last
	})
}

// retryTime returns when an item that has come back with an outcome is ready again; zero is at once. Annotations are its new ones.
func (q *Queue) retryTime(it *Item, o Outcome, annotations []byte) int64 {
	w := q.options.work()
	if it.Has(Deferred) || !(w.RetriesFailed && o != Release || w.RetriesReturned && o != Fail) {
		return 0
	}
	now := q.Sources.Now()
	if annotations != nil && w.RetryAt != nil {
		if at := w.RetryAt(annotations); at > now {
			return min(at, Forever-1)
		}
	}
	limit := cmp.Or(w.RetryMax, math.MaxInt64/2)
	if times := int64(max(it.Count, 1)); w.RetryMin <= limit/times {
		return now + w.RetryMin*times
	}
	return now + limit
}

// maxEnded is how many retries, and how many locks, end in one step.
const maxEnded = 4096

// endRetries makes the retrying items ready whose time has come.
func (q *Queue) endRetries(now int64) {
	for range maxEnded {
		id, due := q.work.aside.retries.due(now)
		if !due {
			return
		}
		q.endRetry(id)
	}
}

func (q *Queue) endRetry(id uint64) {
	it := q.work.takeAside(id)
	q.Effects.addAside(&it, 0)
	q.put(it)
}

// RestoreAside repeats a change from the log.
func (q *Queue) RestoreAside(change Aside) {
	for _, it := range q.extractCounted(change.ID, change.ID) {
		switch change.Due {
		case Forever:
			it.SetFlag(Deferred, true)
			q.put(it)
		case 0:
			q.put(it)
		default:
			q.putAside(it, change.Due)
		}
	}
}

// RestoreRetries is RestoreAside for the result of Retries, in one pass over the items.
func (q *Queue) RestoreRetries(all []Aside) {
	if len(all) == 0 {
		return
	}
	if q.HasExclusiveGroups() {
		for _, r := range all {
			q.RestoreAside(r)
		}
		return
	}
	search := func(id uint64) (int, bool) {
		return slices.BinarySearchFunc(all, id, func(r Aside, id uint64) int { return cmp.Compare(r.ID, id) })
	}
	retries := func(it *Item, _ int) verdict {
		switch i, found := search(it.ID); {
		case found:
			return take
		case i == len(all):
			return stop
		}
		return leave
	}
	for level := range q.levels {
		for _, it := range q.takeFrom(&q.levels[level], all[0].ID, retries) {
			i, _ := search(it.ID)
			q.putAside(it, all[i].Due)
		}
	}
}

// NextScheduled returns the time of the next scheduled item; zero if there is none.
func (q *Queue) NextScheduled() int64 {
	if q.work == nil || q.OnHold {
		return 0
	}
	return q.work.aside.schedule.next()
}

// WithdrawDue removes and returns scheduled items whose time has come, in the order of their times: at most n, and none after the first
// that brings their size to bytes. The owner publishes them anew, and then calls FinishWithdrawn, or else Restore.
func (q *Queue) WithdrawDue(now int64, n int, bytes int64) (items []Item) {
	for q.NextScheduled() != 0 && len(items) < n && bytes > 0 {
		id, due := q.work.aside.schedule.due(now)
		if !due {
			break
		}
		it := q.work.takeAside(id)
		bytes -= int64(it.Size)
		q.uncount(&it)
		items = append(items, it)
	}
	return items
}

// Cancel settles an item if it is scheduled, and reports whether it was.
func (q *Queue) Cancel(id uint64) bool {
	it, ok := q.asideWith(id, Scheduled)
	if ok {
		q.work.takeAside(id)
		q.leave(&it, fate.Purged)
	}
	return ok
}

// asideWith returns an item that is aside with a flag.
func (q *Queue) asideWith(id uint64, f Flags) (Item, bool) {
	if q.work == nil {
		return Item{}, false
	}
	e, ok := q.work.aside.items.Get(id)
	return e.Item, ok && e.Has(f)
}

// FindDeferred returns the delivery that TakeDeferred would make, without a lock. With exclusive groups, the item must belong to the group
// that is locked with a token, unless that is zero.
func (q *Queue) FindDeferred(id, group uint64) (d Delivery, ok bool) {
	it, ok := q.asideWith(id, Deferred)
	if t := q.tenureOf(group); !ok || group != 0 && (t == nil || t.key != it.Key) {
		return d, false
	}
	d.set(q, &it, 0)
	return d, true
}

// TakeDeferred takes an item that FindDeferred has found. With locked it returns the item's lock; otherwise the item is settled.
// It returns false if the item has expired, which it does only now.
func (q *Queue) TakeDeferred(now int64, id, group uint64, locked bool) (_ *Lock, ok bool) {
	it := q.work.takeAside(id)
	if it.expired(now) {
		q.die(it, Expired)
		return nil, false
	}
	if q.Totals.Delivered++; !locked {
		q.Effects.accepted++
		q.leave(&it, fate.Acknowledged)
		return nil, true
	}
	q.unacked++
	l := q.lock(&it, q.tenureOf(group))
	if l.item = new(it); l.tenure != nil {
		l.tenure.taken[id] = struct{}{}
	}
	return &l.given, true
}

// isParked reports whether an item is aside and not ready.
func (q *Queue) isParked(id uint64) bool {
	if q.work == nil {
		return false
	}
	e, ok := q.work.aside.items.Get(id)
	return ok && !e.isReady()
}

// retryOf returns when an item retries; zero if it does not.
func (q *Queue) retryOf(id uint64) int64 {
	if q.work == nil {
		return 0
	}
	e, _ := q.work.aside.items.Get(id)
	return e.due
}
