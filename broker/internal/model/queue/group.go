package queue

import (
	"maps"
	"slices"
)

// Items with a Key belong to groups if the queue has groups: all items of a group go to one consumer, in order, as
// long as it takes messages and the group is not closed. Other items overtake those that wait for that consumer.
//
// A group is identified by its bucket, the Key modulo their number, which limits the queue's state; groups that
// share a bucket share a consumer. A group goes to another consumer only when its consumer has settled all its
// deliveries, so that two never have messages of one group at a time: order holds across the change.

// groups are the buckets that belong to consumers. They are nil for a queue without groups.
type groups struct {
	arriving Item // scratch of selection.taker

	buckets uint64
	owned   map[uint64]*ownership // by bucket
}

// ownership is the state of one bucket that belongs to a consumer.
type ownership struct {
	consumer *Consumer
	held     int    // deliveries that are not settled
	ends     bool   // it gets nothing more, and the ownership is over when nothing is held
	first    uint64 // no consumer skipped an item of the bucket before this one; zero: none was skipped
}

func (g *groups) bucket(key uint64) uint64 { return key % g.buckets }

func (g *groups) of(key uint64) *ownership { return g.owned[g.bucket(key)] }

// mayHave reports whether no other consumer has the group of an item.
func (g *groups) mayHave(c *Consumer, it *Item) bool {
	if g == nil || it.Key == 0 || c.priority >= SolePriority {
		return true
	}
	o := g.of(it.Key)
	if o == nil || o.consumer == c && !o.ends {
		return true
	}
	o.pass(it.ID)
	return false
}

// pass records that a consumer skipped an item.
func (o *ownership) pass(id uint64) {
	if o.first == 0 || id < o.first {
		o.first = id
	}
}

// join decides which consumer gets the group of an item if none has it: of those of the highest priority that take
// messages, one with the fewest groups. It returns false if that is not c.
func (g *groups) join(c *Consumer, it *Item) bool {
	if g == nil || it.Key == 0 || g.of(it.Key) != nil || c.priority >= SolePriority {
		return true
	}
	q, best := c.queue, c
	for o := range q.Consumers.with(selecting) {
		// A consumer that selects may have examined the item already, and does not examine it again.
		if o != c && o.cursor.filter == nil && !o.cursor.browse && o.wants() && !q.refusals.refused(o, it.ID) && (o.priority > best.priority || o.priority == best.priority && o.groups < best.groups) {
			best = o
		}
	}
	if best == c {
		return true
	}
	g.take(best, it.Key).pass(it.ID)
	q.selection.lookAgain(q, it.ID)
	return false
}

// take gives a consumer a free bucket.
func (g *groups) take(c *Consumer, key uint64) *ownership {
	o := &ownership{consumer: c}
	g.owned[g.bucket(key)] = o
	c.groups++
	return o
}

// given records a delivery.
func (g *groups) given(q *Queue, c *Consumer, it *Item) {
	o := g.of(it.Key)
	if o == nil {
		o = g.take(c, it.Key)
	}
	// With priorities, an earlier item of another one may wait.
	if o.first != 0 && o.first <= it.ID && q.options.MaxPriority == 0 {
		o.first = it.ID + 1
	}
	if !c.noAck {
		o.held++
	}
	if it.Has(Closes) {
		g.end(q, g.bucket(it.Key), o)
	}
}

// onGet records a delivery by Get: the group is free again with its settlement.
func (g *groups) onGet(q *Queue, c *Consumer, it *Item) {
	g.given(q, c, it)
	if o := g.of(it.Key); o != nil && o.consumer == c {
		g.end(q, g.bucket(it.Key), o)
	}
}

// settled records that a delivery ended.
func (g *groups) settled(q *Queue, key uint64) {
	o := g.of(key)
	if o == nil {
		return // it was delivered before there were groups
	}
	if o.held > 0 {
		o.held--
	}
	if o.ends {
		g.end(q, g.bucket(key), o)
	}
}

// end takes a bucket from its consumer, at once or when its deliveries are settled.
func (g *groups) end(q *Queue, bucket uint64, o *ownership) {
	o.ends = true
	if o.held > 0 {
		return
	}
	delete(g.owned, bucket)
	o.consumer.groups--
	if o.first != 0 {
		q.selection.lookAgain(q, o.first)
	}
}

// ungroup takes all groups from a consumer that takes no more messages.
func (g *groups) ungroup(c *Consumer) {
	if g == nil || c.groups == 0 {
		return
	}
	for bucket, o := range g.owned {
		if o.consumer == c {
			g.end(c.queue, bucket, o)
		}
	}
}

// rebalance takes groups from consumers that have more than their share when another has joined.
func (g *groups) rebalance(q *Queue) {
	if g == nil || q.options.StickyGroups || q.Consumers.active < 2 {
		return
	}
	share := (len(g.owned) + q.Consumers.Active() - 1) / q.Consumers.Active()
	has := make(map[*Consumer]int)
	for _, bucket := range slices.Sorted(maps.Keys(g.owned)) {
		o := g.owned[bucket]
		if o.ends {
			continue
		}
		if has[o.consumer]++; has[o.consumer] > share {
			g.end(q, bucket, o)
		}
	}
}

// regroup handles a change of the number of buckets: consumers keep only those of which they hold messages, and these end.
func (q *Queue) regroup() {
	for c := range q.Consumers.all() {
		c.groups = 0
	}
	if q.groups = nil; q.options.GroupBuckets > 0 {
		q.groups = &groups{buckets: uint64(q.options.GroupBuckets), owned: make(map[uint64]*ownership)}
	}
	for c := range q.Consumers.all() {
		q.selection.adapt(c)
		if q.groups == nil {
			continue
		}
		c.held.items(func(it *Item) {
			if it.Key == 0 {
				return
			}
			o := q.groups.of(it.Key)
			if o == nil {
				o = q.groups.take(c, it.Key)
			}
			o.held++
			o.ends = true
		})
	}
	q.selection.lookAgain(q, 0)
}

// adapt makes a consumer select if there are groups or items that it refused, and otherwise take the first item,
// unless it has a filter.
func (s *selection) adapt(c *Consumer) {
	switch {
	case c.cursor == nil && (c.queue.groups != nil && !c.passive || c.refuses):
		s.beginLooking(c, ConsumerOptions{})
	case c.cursor != nil && c.cursor.filter == nil && !c.cursor.browse && c.queue.groups == nil && !c.refuses:
		s.lookAway(c)
	}
}

// giveUp frees the group of an item that a consumer refused for another consumer.
func (g *groups) giveUp(c *Consumer, it *Item) {
	if g == nil || it.Key == 0 {
		return
	}
	if o := g.of(it.Key); o != nil && o.consumer == c {
		o.ends = true // with the settlement of the item, or a later one
	}
}

// firstFree removes and returns the first item whose group is free or belongs to the consumer.
func (g *groups) firstFree(now int64, c *Consumer, maxBytes uint32) (it Item, ok bool) {
	found := false
	for i := len(c.queue.levels) - 1; i >= 0 && !found; i-- {
		c.queue.levels[i].sift(0, func(at *Item) verdict {
			switch {
			case found:
				return stop
			case at.expired(now) || !g.mayHave(c, at):
				return leave
			}
			it, found, ok = *at, true, !at.exceeds(maxBytes)
			if !ok {
				return stop
			}
			return take
		})
	}
	if ok {
		c.queue.left(&it)
	}
	return it, ok
}
