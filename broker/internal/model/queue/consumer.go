package queue

import (
	"math"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Consumer takes messages of one queue. Its fields belong to the queue's owner.
type Consumer struct {
	// Owner is a value of the queue's owner: the receiver of the deliveries.
	Owner any
	// Revoked is a flag of the queue's owner, which other goroutines may read. Here it takes no room.
	Revoked atomic.Bool

	throttle int32 // see Throttle; zero for none
	queue    *Queue
	priority int
	limit    int      // maximum of unacknowledged deliveries; zero is no limit
	flow     *Flow    // nil for a consumer without one
	cursor   *cursor  // nil for a consumer that always takes the first item
	tenure   *tenure  // its exclusive group; nil for none
	again    []uint64 // tags to redeliver, before anything else
	credit   credit
	groups   int32 // how many groups it has

	noAck     bool
	passive   bool // takes only by Get
	final     bool // see ConsumerOptions
	paused    bool // its connection has no room
	starved   bool // see starves
	gone      bool
	refuses   bool // the queue has, or had until the last Pump, items that it refused
	suspended bool // see Suspend
	onlyAgain bool // it gets only redeliveries, though it is stopped

	keepsLocks bool // see ConsumerOptions.Locks
	anyBytes   bool // see ConsumerOptions

	offered int32          // bytes of pending
	pending loan[Delivery] // deliveries for Effects.Take
	held    holding
	place
}

// ConsumerOptions of AddConsumer.
type ConsumerOptions struct {
	NoAck    bool
	Passive  bool // gets messages only by Get
	Limit    int  // maximum of unacknowledged deliveries; zero is no limit
	Priority int  // consumers with a higher priority are served first
	Flow     *Flow
	Filter   Filter // reports which items it takes; nil for all
	Discard  bool   // with a filter: items that do not match leave the queue
	Browse   bool   // gets copies of waiting items, without a tag, which need no settling
	Credited bool   // gets as many messages as it has credit for; see Grant
	Final    bool   // the queue is transient and ends with it, so only shared deliveries can go to another consumer
	Locks    bool   // its deliveries have locks in any queue, and stay locked when it leaves
	AnyBytes bool   // Sources.MaxHeldBytes does not apply
	Group    uint64 // the secret of its locked group, for which MayJoinGroup holds; zero for none
	Owner    any
}

// AddConsumer adds a consumer. It gets nothing before the next Pump.
func (q *Queue) AddConsumer(o ConsumerOptions) *Consumer {
	c := &Consumer{Owner: o.Owner, queue: q, noAck: o.NoAck, passive: o.Passive, final: o.Final, priority: o.Priority, limit: o.Limit, flow: o.Flow, credit: credit{counted: o.Credited}}
	c.anyBytes = o.AnyBytes
	if c.keepsLocks, c.tenure = o.Locks, q.tenureOf(o.Group); c.tenure != nil {
		c.tenure.consumer = c
	}
	q.Consumers.add(c)
	if o.Filter != nil || o.Browse || q.groups != nil && !o.Passive {
		q.selection.beginLooking(c, o)
	}
	c.review()
	if !c.passive {
		q.Consumers.active++
		q.groups.rebalance(q)
	}
	return c
}

// Remove ends a consumer; its unsettled deliveries return to the queue with an outcome, unless it keeps their locks.
func (c *Consumer) Remove(o Outcome) {
	q := c.queue
	if c.gone {
		return
	}
	if c.Stop(); c.keepsLocks && c.tenure == nil {
		c.keepLocks()
	}
	q.selection.lookAway(c)
	c.wake()
	c.repeatNone()
	q.refusals.leave(c)
	if q.Consumers.turn == c {
		q.Consumers.turn = c.next
	}
	if q.selection.firstCursor == c {
		q.selection.firstCursor = c.next
	}
	q.Consumers.remove(c)
	c.gone = true
	q.Effects.touched = capacity.Trim(q.Effects.touched, 2*int(q.Consumers.active)+1) // each consumer's charge covers its places
	c.held.each(0, math.MaxUint64, func(it *Item) { q.back(c, it, o, nil) })
	if c.tenure != nil {
		q.endTenure(c.tenure, o)
	}
}

// Stop ends new deliveries to a consumer; it keeps the unsettled ones until they are settled or it leaves.
func (c *Consumer) Stop() {
	if !c.passive {
		c.passive = true
		c.queue.Consumers.active--
		c.queue.groups.ungroup(c)
		c.review()
	}
}

// Active reports whether a consumer gets messages without Get.
func (c *Consumer) Active() bool { return !c.passive && !c.gone }

// IsRemoved reports whether the consumer has ended.
func (c *Consumer) IsRemoved() bool { return c.gone }

// takesItems reports whether a consumer gets messages without Get, and not only copies.
func (c *Consumer) takesItems() bool { return c.Active() && (c.cursor == nil || !c.cursor.browse) }

// HasActive reports whether the queue has a consumer that gets messages without Get, and not only copies.
func (cs *Consumers) HasActive() bool { return cs.firstWith(taking) != nil }

// Keep sets whether new deliveries to the consumer need settling.
func (c *Consumer) Keep(keep bool) {
	c.noAck = !keep
	c.review()
}

// SetLimit changes how many deliveries may be unacknowledged.
func (c *Consumer) SetLimit(n int) {
	c.limit = n
	c.review()
}

// SetFlow adds the consumer to a flow, with the deliveries that it holds already.
func (c *Consumer) SetFlow(f *Flow) {
	if c.flow == nil {
		c.flow = f
		f.Add(c.held.live)
	}
}

// Pause stops deliveries while the consumer's connection has no room.
func (c *Consumer) Pause(paused bool) {
	c.paused = paused
	c.review()
}

// wants reports whether the consumer takes a delivery now.
func (c *Consumer) wants() bool { return c.hasRoom() && c.flow.Open(c.noAck) }

// hasRoom is wants without the flow, which other queues change. A change that can make it true is followed by review.
func (c *Consumer) hasRoom() bool {
	return !c.passive && !c.paused && !c.starved && !c.gone && c.offered < maxOffered && (!c.credit.counted || c.credit.left > 0) &&
		(c.noAck || c.limit == 0 || c.held.live < c.limit) && (c.throttle == 0 || c.held.live < int(c.throttle)) &&
		(c.held.bytes < MinHeldBytes || c.mayHoldMore())
}

// MinHeldBytes is the lowest value of Sources.MaxHeldBytes that has an effect.
const MinHeldBytes = 64 << 10

// mayHoldMore reports whether the consumer's unsettled deliveries are below their limit in bytes.
func (c *Consumer) mayHoldMore() bool {
	s := c.queue.Sources
	return c.anyBytes || s == nil || s.MaxHeldBytes == nil || c.held.bytes < s.MaxHeldBytes()
}

// offer adds a delivery for Effects.Take, which is valid until the next one.
func (c *Consumer) offer(it *Item, tag uint64) *Delivery {
	c.credit.used()
	if r, bytes := c.roomNeeded(it.Size); r != nil {
		r.Add(bytes)
	}
	if len(c.pending.all()) == 0 {
		c.queue.Effects.touched = append(c.queue.Effects.touched, c)
	}
	d := c.pending.add(&deliveryLender)
	d.set(c.queue, it, tag)
	if c.offered += int32(it.Size) + deliveryBytes; c.offered >= maxOffered {
		c.queue.more = true
	}
	return d
}

// maxOffered is how many bytes a consumer gets before Effects.Take: then its sink may report that it is full.
const maxOffered = 256 << 10

// deliveryBytes is about the size of a Delivery, which counts towards maxOffered.
const deliveryBytes = 100

// AnySize lets Get take an item of any size.
const AnySize = 0

// exceeds reports whether an item is too large for a Get.
func (it *Item) exceeds(maxBytes uint32) bool { return maxBytes != AnySize && it.Size > maxBytes }

// Get gives the consumer the next item, whatever its credit. Remaining is how many items wait behind it. An item of more than maxBytes
// stays in the queue: ok is false then, and the delivery has only the item's size.
func (c *Consumer) Get(now int64, maxBytes uint32) (d Delivery, remaining int, ok bool) {
	q := c.queue
	q.expire(now)
	it, ok := c.takeFirst(now, maxBytes)
	if !ok {
		return Delivery{Item: Item{Size: it.Size}}, 0, false
	}
	q.Totals.Delivered++
	if q.groups != nil && it.Key != 0 {
		q.groups.onGet(q, c, &it)
	}
	d.set(q, &it, 0)
	if c.noAck {
		q.leave(&it, fate.Acknowledged)
	} else {
		q.unacked++
		if d.Tag = c.hold(&it); c.locksDeliveries() {
			d.Lock = c.lockHeld(&it, d.Tag)
		}
	}
	if c.tenure != nil {
		c.serveGroup(now)
	}
	return d, q.Ready(), true
}

// set makes d the delivery of a queue's item. It writes in place, since copies of a Delivery dominate the cost of a message.
func (d *Delivery) set(q *Queue, it *Item, tag uint64) {
	d.Item = *it
	d.Tag, d.Annotations, d.Returned = tag, q.Annotations.Of(it.ID), it.Returned
	if it.ID < q.MaybeDelivered || it.Returned && q.work != nil && it.ID < q.work.lostBelow {
		d.Returned = true
		d.Flags |= Unsure
	}
}

// takeFirst removes and returns the next item for Get. There is none behind an expired item whose death is postponed.
func (c *Consumer) takeFirst(now int64, maxBytes uint32) (it Item, ok bool) {
	q := c.queue
	switch {
	case q.HasExclusiveGroups():
		return c.takeFromGroup(now, maxBytes)
	case q.ready == 0:
		return Item{}, false
	case q.groups != nil:
		return q.groups.firstFree(now, c, maxBytes)
	}
	d := q.favoured.next(q.levels, &q.options)
	if d.front().expired(now) {
		return Item{}, false
	}
	if d.front().exceeds(maxBytes) {
		return *d.front(), false
	}
	it = q.take(d)
	q.favoured.count(q.options.level(it.Priority))
	return it, true
}

// Settle ends those deliveries of tags from to to that the consumer still holds, and returns how many there were.
func (c *Consumer) Settle(from, to uint64, o Outcome) (n int) {
	q := c.queue
	c.held.each(from, to, func(it *Item) {
		if n++; o != Accept || q.groups != nil || q.work != nil {
			q.back(c, it, o, nil)
			return
		}
		q.unacked-- // the commonest case of back
		q.Effects.accepted++
		q.leave(it, fate.Acknowledged)
	})
	c.review()
	return n
}

// SettleAnnotated is Settle with annotations for the next consumer of the messages, unless of is nil.
func (c *Consumer) SettleAnnotated(from, to uint64, o Outcome, of AnnotateFunc) (n int) {
	annotator := annotator{of: of}
	c.held.each(from, to, func(it *Item) {
		n++
		c.queue.back(c, it, o, annotator.after(o, &c.queue.Annotations, it))
	})
	c.review()
	return n
}

// back ends the delivery of an item to a consumer, which is nil for an item that only its lock holds. Left are the item's new annotations,
// nil if they have not changed.
func (q *Queue) back(c *Consumer, it *Item, o Outcome, left []byte) {
	q.unacked--
	q.unlock(it)
	if o == Undeliverable || o == FailUndeliverable {
		o = q.refuse(c, it, o)
	}
	if q.groups != nil && it.Key != 0 {
		defer q.groups.settled(q, it.Key)
	}
	switch {
	case o.Accepts():
		q.Effects.accepted++
		q.leave(it, o.Fate())
	case c != nil && c.forgets(it.Has(Shared)):
		q.leave(it, fate.Ended)
	case o == Reject:
		q.die(*it, Rejected)
	case o == SetAside && q.options.work().IsSubQueue: // it stays there, where no consumer gets it again
		q.takeBack(it, Defer, left, false)
	case o == SetAside:
		q.die(*it, Failed)
	default:
		q.takeBack(it, o, left, o == Release && c != nil && c.gone)
	}
}

// takeBack lets a returned item wait again, unless it is over the delivery limit. An unseen item was only on its way to a consumer.
func (q *Queue) takeBack(it *Item, o Outcome, left []byte, unseen bool) {
	counts := q.options.counts(o)
	if counts {
		it.Count++
	}
	if it.Durable && (counts || left != nil || !it.Returned) {
		q.Effects.addReturn(it, left)
	}
	it.markReturned(&q.options)
	switch {
	case o == Defer:
		it.SetFlag(Deferred, true)
		q.Effects.addAside(it, Forever)
	case counts && q.options.HasDeliveryLimit && it.Count > q.options.DeliveryLimit:
		q.die(*it, DeliveryLimit)
		return
	case q.options.Work != nil && !unseen:
		if due := q.retryTime(it, o, left); due != 0 {
			q.Effects.addAside(it, due)
			q.putAside(*it, due)
			return
		}
	}
	q.put(*it)
}

// UndoSettle returns a settled item to the queue, when the log refused its settlement.
func (q *Queue) UndoSettle(it Item) {
	q.Effects.recordReturned(&it, &q.options)
	q.Restore(it)
}

// forgets reports whether a delivery, shared or not, can never return: the consumer then holds its item without the message.
func (c *Consumer) forgets(shared bool) bool { return c.final && !shared }

// hold adds an item to the consumer's unacknowledged ones, and returns its tag.
func (c *Consumer) hold(it *Item) uint64 {
	if c.forgets(it.Has(Shared)) {
		tag, kept := c.held.add(it)
		if !kept.IsStored() { // only its place takes memory
			c.queue.uncount(kept)
			c.held.bytes -= int64(kept.Size)
			kept.Size, kept.Head = 0, 0
			c.queue.count(kept)
		}
		kept.Message = nil
		return tag
	}
	it.own()
	tag, _ := c.held.add(it)
	return tag
}

// Throttle sets whether the consumer gets further deliveries only as it settles others.
func (c *Consumer) Throttle(on bool) {
	if c.throttle = 0; on {
		c.throttle = int32(c.held.live)
	}
	c.review()
}
