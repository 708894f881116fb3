package queue

import (
	"cmp"
	"math"
	"slices"
)

// The consumers of a replicated queue may be on other nodes, and outlive its leader. Their nodes know each delivery by its tag and
// its item. A new leader holds the queue until they have reported them, and takes back deliveries that never arrived.

// A Run is Length deliveries whose tags and item IDs both rise by one.
type Run struct {
	Tag, ID uint64
	Length  uint32
	Count   uint32 // of their items when they were delivered
}

// Rewind undoes the deliveries to a consumer from a tag on, which is that of its next delivery. Their items are as they were before.
// Deliveries that Effects.Take has not passed on are dropped, whatever their tags. It reports whether items have come back.
func (c *Consumer) Rewind(tag uint64) (undone bool) {
	q := c.queue
	defer c.review()
	if len(c.pending.all()) > 0 {
		c.clearPending()
		q.Effects.touched = slices.DeleteFunc(q.Effects.touched, func(o *Consumer) bool { return o == c })
	}
	h := &c.held
	if tag = max(tag, 1); tag >= h.next {
		return false
	}
	h.each(tag, h.next-1, func(it *Item) {
		undone = true
		q.unacked--
		q.unlock(it)
		q.Totals.Delivered--
		if q.groups != nil && it.Key != 0 {
			q.groups.settled(q, it.Key)
		}
		q.put(*it)
	})
	h.first, h.next = min(h.first, tag), tag
	return undone
}

// Adopt gives a new consumer the deliveries that it has from another leader, as far as their items are ready. Its next delivery gets
// a tag, which is above those of the runs. Of two deliveries of one item the later counts: the item has returned in between.
func (c *Consumer) Adopt(runs []Run, next uint64) {
	q := c.queue
	c.held.first, c.held.next = next, next
	for _, r := range slices.Backward(runs) {
		c.claim(r)
	}
	c.review()
	if q.hasSingleActive() && c.held.live > 0 && c.takesItems() && (q.Consumers.single == nil || q.Consumers.single.held.live == 0) {
		q.Consumers.single = c
	}
}

// claim has a consumer hold the ready items of a run under their tags.
func (c *Consumer) claim(r Run) {
	between := func(from, to uint32) Run {
		return Run{Tag: r.Tag + uint64(from), ID: r.ID + uint64(from), Length: to - from, Count: r.Count}
	}
	first := uint32(0)
	for i := first; c.queue.work != nil && i < r.Length; i++ {
		if c.queue.hasMovedOn(r.ID+uint64(i), r.Count) {
			c.claimAll(between(first, i))
			first = i + 1
		}
	}
	c.claimAll(between(first, r.Length))
}

// hasMovedOn reports whether the delivery of an item with a count is known to have ended without its consumer, which a lock allows.
func (q *Queue) hasMovedOn(id uint64, count uint32) bool {
	e, isAside := q.work.aside.items.Get(id)
	return q.work.locks.of(id) != nil || isAside && (e.Has(Deferred|Scheduled) || q.LocksAll() && e.Count > count)
}

func (c *Consumer) claimAll(r Run) {
	if r.Length == 0 {
		return
	}
	q := c.queue
	last := r.ID + uint64(r.Length) - 1
	if q.work != nil { // the log may lack the end of a retry
		for _, id := range q.work.aside.find(r.ID, last, math.MaxInt, func(e *asideItem) bool { return e.due != 0 }) {
			q.endRetry(id)
		}
	}
	for _, it := range q.extractCounted(r.ID, last) {
		if r.Count > it.Count { // the log lacks a return
			it.Count = r.Count
			q.Effects.addReturn(&it, nil)
			it.markReturned(&q.options)
		}
		tag := r.Tag + it.ID - r.ID
		if q.LocksAll() && it.Count > r.Count || !c.mayHold(&it) || !c.held.restore(tag, it) {
			q.put(it)
			continue
		}
		if q.unacked++; c.locksDeliveries() {
			c.lockHeld(&it, tag)
		}
		if q.groups != nil && it.Key != 0 {
			q.groups.adopt(q, c, &it)
		}
	}
}

// restore adds a delivery with an old tag, unless the tag is in use.
func (h *holding) restore(tag uint64, it Item) bool {
	if _, used := h.old[tag]; used || tag == 0 || tag >= h.first {
		return false
	}
	if h.old == nil {
		h.old = make(map[uint64]Item)
	}
	h.old[tag] = it
	h.live++
	h.bytes += int64(it.Size)
	return true
}

// has reports whether a tag is held with an item.
func (h *holding) has(tag, id uint64) bool {
	if tag < h.first {
		it, ok := h.old[tag]
		return ok && it.ID == id
	}
	return tag < h.next && h.slot(tag).live && h.slot(tag).item.ID == id
}

// adopt is given for a delivery of another leader. A group of which two consumers hold items ends when all are settled.
func (g *groups) adopt(q *Queue, c *Consumer, it *Item) {
	g.given(q, c, it)
	if o := g.of(it.Key); o.consumer != c || !c.Active() {
		o.ends = true
	}
}

// Locate calls fn for the parts of a run with the consumer that holds them, and returns how many deliveries these are. Items that
// c, which may be nil, does not hold but that are ready go to a consumer that is made for them. They were delivered by another
// leader, or have returned while their node was absent. Done ends that consumer; the caller has settled the items by then, or they
// are ready again. A queue with locks makes no such consumer: their locks have ended.
func (q *Queue) Locate(c *Consumer, r Run, fn func(*Consumer, Range)) (n int, done func()) {
	var standIn *Consumer
	for r.Length > 0 {
		part, held := r, c != nil && c.held.has(r.Tag, r.ID)
		for part.Length = 1; part.Length < r.Length; part.Length++ {
			if held != (c != nil && c.held.has(r.Tag+uint64(part.Length), r.ID+uint64(part.Length))) {
				break
			}
		}
		tags := Range{From: r.Tag, To: r.Tag + uint64(part.Length) - 1}
		if held {
			n += int(part.Length)
			fn(c, tags)
		} else if !q.LocksAll() {
			if standIn == nil {
				standIn = q.AddConsumer(ConsumerOptions{Passive: true})
				end := r.Tag + uint64(r.Length)
				standIn.held.first, standIn.held.next = end, end
			}
			before := standIn.held.live
			standIn.claim(part)
			n += standIn.held.live - before
			fn(standIn, tags)
		}
		r.Tag, r.ID, r.Length = tags.To+1, r.ID+uint64(part.Length), r.Length-part.Length
	}
	if standIn == nil {
		return n, func() {}
	}
	return n, func() { standIn.Remove(Release) }
}

// SettleRun settles the deliveries of a run wherever Locate finds them, and reports whether it has found all; annotate may be nil.
// A leader delivers a returned item before the log has the return, so its successor may learn of the later delivery first. The return
// then counts once, and keeps its annotations.
func (q *Queue) SettleRun(c *Consumer, r Run, o Outcome, annotate AnnotateFunc) (all bool) {
	if annotate != nil && q.OnHold && !o.Accepts() {
		q.annotateAdopted(c, r, annotate)
	}
	n, done := q.Locate(c, r, func(holder *Consumer, tags Range) {
		if holder != c {
			holder.held.visit(tags.From, tags.To, func(it *Item) {
				if it.Count > r.Count && q.options.counts(o) {
					it.Count--
				}
			})
		}
		holder.SettleAnnotated(tags.From, tags.To, o, annotate)
	})
	done()
	return n == int(r.Length)
}

// counts reports whether an outcome raises the count of an item.
func (o *Options) counts(outcome Outcome) bool {
	return (outcome == Fail || outcome == Defer || outcome == Requeue && (o.HasDeliveryLimit || o.CountReturns)) && !o.work().IsSubQueue
}

// annotateAdopted annotates the items of a run that other consumers than c hold.
func (q *Queue) annotateAdopted(c *Consumer, r Run, of AnnotateFunc) {
	annotator := annotator{of: of}
	for other := range q.Consumers.all() {
		if other == c {
			continue
		}
		other.held.items(func(it *Item) {
			if it.ID < r.ID || it.ID-r.ID >= uint64(r.Length) {
				return
			}
			if text := annotator.annotate(&q.Annotations, it); text != nil {
				q.Effects.addReturn(it, text)
				it.markReturned(&q.options)
			}
		})
	}
}

// Progress is the state of a consumer, beside its deliveries, that its node brings to another leader.
type Progress struct {
	Given, UpTo uint32   // of its credit; see Grant
	Drain, Ask  bool     // the last grant has no answer yet
	Again       []uint64 // see Redeliver
	OnlyAgain   bool
	Marks       Marks
}

// Continue sets the progress of a consumer.
func (c *Consumer) Continue(p Progress) {
	if c.credit.counted {
		c.credit.given = p.Given
		c.Grant(p.UpTo, p.Drain, p.Ask)
	}
	c.repeatNone()
	c.Redeliver(p.Again, p.OnlyAgain)
	if l := c.cursor; l != nil && l.browse {
		l.upTo, l.revisit = 0, nil
		for level := range l.next {
			l.next[level] = p.Marks.newest(&c.queue.options, level) + 1
		}
		c.review()
	}
}

// Sort puts the consumers of equal priority into the order in which they joined.
func (cs *Consumers) Sort(joined func(a, b *Consumer) int) {
	all := slices.SortedStableFunc(cs.all(), func(a, b *Consumer) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), joined(a, b))
	})
	cs.consumerTree = consumerTree{}
	for _, c := range all {
		cs.add(c)
	}
}

// Runs returns the deliveries that a consumer holds, in the order of their tags, and the tag of its next one.
func (c *Consumer) Runs() (runs []Run, next uint64) {
	for _, h := range c.Holdings() {
		runs = AppendRun(runs, Run{Tag: h.Tag, ID: h.ID, Length: 1})
	}
	return runs, max(c.held.next, 1)
}

// AppendRun appends a run, or adds it to the last one if it continues that.
func AppendRun(runs []Run, r Run) []Run {
	if n := len(runs); n > 0 {
		if last := &runs[n-1]; last.Count == r.Count && last.Tag+uint64(last.Length) == r.Tag && last.ID+uint64(last.Length) == r.ID {
			last.Length += r.Length
			return runs
		}
	}
	return append(runs, r)
}
