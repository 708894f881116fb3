package queue

import (
	"cmp"
	"math"
	"slices"
)

// A Transient is an item that only memory has, with what its queue knows about it.
type Transient struct {
	Item
	Due         int64 // as in an Aside
	Annotations []byte
}

// TakeTransient removes the items that only memory has, and returns them in the order of their IDs. Those with consumers stay, and it
// returns copies of them.
func (q *Queue) TakeTransient() (all []Transient) {
	if q.held == 0 {
		return nil
	}
	add := func(it Item, due int64) {
		if it.Has(Deferred) {
			due = Forever
		}
		all = append(all, Transient{Item: it, Due: due, Annotations: q.Annotations.Of(it.ID)})
	}
	takeTransient := func(it *Item, _ int) verdict {
		if it.Durable {
			return leave
		}
		return take
	}
	for i := range q.levels {
		for _, it := range q.takeFrom(&q.levels[i], 0, takeTransient) {
			add(it, 0)
		}
	}
	if q.work != nil {
		for _, id := range q.work.aside.find(0, math.MaxUint64, math.MaxInt, func(e *asideItem) bool { return !e.Durable }) {
			due := q.retryOf(id)
			add(q.work.takeAside(id), due)
		}
	}
	for i := range all {
		q.forget(&all[i].Item)
		q.held -= all[i].held()
	}
	q.eachDelivered(func(it *Item) {
		if !it.Durable {
			add(*it, 0)
			all[len(all)-1].Returned = true
		}
	})
	slices.SortFunc(all, func(a, b Transient) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Span returns the lowest ID of the ready and delivered items, and the ID of the next item. They are equal if there are no such items.
func (q *Queue) Span() (oldest, next uint64) {
	oldest = q.next
	for i := range q.levels {
		if q.levels[i].len() > 0 {
			oldest = min(oldest, q.levels[i].front().ID)
		}
	}
	q.eachDelivered(func(it *Item) { oldest = min(oldest, it.ID) })
	return oldest, q.next
}
