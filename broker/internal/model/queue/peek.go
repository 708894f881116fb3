package queue

import (
	"cmp"
	"math"
	"slices"
)

// A State says where an item is. The values are on the wire.
type State uint8

// The states.
const (
	StateReady State = iota
	StateDelivered
	StateRetrying
	StateDeferred
	StateScheduled
	StatePending // a pending dead letter; only a set that names it has it
)

func (s State) String() string {
	return [...]string{"ready", "delivered", "retrying", "deferred", "scheduled", "pending"}[s]
}

// States is a set of states. The empty set stands for all.
type States uint8

// StatesOf returns a set.
func StatesOf(all ...State) (set States) {
	for _, s := range all {
		set |= 1 << s
	}
	return set
}

func (set States) has(s State) bool { return set == 0 || set&(1<<s) != 0 }

// EveryState is the set that also has StatePending.
const EveryState States = 1<<(StatePending+1) - 1

// A View selects the items of Peek.
type View struct {
	From   uint64 // the lowest ID
	Count  int    // at most so many
	States States
	Group  uint64 // the key of an exclusive group; zero for all items
}

// Peeked is an item as Peek shows it.
type Peeked struct {
	Delivery
	State State
	Due   int64 // when a retrying or scheduled item becomes ready
}

// maxPeekWork is how many items of each ordered source one Peek examines.
const maxPeekWork = 1 << 14

// An examiner takes the items of one source in the order of their IDs, and returns false when it has enough.
type examiner func(it *Item, s State, due int64) bool

// Peek returns items in the order of their IDs, wherever they are, and changes nothing. Next is the ID from which another call may find
// more; zero if there are none.
func (q *Queue) Peek(now int64, v View) (found []Peeked, next uint64) {
	end := uint64(math.MaxUint64) // some source was not examined from this ID on
	add := func(it *Item, s State, due int64) bool {
		if it.ID < v.From || it.ID >= end || !v.States.has(s) || v.Group != 0 && it.Key != v.Group || s == StateReady && it.expired(now) {
			return false
		}
		p := Peeked{State: s, Due: due}
		p.set(q, it, 0)
		found = append(found, p)
		return true
	}
	source := func() examiner {
		added, examined := 0, 0
		return func(it *Item, s State, due int64) bool {
			if examined++; added >= v.Count || examined > maxPeekWork {
				end = min(end, it.ID)
				return false
			}
			if add(it, s, due) {
				added++
			}
			return true
		}
	}
	trim := func() {
		slices.SortFunc(found, func(a, b Peeked) int { return cmp.Compare(a.ID, b.ID) })
		if len(found) > v.Count {
			end = min(end, found[v.Count].ID)
		}
		found = slices.DeleteFunc(found, func(p Peeked) bool { return p.ID >= end })
	}
	q.peekLevels(v, source)
	q.peekAside(v, source)
	if v.States.has(StateDelivered) {
		q.peekLocked(v, source())
		q.eachUnlocked(func(it *Item) { // they have no index, since every delivery of a plain queue would pay for it
			if add(it, StateDelivered, 0) && len(found) > 2*v.Count {
				trim()
			}
		})
	}
	if trim(); end == math.MaxUint64 {
		return found, 0
	}
	return found, end
}

// AddPending adds to a result of Peek the pending dead letters of that queue which the view selects. They are in a queue of their own.
func AddPending(found []Peeked, next uint64, pending *Queue, v View) (_ []Peeked, _ uint64) {
	if pending == nil || v.States&StatesOf(StatePending) == 0 || v.Group != 0 {
		return found, next
	}
	const beforeAnyExpiry = 0
	letters, more := pending.Peek(beforeAnyExpiry, View{From: v.From, Count: v.Count})
	for i := range letters {
		letters[i].State = StatePending
	}
	found = append(found, letters...)
	slices.SortFunc(found, func(a, b Peeked) int { return cmp.Compare(a.ID, b.ID) })
	end := min(cmp.Or(next, math.MaxUint64), cmp.Or(more, math.MaxUint64))
	if len(found) > v.Count {
		end = min(end, found[v.Count].ID)
	}
	if end == math.MaxUint64 {
		return found, 0
	}
	return slices.DeleteFunc(found, func(p Peeked) bool { return p.ID >= end }), end
}

func (e *asideItem) state() (_ State, due int64) {
	switch {
	case e.Has(Scheduled):
		return StateScheduled, e.Expiry
	case e.Has(Deferred):
		return StateDeferred, 0
	case e.due != 0:
		return StateRetrying, e.due
	}
	return StateReady, 0
}

func (q *Queue) peekLevels(v View, source func() examiner) {
	for i := 0; i < len(q.levels) && v.States.has(StateReady); i++ {
		examine := source()
		q.levels[i].sift(v.From, func(it *Item) verdict {
			if examine(it, StateReady, 0) {
				return leave
			}
			return stop
		})
	}
}

func (q *Queue) peekAside(v View, source func() examiner) {
	if q.work == nil {
		return
	}
	items, x := q.work.aside.items, q.work.exclusive
	var it Item // shared by all calls, which avoids an allocation for each
	show := func(examine examiner, e asideItem) bool {
		s, due := e.state()
		it = e.Item
		return examine(&it, s, due)
	}
	if x == nil || v.Group == 0 {
		examine := source()
		items.Ascend(v.From, func(_ uint64, e asideItem) bool { return show(examine, e) })
		return
	}
	for _, members := range [...]*pairs{&x.ready, &x.others} {
		examine := source()
		members.ascend(v.Group, v.From, func(id uint64) bool { e, _ := items.Get(id); return show(examine, e) })
	}
}

func (q *Queue) peekLocked(v View, examine examiner) {
	if q.work == nil {
		return
	}
	var it Item
	show := func(_ uint64, l *lock) bool {
		it = l.locked()
		return examine(&it, StateDelivered, 0)
	}
	if ls, x := &q.work.locks, q.work.exclusive; x == nil || v.Group == 0 {
		ls.byID.Ascend(v.From, show)
	} else {
		x.locked.ascend(v.Group, v.From, func(id uint64) bool { return show(id, ls.of(id)) })
	}
}

// eachUnlocked calls fn for the items that consumers hold without a lock.
func (q *Queue) eachUnlocked(fn func(*Item)) {
	if q.work != nil && q.work.locks.byID.Len() == q.Unacked() {
		return
	}
	for c := range q.Consumers.all() {
		if c.keepsLocks {
			continue
		}
		c.held.items(func(it *Item) {
			if q.work == nil || q.work.locks.of(it.ID) == nil {
				fn(it)
			}
		})
	}
}

// eachDelivered calls fn for the items that are with consumers or locked.
func (q *Queue) eachDelivered(fn func(*Item)) {
	for c := range q.Consumers.all() {
		c.held.items(fn)
	}
	q.eachLocked(fn)
}
