package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// A transaction withdraws the deliveries that it settles from their consumer. When it is committed, they are
// settled; when it is not, Restore brings them back.

// Withdraw removes the deliveries of tags from to to that a consumer holds, and returns their items.
func (c *Consumer) Withdraw(from, to uint64) (items []Item) {
	c.held.each(from, to, func(it *Item) {
		c.queue.withdrawn(it)
		items = append(items, *it)
	})
	c.review()
	return items
}

// withdrawn accounts for a delivery that the owner has taken.
func (q *Queue) withdrawn(it *Item) {
	q.unacked--
	q.unlock(it)
	q.uncount(it)
	if q.groups != nil && it.Key != 0 {
		q.groups.settled(q, it.Key)
	}
}

// FinishWithdrawn records that a withdrawn item is settled, and that the log has that if the item is durable. A dead letter keeps
// its annotations until Trim.
func (q *Queue) FinishWithdrawn(it *Item, dead bool) {
	q.Totals.Settled++
	if q.forget(it); !dead {
		q.Annotations.Trim(it.ID)
		q.Effects.release(it)
	}
}

// Reclaim undoes a delivery that cannot be made, and returns its item, which then belongs to the owner. It is as if
// the consumer had never had it. It returns false if the item is still in the queue, since the consumer browses.
// Deliver of Effects.Take may call it, and so may the caller of Get.
func (c *Consumer) Reclaim(d *Delivery) (it Item, ok bool) {
	q := c.queue
	q.Totals.Delivered--
	q.more = true // the consumer may get another one
	if c.credit.counted {
		c.credit.given--
		c.credit.left++
		c.review()
	}
	if d.Tag != 0 {
		c.flow.giveBack()
		items := c.Withdraw(d.Tag, d.Tag)
		return items[0], true
	}
	gone := q.Effects.gone.all()
	i := slices.IndexFunc(gone, func(it Item) bool { return it.ID == d.ID })
	if i < 0 {
		return it, false
	}
	it = gone[i]
	q.Effects.removeGone(i)
	q.Totals.Settled--
	return it, true
}

// Discard purges an item if it is ready or aside, and reports whether it was.
func (q *Queue) Discard(id uint64) (found bool) {
	for _, it := range q.extractCounted(id, id) {
		q.leave(&it, fate.Purged)
		found = true
	}
	return found
}

// WithdrawReady is Consumer.Withdraw for an item that is ready or aside.
func (q *Queue) WithdrawReady(id uint64) []Item { return q.extract(id, id) }

// TakeNext removes up to n ready items, those with IDs beyond after, and returns them in the order of their IDs. It
// is for a queue without priorities.
func (q *Queue) TakeNext(after uint64, n int) (items []Item) {
	items = q.takeFrom(q.levels.of(&q.options, 0), after+1, func(_ *Item, taken int) verdict {
		if taken == n {
			return stop
		}
		return take
	})
	for i := range items {
		q.uncount(&items[i])
	}
	return items
}
