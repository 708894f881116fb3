package queue

import (
	"cmp"
	"math"
	"slices"
)

// A Transient is an item that no log has, with what its queue knows about it.
type Transient struct {
	Item
	Due         int64 // as in an Aside
	Annotations []byte
	Stays       bool // it is a copy of an item that a consumer holds
}

// maxTaken is how many items a TransientTaker removes at a time. Removed items take much more memory than packed ones.
const maxTaken = 16 << 10

// A TransientTaker removes the items that no log has from a queue that is on hold.
type TransientTaker struct {
	queue *Queue
	level int
	from  uint64 // the lowest ID in the level that was not examined
	done  bool
}

// TakeTransient returns a taker for the queue.
func (q *Queue) TakeTransient() *TransientTaker { return &TransientTaker{queue: q} }

// Next removes some items and returns them in the order of their IDs; none at the end. The items with consumers stay, and Next
// returns copies of them.
func (t *TransientTaker) Next() []Transient {
	q := t.queue
	for ; t.level < len(q.levels); t.level, t.from = t.level+1, 0 {
		items := q.takeFrom(&q.levels[t.level], t.from, chooseTransient)
		if len(items) == 0 {
			continue
		}
		t.from = items[len(items)-1].ID + 1
		taken := make([]Transient, len(items))
		for i, it := range items {
			taken[i] = t.take(it, 0)
		}
		return taken
	}
	if t.done {
		return nil
	}
	t.done = true
	return t.rest()
}

func chooseTransient(it *Item, taken int) verdict {
	switch {
	case taken == maxTaken:
		return stop
	case it.Durable:
		return leave
	}
	return take
}

// rest returns the items that are aside or delivered.
func (t *TransientTaker) rest() (all []Transient) {
	q := t.queue
	if q.work != nil {
		for _, id := range q.work.aside.find(0, math.MaxUint64, math.MaxInt, func(e *asideItem) bool { return !e.Durable }) {
			due := q.retryOf(id)
			all = append(all, t.take(q.work.takeAside(id), due))
		}
	}
	q.eachDelivered(func(it *Item) {
		if !it.Durable {
			delivered := t.describe(*it, 0)
			delivered.Returned, delivered.Stays = true, true
			all = append(all, delivered)
		}
	})
	slices.SortFunc(all, func(a, b Transient) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// take describes an item that has left its place, and ends the queue's count of the item.
func (t *TransientTaker) take(it Item, due int64) Transient {
	taken := t.describe(it, due)
	t.queue.forget(&it)
	t.queue.uncount(&it)
	return taken
}

func (t *TransientTaker) describe(it Item, due int64) Transient {
	if it.Has(Deferred) {
		due = Forever
	}
	return Transient{Item: it, Due: due, Annotations: t.queue.Annotations.Of(it.ID)}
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
