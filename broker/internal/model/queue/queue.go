// Package queue is one queue as a state machine: its ready items, its consumers with their deliveries, and the choice of the next
// consumer.
//
// A Queue is a value with methods: no goroutine, no lock, no clock, no I/O. Its owner (a shard, or a lock in package
// shard) calls one method of it, of its parts or of its consumers at a time and afterwards takes the effects:
// deliveries by consumer, items that are gone for good, items to dead-letter. Time arrives as an argument, in milliseconds since 1970.
// Only locks and retries, which begin deep within a step, ask the owner for the time.
package queue

import (
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// Queue is the state machine. Make it with New. It has its parts by value, and they do not point back to it, so that an idle queue
// is one small allocation.
type Queue struct {
	Consumers   Consumers
	Effects     Effects
	Annotations Annotations
	LastValues  LastValues
	Totals      Totals

	// Effort limits the filters of the queue; nil for no limit.
	Effort  *Effort
	Sources *Sources
	// MaybeDelivered is the ID below which items may have been delivered before a restart. They count as returned.
	MaybeDelivered uint64
	Deaths         Deaths // here to share a word with the next fields
	// OnHold makes the queue only store: it delivers nothing, lets nothing expire, and drops nothing over its limits.
	OnHold bool

	more      bool     // a consumer got as much as Effects.Take passes on at a time
	favoured  favoured // with FairPriority
	unacked   int32
	options   Options
	levels    levels // nil while there was no item
	ready     int    // in levels
	bytes     int64  // of ready items
	held      int64  // of items that are in memory only: ready and unacked ones that are not stored
	size      int64  // of all items, with their heads
	bodies    int64  // of all items, without their heads
	next      uint64 // ID of the next item
	selection selection
	refusals  refusals
	groups    *groups // nil without groups
	work      *work   // nil until the queue needs it
}

// Totals count items since the queue was made.
type Totals struct{ Published, Delivered, Settled uint64 }

// Add adds the totals of another replica.
func (t *Totals) Add(published, delivered, settled uint64) {
	*t = Totals{t.Published + published, t.Delivered + delivered, t.Settled + settled}
}

// New makes an empty queue.
func New(o Options) *Queue {
	q := &Queue{next: 1, options: Options{MaxPriority: o.MaxPriority, FairPriority: o.FairPriority}}
	if o.work().ExclusiveGroups {
		q.working().exclusive = newExclusive()
	}
	q.Configure(o)
	return q
}

// Emptied returns a queue with the same options and totals, without items and consumers.
func (q *Queue) Emptied() *Queue {
	empty := New(q.options)
	empty.next, empty.Totals, empty.Sources = q.next, q.Totals, q.Sources
	return empty
}

// Abandon is Emptied for a queue that has ended. It also drops the waiting items, since consumers may still refer to the queue.
func (q *Queue) Abandon() *Queue {
	q.levels, q.ready, q.bytes, q.OnHold = nil, 0, 0, true
	if w := q.work; w != nil {
		w.aside, w.groups = newAside(), newGroupTable()
		if x := w.exclusive; x != nil {
			*x = exclusive{free: ordered.NewMap[uint64, uint64](), tenures: x.tenures, bySecret: x.bySecret, ends: x.ends}
		}
	}
	return q.Emptied()
}

// Ready returns how many items wait for a consumer.
func (q *Queue) Ready() int {
	if q.HasExclusiveGroups() {
		return q.work.exclusive.ready.len()
	}
	return q.ready
}

// Unacked returns how many items are with consumers, or locked.
func (q *Queue) Unacked() int { return int(q.unacked) }

// Bytes returns the size of the items that are ready or aside.
func (q *Queue) Bytes() int64 {
	_, aside := q.asideSize()
	return q.bytes + aside
}

// BodyBytes is Bytes with the items that are with consumers, or locked.
func (q *Queue) BodyBytes() int64 { return q.bodies }

// MemoryBytes returns how much memory the items take that are in memory only, waiting or with consumers.
func (q *Queue) MemoryBytes() int64 { return q.held }

// Size returns the size of all messages that the queue keeps, waiting or with consumers, including their keys and properties.
func (q *Queue) Size() int64 { return q.size }

// count adds an item to Size, BodyBytes and MemoryBytes; uncount is the reverse.
func (q *Queue) count(it *Item) {
	q.size += int64(it.Size)
	q.bodies += int64(it.BodySize())
	q.held += it.held()
}

func (q *Queue) uncount(it *Item) {
	q.size -= int64(it.Size)
	q.bodies -= int64(it.BodySize())
	q.held -= it.held()
}

// StateBytes estimates the memory of what consumers have stored: annotations, and the states of groups.
func (q *Queue) StateBytes() int64 {
	n := q.Annotations.bytes + int64(len(q.Annotations.byID))*AnnotationOverhead
	if w := q.work; w != nil {
		n += w.groups.stateBytes + int64(w.groups.states.len())*StateOverhead
	}
	return n
}

// WouldDeliver reports whether an item that came now would go to a consumer at once.
func (q *Queue) WouldDeliver() bool {
	return q.ready == 0 && q.Consumers.hasTaker(func(*Consumer) bool { return true })
}

// WouldKeep reports whether the message of an item of a size, shared or not, would stay if it came now: to wait, or because it may return.
// A queue may still keep it after false, but seldom does.
func (q *Queue) WouldKeep(size uint32, shared bool) bool {
	passesOn := func(c *Consumer) bool {
		r, bytes := c.roomNeeded(size)
		return (c.noAck || c.forgets(shared)) && (r == nil || r.Fits(bytes))
	}
	if !q.isPlain() {
		return true
	}
	if c := q.Consumers.only(); c != nil {
		return q.ready > 0 || !passesOn(c) || c.selects() || !c.wants()
	}
	return q.ready > 0 || !q.Consumers.hasTaker(passesOn)
}

// PassOn is a short way through Enqueue for the commonest case: the queue's only consumer takes the item now, and cannot return it.
// It reports whether it took the item. The message is not kept, so it must stay valid only until Effects.Take.
func (q *Queue) PassOn(it *Item) bool {
	c := q.Consumers.only()
	if c == nil || q.ready > 0 || q.OnHold || q.hasSingleActive() || q.LastValues.newest != nil || !q.isPlain() {
		return false
	}
	if !c.noAck && !c.forgets(it.Has(Shared)) || c.selects() || !c.wants() || !c.takeRoom(it.Size) {
		return false
	}
	q.arrive(it)
	c.give(it)
	return true
}

// PassOnStored is PassOn for a durable item and any consumer that takes it now. The consumer holds the item without its message, which
// is read from the log if the item returns.
func (q *Queue) PassOnStored(it *Item) bool {
	if q.ready > 0 || q.OnHold || q.selection.cursors > 0 || q.LastValues.newest != nil || q.diverts(it) {
		return false
	}
	c := q.Consumers.choose(nil, it.Size, q.hasSingleActive())
	if c == nil {
		return false
	}
	m := it.Message
	it.Message = nil
	q.arrive(it)
	c.give(it)
	offered := c.pending.all()
	offered[len(offered)-1].Message = m
	return true
}

// SoleTaker returns the queue's only consumer if it takes every message, and the queue has nothing to decide about a message that does
// not wait. Otherwise it returns nil.
func (q *Queue) SoleTaker() *Consumer {
	c, o := q.Consumers.only(), &q.options
	if c == nil || q.OnHold || q.hasSingleActive() || o.HasTTL || o.keyed() || q.Full(0, 0) || !q.isPlain() {
		return nil
	}
	if !c.Active() || c.selects() || c.limit != 0 || c.credit.counted {
		return nil
	}
	return c
}

// NextID returns the ID that the next item gets.
func (q *Queue) NextID() uint64 { return q.next }

// NoteLostConsumer makes the returns among the present items Unsure: a consumer has gone without saying which of them it has had.
func (q *Queue) NoteLostConsumer() {
	if q.next > 1 {
		q.working().lostBelow = q.next
	}
}

// MayRefuse reports whether the queue's overflow rule refuses items.
func (q *Queue) MayRefuse() bool { return q.options.Overflow != DropHead }

// Full reports whether the overflow rule refuses more; pending items are those on their way, not enqueued yet.
func (q *Queue) Full(pending int, pendingBytes int64) bool {
	return q.MayRefuse() && q.reachesLimit(pending, pendingBytes)
}

// WouldDrop reports whether the overflow rule drops items if so many more wait.
func (q *Queue) WouldDrop(more int, moreBytes int64) bool {
	return q.options.Overflow == DropHead && q.options.exceeded(q.ready+more, q.bytes+moreBytes)
}

func (q *Queue) reachesLimit(pending int, pendingBytes int64) bool {
	aside, asideBytes := q.asideSize()
	pending, pendingBytes = pending+aside, pendingBytes+asideBytes
	return q.options.HasMaxLength && int64(q.ready+pending-q.LastValues.spare) >= q.options.MaxLength ||
		q.options.HasMaxBytes && q.bytes+pendingBytes-q.LastValues.spareBytes >= q.options.MaxBytes
}

// Enqueue adds a copy of an item. An ID of zero gets the next one; others are those of the journal, and an item with an old ID
// is put in its place. An item that a consumer takes at once, without having to acknowledge it, is never copied;
// otherwise the queue keeps a clone of its message.
func (q *Queue) Enqueue(now int64, it *Item) {
	q.arrive(it)
	if q.OnHold || q.diverts(it) {
		q.put(*it)
		q.Pump(now)
		return
	}
	if q.ready == 0 {
		if c := q.selection.taker(q, it); c != nil {
			if q.LastValues.newest != nil && it.Key != 0 {
				q.LastValues.set(it.Key, value{id: it.ID, size: it.BodySize()})
			}
			c.give(it)
			return
		}
	}
	if it.expired(now) && q.Deaths.allowed() {
		q.die(*it, Expired)
		return
	}
	q.put(*it)
	q.Pump(now)
	q.dropOverLimit()
}

// arrive numbers and counts a new item.
func (q *Queue) arrive(it *Item) {
	if it.ID == 0 {
		it.ID = q.next
	}
	q.Totals.Published++
	q.Deaths.grant(q.options.NoDeadLetter)
	q.admit(it)
}

// taker returns the consumer that gets a new item at once, while none waits.
func (s *selection) taker(q *Queue, it *Item) *Consumer {
	switch {
	case s.cursors == 0:
		return q.Consumers.choose(nil, it.Size, q.hasSingleActive())
	case q.groups != nil:
		q.groups.arriving = *it // filters get a pointer to it, for which every item would have to be allocated
		c := q.Consumers.choose(&q.groups.arriving, it.Size, q.hasSingleActive())
		q.groups.arriving = Item{}
		return c
	}
	return nil
}

// Restore adds an item of the journal, as it was at the time of its enqueue: nothing is delivered or dropped.
func (q *Queue) Restore(it Item) {
	q.admit(&it)
	q.put(it)
}

// EndRestore marks the present items as restored. It is unknown which of them were delivered before: they count as returned.
func (q *Queue) EndRestore() { q.MaybeDelivered = max(q.MaybeDelivered, q.next) }

// admit records an item's ID and its size.
func (q *Queue) admit(it *Item) {
	if q.next = max(q.next, it.ID+1); q.selection.cursors > 0 {
		for c := range q.Consumers.with(selecting) {
			c.review()
		}
	}
	q.count(it)
}

// put adds an item to the ready ones, in the place of its ID: their order is that of the publishes, also of returned
// ones. [MQTT-4.6.0-5], [MQTT-4.6.0-6]
func (q *Queue) put(it Item) {
	if q.options.CountHeads {
		q.bodies += int64(it.Head)
		it.Head = 0
	}
	if it.Has(Scheduled|Deferred) || q.HasExclusiveGroups() {
		q.putAside(it, 0)
		return
	}
	if q.LastValues.newest != nil && it.Key != 0 && !q.LastValues.supersede(q, &it) {
		return
	}
	it.own()
	l := q.levels.of(&q.options, it.Priority)
	n := l.len()
	l.insert(it)
	q.ready += l.len() - n
	q.bytes += int64(it.BodySize())
	q.Effects.takeFreed(l)
	q.selection.came(q, q.options.level(it.Priority), it.ID, it.Returned)
}

// dropOverLimit drops items over the limits from the head, as far as deaths are allowed. Refusing publishes is up to the
// caller (Full), and a lowered limit does not remove items that were accepted under a refusing rule.
func (q *Queue) dropOverLimit() {
	if q.options.Overflow != DropHead || !q.options.exceeded(q.ready, q.bytes) || q.OnHold {
		return
	}
	if q.Deaths.skips > 0 {
		q.Deaths.skips--
		return
	}
	var begun []Item // at the head: their exchanges of QoS 2 have begun
	for q.ready > 0 && q.options.exceeded(q.ready, q.bytes) && q.Deaths.allowed() {
		if it := q.take(q.levels.lowest()); it.Received || q.options.KeepSent && it.QoS == 2 && it.Returned {
			begun = append(begun, it)
		} else {
			q.die(it, MaxLen)
		}
	}
	for _, it := range slices.Backward(begun) {
		q.put(it)
	}
	q.Deaths.skips = int32(len(begun) / 8)
}

func (q *Queue) take(d *level) Item {
	it := d.popFront()
	q.left(&it)
	return it
}

// Pump expires due items at the heads, gives waiting ones to consumers with credit, and drops those over the limits:
// messages may have come back, or may have been restored. [MQTT5-3.3.2-5]
func (q *Queue) Pump(now int64) {
	if q.OnHold {
		return
	}
	if q.options.LastValue && q.LastValues.newest == nil {
		q.LastValues.index(q)
	}
	if q.selection.again {
		q.selection.rewind(q)
	}
	if q.refusals.over() {
		q.refusals.acceptAll(q)
	}
	if !q.isPlain() {
		q.pumpWork(now)
	}
	q.expire(now)
	if q.Consumers.root.subtreeTraits()&repeating != 0 {
		q.Consumers.repeat()
	}
	q.serve(now)
	if q.selection.cursors > 0 && !q.selection.examining {
		q.selection.examineWaiting(q, now)
	}
	if !q.more { // otherwise consumers take more at once
		q.dropOverLimit()
	}
}

// serve gives the items at the heads to consumers that take them.
func (q *Queue) serve(now int64) {
	for q.ready > 0 && !q.options.work().Forwards {
		d := q.favoured.next(q.levels, &q.options)
		if d.front().expired(now) {
			if !q.Deaths.allowed() {
				return
			}
			q.die(q.take(d), Expired)
			continue
		}
		c := q.Consumers.choose(d.front(), d.front().Size, q.hasSingleActive())
		if c == nil {
			return
		}
		it := q.take(d)
		q.favoured.count(q.options.level(it.Priority))
		c.give(&it)
	}
}

func (q *Queue) expire(now int64) {
	for i := range q.levels {
		for d := &q.levels[i]; d.len() > 0 && d.front().expired(now) && q.Deaths.allowed(); {
			q.die(q.take(d), Expired)
		}
	}
}

// Deadline returns when Pump should be called next because an item at a head expires, a lock ends or a retry is due; zero is never.
// While deaths are postponed, Deaths.Finish reports when items can expire.
func (q *Queue) Deadline() (at int64) {
	if q.OnHold {
		return 0
	}
	if q.work != nil {
		at = q.workDeadline()
	}
	for i := 0; i < len(q.levels) && !q.Deaths.postponed; i++ {
		if d := &q.levels[i]; d.len() > 0 {
			at = Earlier(at, d.front().Expiry)
		}
	}
	return at
}

// give hands a copy of an item to a consumer.
func (c *Consumer) give(it *Item) {
	q := c.queue
	q.Totals.Delivered++
	if q.groups != nil && it.Key != 0 {
		q.groups.given(q, c, it)
	}
	if c.noAck {
		c.offer(it, 0)
		q.leave(it, fate.Acknowledged)
		return
	}
	q.unacked++
	tag := c.hold(it)
	if d := c.offer(it, tag); c.locksDeliveries() {
		d.Lock = c.lockHeld(it, tag)
	}
	if it.QoS == 2 && q.options.KeepSent && it.Durable && !it.Returned {
		// The log marks the delivery as sent: after a crash it must not expire, be dropped or go to another member of its shared
		// subscription. [MQTT5-4.3.3-7], [MQTT5-4.8.2-5]
		q.Effects.recordReturned(&c.held.slot(c.held.next-1).item, &q.options)
	}
}

// Purge removes items that are ready or aside, with IDs below before, at most limit, and returns how many there were. Removed items take
// much more memory than ready ones, until the log has their settlement.
func (q *Queue) Purge(before uint64, limit int) (n int) {
	for i := range q.levels {
		for l := &q.levels[i]; n < limit && l.len() > 0 && l.front().ID < before; n++ {
			it := q.take(l)
			q.leave(&it, fate.Purged)
		}
	}
	if q.work != nil && before > 0 {
		for _, id := range q.work.aside.find(0, before-1, limit-n, nil) {
			it := q.work.takeAside(id)
			q.leave(&it, fate.Purged)
			n++
		}
	}
	return n
}

// Remove removes the items with IDs from first to last that are ready or aside, which the log has as settled, and calls fn for each.
func (q *Queue) Remove(first, last uint64, fn func(*Item)) {
	removed := func(it *Item) {
		q.forget(it)
		q.uncount(it)
		fn(it)
	}
	for i := range q.levels {
		q.levels[i].removeRange(first, last, func(it *Item) {
			q.ready--
			q.bytes -= int64(it.BodySize())
			removed(it)
		})
	}
	if q.work != nil {
		for _, id := range q.work.aside.find(first, last, math.MaxInt, nil) {
			removed(new(q.work.takeAside(id)))
		}
	}
}

// extract is Remove that returns the items.
func (q *Queue) extract(first, last uint64) (items []Item) {
	q.Remove(first, last, func(it *Item) { items = append(items, *it) })
	return items
}

// extractCounted is extract for items that stay in the queue, in another place.
func (q *Queue) extractCounted(first, last uint64) []Item {
	items := q.extract(first, last)
	for i := range items {
		q.count(&items[i])
	}
	return items
}

// Each calls fn for every item that waits or is with a consumer; fn must not change it.
func (q *Queue) Each(fn func(*Item)) {
	for i := range q.levels {
		q.levels[i].each(fn)
	}
	if q.work != nil {
		eachAside(q.work.aside.items, fn)
	}
	q.eachDelivered(fn)
}

// EachRef calls fn for the Ref of every durable item, waiting or with a consumer, in entries from first to last.
// Packed items far from those are not examined.
func (q *Queue) EachRef(first, last uint64, fn func(Ref)) {
	within := func(it *Item) {
		if it.Durable && it.Ref.Index >= first && it.Ref.Index <= last {
			fn(it.Ref)
		}
	}
	for i := range q.levels {
		q.levels[i].eachIn(first, last, within)
	}
	if q.work != nil {
		q.work.aside.eachIn(first, last, within)
	}
	q.eachDelivered(within)
}

// Estimates of the memory that a stored item takes without its body, in bytes. Items that are not packed count as message.Overhead,
// since the cache may keep their messages.
const (
	packedBytes    = 12                           // in a page, with the position of its entry if it has one to itself
	UnsettledBytes = 160                          // with a consumer
	returnedBytes  = UnsettledBytes - packedBytes // more than packedBytes, in a long head whose ring may be half empty
)

// IndexBytes estimates the memory of the places of the items, waiting or with consumers.
func (q *Queue) IndexBytes() int64 {
	n := int64(q.unacked) * UnsettledBytes
	if w := q.work; w != nil {
		n += int64(w.aside.items.Len()*asideBytes + w.locks.byID.Len()*lockBytes + (w.groups.byKey.Len()-w.groups.states.len())*groupBytes)
		if w.exclusive != nil {
			n += int64(len(w.exclusive.tenures)) * groupBytes
		}
	}
	for i := range q.levels {
		l := &q.levels[i]
		unpacked := min(l.head.len()+l.tail.len(), 2*maxUnpacked) // more are not stored, and MemoryBytes has their places
		n += int64(unpacked)*message.Overhead + int64(l.n-unpacked)*packedBytes
		if l.head.len() > 2*maxUnpacked && l.head.front().IsStored() { // consumers have returned them
			n += int64(l.head.len()) * returnedBytes
		}
	}
	return n
}
