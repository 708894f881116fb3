package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Effects are the results of a queue's steps, until its owner takes them.
type Effects struct {
	touched      []*Consumer  // consumers with deliveries to take
	gone         loan[Item]   // durable items that left for good
	taken        loan[Item]   // gone, from Take until Release
	rare         *rareEffects // nil while there are none
	freed        int64        // see TakeFreedBytes
	acknowledged uint32       // see TakeUnlogged
	accepted     uint32       // see TakeAcceptedCount
}

// rareEffects are those that most queues never have. Every idle MQTT connection has a queue.
type rareEffects struct {
	returned   []Return    // durable items that came back, for the log
	aside      []Aside     // durable items that were set aside or are ready again, for the log
	evicted    []*Consumer // consumers that the queue has removed
	received   []Item      // durable items that were marked as received
	dead       []Dead
	fates      []fate.Fate         // of the first gone items
	takenFates []fate.Fate         // see TakenFates
	unlogged   [fate.Number]uint32 // see TakeUnlogged
	released   []uint64            // see TakeReleased
	asking     []*Consumer         // consumers for which ReportCredit must report the credit
}

// addRare returns the rare effects for a change.
func (e *Effects) addRare() *rareEffects {
	if e.rare == nil {
		e.rare = new(rareEffects)
	}
	return e.rare
}

// Take calls deliver for each consumer with new deliveries, and returns the durable items that left for good and
// the dead ones, which the owner must still dead-letter; those are not among the former. All of it is valid until the next
// call of a method. The owner calls Take until DeliverMore returns false: in between, deliver may pause a consumer.
func (e *Effects) Take(deliver func(*Consumer, []Delivery)) (gone []Item, dead []Dead) {
	for _, c := range e.touched {
		if !c.gone {
			deliver(c, c.pending.all())
		}
	}
	for i, c := range e.touched {
		c.clearPending()
		c.review()
		e.touched[i] = nil
	}
	e.touched = e.touched[:0]
	e.taken.end(&itemLender)
	e.taken, e.gone = e.gone, loan[Item]{}
	if e.rare != nil {
		dead, e.rare.dead = e.rare.dead, e.rare.dead[:0]
		e.rare.takenFates, e.rare.fates = e.rare.fates, nil
	}
	return e.taken.all(), dead
}

// Release frees the memory of the effects that were taken, and the messages that they refer to.
func (e *Effects) Release() {
	e.taken.end(&itemLender)
	if r := e.rare; r != nil && len(r.returned)+len(r.aside)+len(r.evicted)+len(r.received)+len(r.dead)+len(r.fates)+len(r.released) == 0 &&
		r.unlogged == [fate.Number]uint32{} {
		if *r = (rareEffects{asking: r.asking}); len(r.asking) == 0 {
			e.rare = nil
		}
	}
}

// Departed returns the items that the next Take returns as gone or dead.
func (e *Effects) Departed() []Item {
	items := slices.Clone(e.gone.all())
	for i := 0; e.rare != nil && i < len(e.rare.dead); i++ {
		items = append(items, e.rare.dead[i].Item)
	}
	return items
}

// Unwritten returns what TakeReturned, TakeAside and TakeReceived have for the log, without taking it.
func (e *Effects) Unwritten() (returned []Return, aside []Aside, received []Item) {
	if e.rare == nil {
		return nil, nil, nil
	}
	return e.rare.returned, e.rare.aside, e.rare.received
}

func (e *Effects) addAside(it *Item, due int64) {
	if it.Durable {
		rare := e.addRare()
		rare.aside = append(rare.aside, Aside{ID: it.ID, Due: due})
	}
}

// TakeAside returns the durable items that were set aside or are ready again.
func (e *Effects) TakeAside() (changes []Aside) {
	if e.rare != nil {
		changes, e.rare.aside = e.rare.aside, nil
	}
	return changes
}

// TakeEvicted returns the consumers that the queue has removed because the lock of their group has ended.
func (e *Effects) TakeEvicted() (evicted []*Consumer) {
	if e.rare != nil {
		evicted, e.rare.evicted = e.rare.evicted, nil
	}
	return evicted
}

// DeliverMore gives waiting items to consumers that took all that one Take passes on, and reports whether
// there are effects to take.
func (q *Queue) DeliverMore(now int64) bool {
	if !q.more {
		return false
	}
	q.more = false
	q.Pump(now)
	return len(q.Effects.touched) > 0
}

// Yield is the alternative to DeliverMore for an owner that has other work: it reports whether more may be delivered, and if so
// leaves the queue Examining.
func (q *Queue) Yield() bool {
	q.selection.examining = q.selection.examining || q.more
	return q.more
}

// takeFreed takes over a level's count of dropped bodies.
func (e *Effects) takeFreed(l *level) { e.freed, l.freed = e.freed+l.freed, 0 }

// TakeFreedBytes returns how many bytes of bodies the queue has dropped from memory since the last call: the log has them.
func (e *Effects) TakeFreedBytes() int64 { return reset(&e.freed) }

// addReturn has the log record an item's count, and its annotations unless they are nil.
func (e *Effects) addReturn(it *Item, annotations []byte) {
	rare := e.addRare()
	rare.returned = append(rare.returned, Return{ID: it.ID, Count: it.Count, Annotations: annotations})
}

// recordReturned is Item.markReturned for a change that the log must have too.
func (e *Effects) recordReturned(it *Item, o *Options) {
	if it.Durable && !it.Returned {
		e.addReturn(it, nil)
	}
	it.markReturned(o)
}

// returnBytes is about how many bytes the log needs for a return without annotations.
const returnBytes = 4

// TakeReturned returns durable items that came back since the last call, in a queue that counts that or with new
// annotations: about as many as fit into room bytes of the log. It is valid until the next call of a method.
func (e *Effects) TakeReturned(room int) []Return {
	if e.rare == nil {
		return nil
	}
	n, left, annotated := 0, room, false
	for ; n < len(e.rare.returned) && left > 0; n++ {
		left -= returnBytes + len(e.rare.returned[n].Annotations)
		annotated = annotated || e.rare.returned[n].Annotations != nil
	}
	r := e.rare.returned[:n]
	switch {
	case n < len(e.rare.returned):
		e.rare.returned = e.rare.returned[n:]
	case annotated:
		e.rare.returned = nil // a reused slice would keep the annotations in memory
	default:
		e.rare.returned = r[:0]
	}
	return r
}

// HasReturned reports whether TakeReturned has more.
func (e *Effects) HasReturned() bool { return e.rare != nil && len(e.rare.returned) > 0 }

// TakeAcceptedCount returns how many deliveries consumers have accepted since the last call.
func (e *Effects) TakeAcceptedCount() uint32 { return reset(&e.accepted) }

func (e *Effects) addReceived(it *Item) {
	rare := e.addRare()
	rare.received = append(rare.received, *it)
}

// TakeReceived returns the durable items that were marked since the last call, for the log. It is valid until the
// next call of a method.
func (e *Effects) TakeReceived() []Item {
	if e.rare == nil {
		return nil
	}
	r := e.rare.received
	e.rare.received = r[:0]
	return r
}

// HasReceived reports whether TakeReceived would return an item.
func (e *Effects) HasReceived() bool { return e.rare != nil && len(e.rare.received) > 0 }

// reset sets a count to zero, and returns what it was.
func reset[N int32 | int64 | uint32](count *N) N {
	n := *count
	*count = 0
	return n
}
