package queue

import "math"

// Consumers are the consumers of a queue, and the choice among them.
type Consumers struct {
	consumerTree
	turn      *Consumer // the next consumer in the round; nil for the first
	single    *Consumer // see sole; nil without a single active consumer
	active    int32     // consumers that get messages without Get
	suspended int32
}

// review updates the consumer's traits.
func (c *Consumer) review() {
	if t := c.currentTraits(); t != c.traits && !c.gone {
		c.queue.Consumers.mark(c, t)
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
	case c.queue.HasExclusiveGroups():
		t |= c.groupTraits()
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
func (cs *Consumers) pick(it *Item, singleActive bool) *Consumer {
	if singleActive {
		if c := cs.sole(); c != nil && c.ask(it) == take {
			return c
		}
		return nil
	}
	if c := cs.only(); c != nil && !c.selects() && c.wants() {
		cs.turn = nil
		return c
	}
	for first := cs.firstWith(awake); first != nil; {
		start := first
		if t := cs.turn; t != nil && t.priority == first.priority && first.before(t) {
			start = t
		}
		c, v := cs.askFrom(start, nil, it)
		lower := c
		if v == leave && start != first {
			c, v = cs.askFrom(first, start, it)
		}
		switch v {
		case take:
			cs.turn = c.next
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
func (cs *Consumers) askFrom(first, end *Consumer, it *Item) (*Consumer, verdict) {
	c := cs.from(first, awake)
	for ; c != nil && c.priority == first.priority && (end == nil || c.before(end)); c = cs.from(c.next, awake) {
		if v := c.ask(it); v != leave {
			return c, v
		}
	}
	return c, leave
}

// SolePriority is the lowest priority of a consumer that is exclusive in the sense of ActiveMQ: while it takes items, its queue has a
// single active consumer, and groups have no effect. An older leader in a cluster only serves such a consumer first.
const SolePriority = math.MaxInt - math.MaxUint8

// hasSingleActive reports whether one consumer at a time gets items.
func (q *Queue) hasSingleActive() bool {
	first := q.Consumers.first
	return q.options.SingleActive || first != nil && first.priority >= SolePriority && q.hasSoleTaker()
}

func (q *Queue) hasSoleTaker() bool {
	first := q.Consumers.firstWith(taking)
	return first != nil && first.priority >= SolePriority && !q.HasExclusiveGroups()
}

// sole returns the one consumer that gets items of a queue with a single active one; nil when none does now. A consumer of
// a higher priority takes over when the one before it has settled its deliveries; that one gets nothing more until then.
func (cs *Consumers) sole() *Consumer {
	switch first := cs.firstWith(taking); {
	case first == nil:
		cs.single = nil
	case cs.single == nil || !cs.single.takesItems():
		cs.single = first
	case first.priority > cs.single.priority && cs.single.held.live > 0:
		return nil
	case first.priority > cs.single.priority:
		cs.single = first
	}
	return cs.single
}

// choose is pick, and also takes room in the consumer's flow. Only deliveries need that room. [MQTT5-3.3.4-10],
// [MQTT5-4.9.0-2], [MQTT5-4.9.0-3]
func (cs *Consumers) choose(it *Item, size uint32, singleActive bool) *Consumer {
	for {
		c := cs.pick(it, singleActive)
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

// Active returns how many consumers get messages without Get.
func (cs *Consumers) Active() int { return int(cs.active) }

// Each calls fn for every consumer.
func (cs *Consumers) Each(fn func(*Consumer)) {
	for c := range cs.all() {
		fn(c)
	}
}

// maxAsked is how many consumers hasTaker looks at.
const maxAsked = 16

// hasTaker reports whether one of the first consumers that are awake takes any item now, and meets a condition.
func (cs *Consumers) hasTaker(meets func(*Consumer) bool) bool {
	c := cs.firstWith(awake)
	for asked := 0; c != nil && asked < maxAsked; asked++ {
		if !c.selects() && c.wants() && meets(c) {
			return true
		}
		c = cs.from(c.next, awake)
	}
	return false
}
