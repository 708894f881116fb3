package queue

// review updates the consumer's traits.
func (c *Consumer) review() {
	if t := c.currentTraits(); t != c.traits && !c.gone {
		c.queue.consumers.mark(c, t)
	}
}

func (c *Consumer) currentTraits() (t traits) {
	if c.takesItems() {
		t |= taking
	}
	if len(c.again) > 0 && c.open() {
		t |= repeating
	}
	switch {
	case c.cursor == nil && c.hasRoom():
		t |= awake
	case c.cursor == nil:
	case c.cursor.upTo != c.queue.next && c.hasRoom():
		t |= selecting | awake | looking
	default:
		t |= selecting
	}
	return t
}

// ask returns take if the consumer gets an item, and stop if its filter must wait. The item matters only to consumers that select.
func (c *Consumer) ask(it *Item) verdict {
	switch {
	case !c.wants():
		c.review()
		return leave
	case c.cursor == nil:
		return take
	}
	return c.takes(it)
}

// pick returns the consumer that gets an item. The consumers with the highest priority that want it take turns. There is none
// while the filter of one that comes before must wait.
func (q *Queue) pick(it *Item) *Consumer {
	if q.options.SingleActive {
		if c := q.sole(); c != nil && c.ask(it) == take {
			return c
		}
		return nil
	}
	all := &q.consumers
	if c := all.only(); c != nil && !c.selects() && c.wants() {
		q.turn = nil
		return c
	}
	for first := all.firstWith(awake); first != nil; {
		start := first
		if t := q.turn; t != nil && t.priority == first.priority && first.before(t) {
			start = t
		}
		c, v := q.askFrom(start, nil, it)
		lower := c
		if v == leave && start != first {
			c, v = q.askFrom(first, start, it)
		}
		switch v {
		case take:
			q.turn = c.next
			return c
		case stop:
			return nil
		}
		first = lower
	}
	return nil
}

// askFrom asks the consumers of one priority that are awake, from first to before end, which may be nil. It returns the first whose
// verdict is not leave, or else the next one that is awake.
func (q *Queue) askFrom(first, end *Consumer, it *Item) (*Consumer, verdict) {
	c := q.consumers.from(first, awake)
	for ; c != nil && c.priority == first.priority && (end == nil || c.before(end)); c = q.consumers.from(c.next, awake) {
		if v := c.ask(it); v != leave {
			return c, v
		}
	}
	return c, leave
}

// sole returns the one consumer that gets items of a queue with a single active one; nil when none does now. A consumer of
// a higher priority takes over when the one before it has settled its deliveries; that one gets nothing more until then.
func (q *Queue) sole() *Consumer {
	switch first := q.consumers.firstWith(taking); {
	case first == nil:
		q.only = nil
	case q.only == nil || !q.only.takesItems():
		q.only = first
	case first.priority > q.only.priority && q.only.held.live > 0:
		return nil
	case first.priority > q.only.priority:
		q.only = first
	}
	return q.only
}

// chosen is pick, and also takes room in the consumer's flow. Only deliveries need that room. [MQTT5-3.3.4-10],
// [MQTT5-4.9.0-2], [MQTT5-4.9.0-3]
func (q *Queue) chosen(it *Item, size uint32) *Consumer {
	for {
		c := q.pick(it)
		if c == nil || c.takeRoom(size) {
			return c
		}
		// It has no memory, or a consumer of another queue took the room: pick skips this one now.
	}
}

// takeRoom reports whether the consumer has memory for a delivery of a size, and takes room for it in the consumer's flow.
func (c *Consumer) takeRoom(size uint32) bool {
	if c.needsRoom(size) && c.starves(size) {
		return false
	}
	return c.noAck || c.flow.Take()
}
