// Package queue is one queue as a state machine: its ready items, its consumers with their deliveries, and the choice of the next
// consumer.
//
// A Queue is a value with methods: no goroutine, no lock, no clock, no I/O. Its owner (a shard, or a lock in package
// shard) calls one method at a time and afterwards takes the effects: deliveries by consumer, items that are gone
// for good, items to dead-letter. Time arrives as an argument, in milliseconds since 1970.
package queue

import (
	"math"
	"slices"
)

// Queue is the state machine. Make it with New.
type Queue struct {
	// The items.
	options   Options
	levels    []level // by priority, one without priorities; nil while there was no item
	ready     int
	bytes     int64 // of ready items
	held      int64 // of items that are in memory only: ready and unacked ones that are not durable
	unacked   int
	next      uint64                // ID of the next item
	unsure    uint64                // items before this one may have been delivered before a restart
	annotated map[uint64]annotation // by the ID of the item
	deaths    deaths

	// The consumers, and the choice among them.
	consumers consumerTree
	active    int       // consumers that get messages without Get
	suspended int       // suspended consumers
	turn      *Consumer // the next one in the round; nil for the first
	only      *Consumer // see sole; nil without a single active consumer
	refusals  refusals
	groups    *groups // nil without groups
	onHold    bool    // see Hold
	favoured  uint8   // with FairPriority: deliveries of high priority since the last one of normal priority

	// Selectors and browsing; see select.go.
	examining   bool // see Examining
	again       bool // consumers that have examined all items must examine again those with IDs from from on
	from        uint64
	cursors     int       // consumers that select or browse
	firstCursor *Consumer // the one that examines first; nil for the first
	effort      *Effort   // see ShareEffort

	// Last values; see last.go.
	last       map[uint64]value  // ID of the newest unsettled item, by Key; nil while the queue does not index them
	coming     map[uint64]coming // on their way, by Key; see AddPending
	spare      int               // of those: places that they do not need, and bytes
	spareBytes int64

	// Effects and counts that the owner takes.
	touched                       []*Consumer // consumers with deliveries to take
	asking                        []*Consumer // consumers for which ReportCredit must report the credit
	gone                          []Item      // durable items that left for good
	returned                      []Return    // durable items that came back, for the log
	received                      []Item      // durable items that were marked as received
	dead                          []Dead
	freed                         int64 // see TakeFreedBytes
	lost                          int64 // see TakeDroppedCount
	published, delivered, settled uint64
	accepted                      uint32 // see TakeAcceptedCount
	more                          bool   // a touched consumer got as much as TakeEffects passes on at a time
}

// New makes an empty queue.
func New(o Options) *Queue {
	q := &Queue{next: 1, options: Options{MaxPriority: o.MaxPriority, FairPriority: o.FairPriority}}
	q.Configure(o)
	return q
}

// Emptied returns a queue with the same options and totals, without items and consumers.
func (q *Queue) Emptied() *Queue {
	empty := New(q.options)
	empty.next, empty.published, empty.delivered, empty.settled = q.next, q.published, q.delivered, q.settled
	return empty
}

// Ready returns how many items wait, Unacked how many are with consumers, Bytes the size of those that wait.
func (q *Queue) Ready() int   { return q.ready }
func (q *Queue) Unacked() int { return q.unacked }
func (q *Queue) Bytes() int64 { return q.bytes }

// Consumers returns how many consumers there are.
func (q *Queue) Consumers() int { return q.consumers.len }

// MemoryBytes returns how much memory the items take that are in memory only, waiting or with consumers.
func (q *Queue) MemoryBytes() int64 { return q.held }

// Active returns how many consumers get messages without Get.
func (q *Queue) Active() int { return q.active }

// WouldDeliver reports whether an item that came now would go to a consumer at once.
func (q *Queue) WouldDeliver() bool {
	return q.ready == 0 && q.hasTaker(func(*Consumer) bool { return true })
}

// WouldKeep reports whether the message of an item of a size, shared or not, would stay if it came now: to wait, or because it may return.
// A queue may still keep it after false, but seldom does.
func (q *Queue) WouldKeep(size uint32, shared bool) bool {
	passesOn := func(c *Consumer) bool {
		r, bytes := c.roomNeeded(size)
		return (c.noAck || c.forgets(shared)) && (r == nil || r.Fits(bytes))
	}
	if c := q.consumers.only(); c != nil {
		return q.ready > 0 || !passesOn(c) || c.selects() || !c.wants()
	}
	return q.ready > 0 || !q.hasTaker(passesOn)
}

// PassOn is a short way through Enqueue for the commonest case: the queue's only consumer takes the item now, and cannot return it.
// It reports whether it took the item. The message is not kept, so it must stay valid only until TakeEffects.
func (q *Queue) PassOn(it *Item) bool {
	c := q.consumers.only()
	if c == nil || q.ready > 0 || q.onHold || q.options.SingleActive || q.last != nil {
		return false
	}
	if !c.noAck && !c.forgets(it.Has(Shared)) || c.selects() || !c.wants() || !c.takeRoom(it.Size) {
		return false
	}
	q.arrive(it)
	q.give(c, it)
	return true
}

// maxAsked is how many consumers hasTaker looks at.
const maxAsked = 16

// hasTaker reports whether one of the first consumers that are awake takes any item now, and meets a condition.
func (q *Queue) hasTaker(meets func(*Consumer) bool) bool {
	c := q.consumers.firstWith(awake)
	for asked := 0; c != nil && asked < maxAsked; asked++ {
		if !c.selects() && c.wants() && meets(c) {
			return true
		}
		c = q.consumers.from(c.next, awake)
	}
	return false
}

// EachConsumer calls fn for every consumer.
func (q *Queue) EachConsumer(fn func(*Consumer)) {
	for c := range q.consumers.all() {
		fn(c)
	}
}

// Counters are totals since the queue was made.
func (q *Queue) Counters() (published, delivered, settled uint64) {
	return q.published, q.delivered, q.settled
}

// AddCounters adds to the totals those of another replica.
func (q *Queue) AddCounters(published, delivered, settled uint64) {
	q.published, q.delivered, q.settled = q.published+published, q.delivered+delivered, q.settled+settled
}

// NextID returns the ID that the next item gets.
func (q *Queue) NextID() uint64 { return q.next }

// Full reports whether the overflow rule refuses more; pending items are those on their way, not enqueued yet.
func (q *Queue) Full(pending int, pendingBytes int64) bool {
	if q.options.Overflow == DropHead {
		return false
	}
	return q.options.HasMaxLength && int64(q.ready+pending-q.spare) >= q.options.MaxLength ||
		q.options.HasMaxBytes && q.bytes+pendingBytes-q.spareBytes >= q.options.MaxBytes
}

// DeadLetterOnReject reports whether a refused publish goes to the dead-letter exchange.
func (q *Queue) DeadLetterOnReject() bool { return q.options.Overflow == RejectPublishDeadLetter }

// Enqueue adds a copy of an item. An ID of zero gets the next one; others are those of the journal, and an item with an old ID
// is put in its place. An item that a consumer takes at once, without having to acknowledge it, is never copied;
// otherwise the queue keeps a clone of its message.
func (q *Queue) Enqueue(now int64, it *Item) {
	q.arrive(it)
	if q.onHold {
		q.put(*it)
		return
	}
	if q.ready == 0 {
		if c := q.taker(it); c != nil {
			if q.last != nil && it.Key != 0 {
				q.setLast(it.Key, value{id: it.ID, size: it.BodySize()})
			}
			q.give(c, it)
			return
		}
	}
	if it.expired(now) && q.deaths.allowed() {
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
	q.published++
	q.deaths.grant(q.options.NoDeadLetter)
	q.admit(it)
}

// taker returns the consumer that gets a new item at once, while none waits.
func (q *Queue) taker(it *Item) *Consumer {
	switch {
	case q.cursors == 0:
		return q.chosen(nil, it.Size)
	case q.groups != nil:
		q.groups.arriving = *it // filters get a pointer to it, for which every item would have to be allocated
		c := q.chosen(&q.groups.arriving, it.Size)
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
func (q *Queue) EndRestore() { q.unsure = q.next }

// MaybeDelivered returns the ID from which on no item was delivered before the last EndRestore; RestoreMaybeDelivered sets it.
func (q *Queue) MaybeDelivered() uint64 { return q.unsure }

// RestoreMaybeDelivered makes items with an ID below first count as returned.
func (q *Queue) RestoreMaybeDelivered(first uint64) { q.unsure = first }

// admit records an item's ID, and its size if it is in memory only.
func (q *Queue) admit(it *Item) {
	if q.next = max(q.next, it.ID+1); q.cursors > 0 {
		for c := range q.consumers.with(selecting) {
			c.review()
		}
	}
	if !it.Durable {
		q.held += it.held()
	}
}

// put adds an item to the ready ones, in the place of its ID: their order is that of the publishes, also of returned
// ones. [MQTT-4.6.0-5], [MQTT-4.6.0-6]
func (q *Queue) put(it Item) {
	if q.options.CountHeads {
		it.Head = 0
	}
	if q.last != nil && it.Key != 0 && !q.supersede(&it) {
		return
	}
	it.own()
	l := q.level(it.Priority)
	n := l.len()
	l.insert(it)
	q.ready += l.len() - n
	q.bytes += int64(it.BodySize())
	q.freed += l.freed
	l.freed = 0
	q.came(q.options.level(it.Priority), it.ID, it.Returned)
}

func (q *Queue) level(priority uint8) *level {
	if q.levels == nil {
		q.levels = make([]level, int(q.options.MaxPriority)+1)
		for i := range q.levels {
			q.levels[i].packs = q.options.LastValue
		}
	}
	return &q.levels[q.options.level(priority)]
}

// dropOverLimit drops items over the limits from the head, as far as deaths are allowed. Refusing publishes is up to the
// caller (Full), and a lowered limit does not remove items that were accepted under a refusing rule.
func (q *Queue) dropOverLimit() {
	if q.options.Overflow != DropHead || !q.over() || q.onHold {
		return
	}
	if q.deaths.skips > 0 {
		q.deaths.skips--
		return
	}
	var begun []Item // at the head: their exchanges of QoS 2 have begun
	for q.ready > 0 && q.over() && q.deaths.allowed() {
		if it := q.take(q.lowest()); it.Received || q.options.KeepSent && it.QoS == 2 && it.Returned {
			begun = append(begun, it)
		} else {
			q.die(it, MaxLen)
		}
	}
	for _, it := range slices.Backward(begun) {
		q.put(it)
	}
	q.deaths.skips = int32(len(begun) / 8)
}

// over reports whether more items wait than the limits allow.
func (q *Queue) over() bool {
	return q.options.HasMaxLength && int64(q.ready) > q.options.MaxLength || q.options.HasMaxBytes && q.bytes > q.options.MaxBytes
}

// lowest and highest are the levels of the lowest and highest priority that hold items.
func (q *Queue) lowest() *level {
	for i := range q.levels {
		if q.levels[i].len() > 0 {
			return &q.levels[i]
		}
	}
	return nil
}

func (q *Queue) highest() *level {
	for i := len(q.levels) - 1; i >= 0; i-- {
		if q.levels[i].len() > 0 {
			return &q.levels[i]
		}
	}
	return nil
}

func (q *Queue) take(d *level) Item {
	it := d.popFront()
	q.left(&it)
	return it
}

// Pump expires due items at the heads, gives waiting ones to consumers with credit, and drops those over the limits:
// messages may have come back, or may have been restored. [MQTT5-3.3.2-5]
func (q *Queue) Pump(now int64) {
	if q.onHold {
		return
	}
	if q.options.LastValue && q.last == nil {
		q.index()
	}
	if q.again {
		q.rewind()
	}
	if q.refusals.over() {
		q.acceptAll()
	}
	q.expire(now)
	if q.consumers.root.subtreeTraits()&repeating != 0 {
		q.repeat()
	}
	q.serve(now)
	if q.cursors > 0 && !q.examining {
		q.examineWaiting(now)
	}
	if !q.more { // otherwise consumers take more at once
		q.dropOverLimit()
	}
}

// serve gives the items at the heads to consumers that take them.
func (q *Queue) serve(now int64) {
	for q.ready > 0 {
		d := q.nextLevel()
		if d.front().expired(now) {
			if !q.deaths.allowed() {
				return
			}
			q.die(q.take(d), Expired)
			continue
		}
		c := q.chosen(d.front(), d.front().Size)
		if c == nil {
			return
		}
		it := q.take(d)
		q.favour(it.Priority)
		q.give(c, &it)
	}
}

func (q *Queue) expire(now int64) {
	for i := range q.levels {
		for d := &q.levels[i]; d.len() > 0 && d.front().expired(now) && q.deaths.allowed(); {
			q.die(q.take(d), Expired)
		}
	}
}

// Deadline returns when Pump should be called next because an item at a head expires; zero is never. While deaths
// are postponed, FinishDead reports when.
func (q *Queue) Deadline() int64 {
	if q.deaths.postponed || q.onHold {
		return 0
	}
	at := int64(math.MaxInt64)
	for i := range q.levels {
		if d := &q.levels[i]; d.len() > 0 && d.front().Expiry != 0 {
			at = min(at, d.front().Expiry)
		}
	}
	if at == math.MaxInt64 {
		return 0
	}
	return at
}

// give hands a copy of an item to a consumer.
func (q *Queue) give(c *Consumer, it *Item) {
	q.delivered++
	if q.groups != nil && it.Key != 0 {
		q.groups.given(q, c, it)
	}
	if c.noAck {
		c.offer(it, 0)
		q.leave(it)
		return
	}
	q.unacked++
	c.offer(it, c.hold(it))
	if it.QoS == 2 && q.options.KeepSent && it.Durable && !it.Returned {
		q.recordSent(c)
	}
}

// recordSent has the log mark a consumer's newest delivery as sent: after a crash it must not expire, be dropped or go to
// another member of its shared subscription. [MQTT5-4.3.3-7], [MQTT5-4.8.2-5]
func (q *Queue) recordSent(c *Consumer) {
	q.recordReturned(&c.held.slot(c.held.next - 1).item)
}

// leave records that an item is settled.
func (q *Queue) leave(it *Item) {
	q.settled++
	q.forget(it)
	if it.Durable {
		q.gone = append(q.gone, *it)
	} else {
		q.held -= it.held()
	}
}

// Purge removes ready items with IDs below before, at most limit, and returns how many there were. Removed items take
// much more memory than ready ones, until the log has their settlement.
func (q *Queue) Purge(before uint64, limit int) (n int) {
	for i := range q.levels {
		for l := &q.levels[i]; n < limit && l.len() > 0 && l.front().ID < before; n++ {
			it := q.take(l)
			q.leave(&it)
		}
	}
	return n
}

// Remove removes ready items with IDs from first to last, which the log has as settled, and calls fn for each.
func (q *Queue) Remove(first, last uint64, fn func(*Item)) {
	for i := range q.levels {
		q.levels[i].removeRange(first, last, func(it *Item) {
			q.ready--
			q.bytes -= int64(it.BodySize())
			q.forget(it)
			if !it.Durable {
				q.held -= it.held()
			}
			fn(it)
		})
	}
}

// Each calls fn for every item that waits or is with a consumer; fn must not change it.
func (q *Queue) Each(fn func(*Item)) {
	for i := range q.levels {
		q.levels[i].each(fn)
	}
	for c := range q.consumers.all() {
		c.each(fn)
	}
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
	for c := range q.consumers.all() {
		c.each(within)
	}
}
