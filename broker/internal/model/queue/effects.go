package queue

import "slices"

// TakeEffects calls deliver for each consumer with new deliveries, and returns the durable items that left for good and
// the dead ones, which the owner must still dead-letter; those are not among the former. All of it is valid until the next
// call of a method. The owner calls TakeEffects until DeliverMore returns false: in between, deliver may pause a consumer.
func (q *Queue) TakeEffects(deliver func(*Consumer, []Delivery)) (gone []Item, dead []Dead) {
	for _, c := range q.touched {
		if c.gone {
			continue
		}
		deliver(c, c.pending)
	}
	for i, c := range q.touched {
		c.clearPending()
		c.review()
		q.touched[i] = nil
	}
	q.touched = q.touched[:0]
	gone, dead = q.gone, q.dead
	q.gone, q.dead = q.gone[:0], q.dead[:0]
	return gone, dead
}

// Departed returns the items that the next TakeEffects returns as gone or dead.
func (q *Queue) Departed() []Item {
	items := slices.Clone(q.gone)
	for i := range q.dead {
		items = append(items, q.dead[i].Item)
	}
	return items
}

// Unwritten returns what TakeReturned and TakeReceived have for the log, without taking it.
func (q *Queue) Unwritten() (returned []Return, received []Item) { return q.returned, q.received }

// DeliverMore gives waiting items to consumers that took all that one TakeEffects passes on, and reports whether
// there are effects to take.
func (q *Queue) DeliverMore(now int64) bool {
	if !q.more {
		return false
	}
	q.more = false
	q.Pump(now)
	return len(q.touched) > 0
}

// Yield is the alternative to DeliverMore for an owner that has other work: it reports whether more may be delivered, and if so
// leaves the queue Examining.
func (q *Queue) Yield() bool {
	q.examining = q.examining || q.more
	return q.more
}

// TakeFreedBytes returns how many bytes of bodies the queue has dropped from memory since the last call: the log has them.
func (q *Queue) TakeFreedBytes() int64 {
	n := q.freed
	q.freed = 0
	return n
}

// TakeDroppedCount returns how many items were dropped since the last call because there was no room.
func (q *Queue) TakeDroppedCount() int64 {
	n := q.lost
	q.lost = 0
	return n
}
