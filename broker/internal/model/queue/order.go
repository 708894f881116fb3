package queue

// A consumer gets the items of a level in order, except for those that count as redelivered. Deliveries that were undone would break
// that: another consumer may have got later items meanwhile. So an undone delivery goes to a consumer that has no later item, or else
// counts as redelivered.

// A Mark is the newest item of a priority that has reached a consumer.
type Mark struct {
	Priority uint8
	ID       uint64
}

// Marks have at most one mark for each priority.
type Marks []Mark

// Add records a delivery.
func (ms *Marks) Add(it *Item) {
	for i := range *ms {
		if m := &(*ms)[i]; m.Priority == it.Priority {
			m.ID = max(m.ID, it.ID)
			return
		}
	}
	*ms = append(*ms, Mark{it.Priority, it.ID})
}

// newest returns the highest ID of a level.
func (ms Marks) newest(o *Options, level int) (id uint64) {
	for _, m := range ms {
		if o.level(m.Priority) == level {
			id = max(id, m.ID)
		}
	}
	return id
}

// KeepOrder follows Rewind and Adopt, before Pump. It gives each item that some consumer is past to one that is not, as a rule the one
// that it was meant for. If none can take it, it counts as redelivered. See KeepOwnOrder for consumers that select.
func (q *Queue) KeepOrder(marksOf func(*Consumer) Marks) {
	if q.OnHold {
		return
	}
	for level := range q.levels {
		var takers []taker
		var bound uint64
		for c := range q.Consumers.all() {
			if !c.gone && !c.selects() { // one that takes by Get is past items too, though it is given none
				takers = append(takers, taker{c, c.newest(marksOf(c), level)})
				bound = max(bound, takers[len(takers)-1].newest)
			}
		}
		if bound <= q.MaybeDelivered {
			continue
		}
		overtaken := func(it *Item, _ int) verdict {
			switch {
			case it.ID >= bound:
				return stop
			case it.Returned:
				return leave
			}
			return take
		}
		for _, it := range q.takeFrom(&q.levels[level], q.MaybeDelivered, overtaken) {
			if t := closest(takers, it.ID); t != nil {
				t.newest = it.ID
				t.consumer.give(&it)
			} else {
				q.Effects.recordReturned(&it, &q.options)
				q.put(it)
			}
		}
	}
}

// newest returns the highest ID of a level that a consumer has, or gets with the next Effects.Take.
func (c *Consumer) newest(marks Marks, level int) uint64 {
	id := marks.newest(&c.queue.options, level)
	pending := c.pending.all()
	for i := range pending {
		if c.queue.options.level(pending[i].Priority) == level {
			id = max(id, pending[i].ID)
		}
	}
	return id
}

// KeepOwnOrder has a delivery count as redelivered if its consumer selects, and is past its item. KeepOrder would have to evaluate
// the filter for all items that the consumer has skipped. Groups keep their order by their owners.
func (c *Consumer) KeepOwnOrder(marks Marks, d *Delivery) {
	if c.selects() && !c.cursor.browse && (c.queue.groups == nil || d.Key == 0) && d.ID < marks.newest(&c.queue.options, c.queue.options.level(d.Priority)) {
		d.Returned = true
	}
}

// taker is a consumer with the newest item of a level that it has got.
type taker struct {
	consumer *Consumer
	newest   uint64
}

// closest returns the consumer with room whose newest item is the highest below an ID; nil for none.
func closest(takers []taker, id uint64) (best *taker) {
	for i := range takers {
		t := &takers[i]
		if t.newest < id && (best == nil || t.newest > best.newest) && t.consumer.isServed() {
			best = t
		}
	}
	return best
}
