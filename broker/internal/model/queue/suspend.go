package queue

import (
	"cmp"
	"slices"
)

// A consumer can be suspended: it gets nothing, and keeps its unsettled deliveries under their tags, until it comes
// back or leaves. When it is back, they can be delivered to it again.

// Suspend takes a consumer out of the queue's round.
func (c *Consumer) Suspend() {
	if c.gone || c.suspended {
		return
	}
	c.Stop()
	c.suspended, c.onlyAgain = true, false
	c.queue.Consumers.suspended++
	c.repeatNone()
}

// Reattach resumes a suspended consumer, paused and without credit, like a new one.
func (c *Consumer) Reattach() {
	if c.gone || !c.suspended {
		return
	}
	c.wake()
	c.passive, c.paused, c.starved = false, true, false
	c.credit = credit{counted: c.credit.counted}
	c.queue.Consumers.active++
	c.queue.selection.adapt(c)
	c.review()
}

// wake ends the suspension of a consumer.
func (c *Consumer) wake() {
	if c.suspended {
		c.suspended = false
		c.queue.Consumers.suspended--
	}
}

// Suspended reports whether the consumer is suspended.
func (c *Consumer) Suspended() bool { return c.suspended }

// Suspended returns how many consumers are suspended.
func (cs *Consumers) Suspended() int { return int(cs.suspended) }

// Redeliver repeats deliveries that a consumer holds, in the order of the given tags, before anything new: with the
// next Pump, as far as its credit goes. With only, it gets nothing else until it was suspended and is back.
func (c *Consumer) Redeliver(tags []uint64, only bool) {
	if c.gone || c.suspended {
		return
	}
	if only {
		c.Stop()
		c.onlyAgain = true
	}
	c.again = append(c.again, tags...)
	c.review()
}

// CountLost requeues deliveries that a consumer lost in a failure, if the queue has a delivery limit. Otherwise it keeps them.
func (c *Consumer) CountLost(tags []uint64) {
	if !c.queue.options.HasDeliveryLimit {
		return
	}
	for _, tag := range tags {
		c.Settle(tag, tag, Requeue)
	}
}

// repeatNone cancels deliveries that were to be repeated.
func (c *Consumer) repeatNone() {
	c.again = nil
	c.review()
}

// repeat repeats deliveries.
func (cs *Consumers) repeat() {
	for c := range cs.with(repeating) {
		for len(c.again) > 0 && c.open() {
			tag := c.again[0]
			c.held.visit(tag, tag, func(it *Item) {
				if !c.starves(it.Size) {
					c.offer(it, tag)
				}
			})
			if c.starved {
				break
			}
			c.again = c.again[1:]
			if len(c.again) == 0 {
				c.again = nil
			}
		}
		c.review()
	}
}

// open reports whether the consumer accepts repeated deliveries.
func (c *Consumer) open() bool {
	return (!c.passive || c.onlyAgain) && !c.paused && !c.starved && !c.gone && c.offered < maxOffered && (!c.credit.counted || c.credit.left > 0)
}

// Holding is a delivery that a consumer has not settled.
type Holding struct{ Tag, ID uint64 }

// Holdings returns the deliveries that a consumer holds, in the order of their tags.
func (c *Consumer) Holdings() []Holding {
	list := make([]Holding, 0, c.held.live)
	for t, it := range c.held.old {
		list = append(list, Holding{Tag: t, ID: it.ID})
	}
	slices.SortFunc(list, func(a, b Holding) int { return cmp.Compare(a.Tag, b.Tag) })
	for t := c.held.first; t < c.held.next; t++ {
		if s := c.held.slot(t); s.live {
			list = append(list, Holding{Tag: t, ID: s.item.ID})
		}
	}
	return list
}

// Claim makes a consumer hold ready items, by their IDs, without a delivery: it had them before a restart.
func (c *Consumer) Claim(ids []uint64) {
	q := c.queue
	for _, id := range ids {
		if q.isParked(id) {
			continue
		}
		for _, it := range q.extractCounted(id, id) {
			if !it.Durable || !c.mayHold(&it) {
				q.put(it)
				continue
			}
			q.Effects.recordReturned(&it, &q.options)
			q.unacked++
			if tag := c.hold(&it); c.locksDeliveries() {
				c.lockHeld(&it, tag)
			}
		}
	}
	c.review()
}
