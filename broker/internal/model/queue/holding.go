package queue

import (
	"math/bits"
	"slices"
	"sync"
)

// holding has the unacknowledged deliveries of one consumer, by tag. Tags are dense, so the ring is indexed by them:
// settling is constant time in any order. When a few old tags stay behind while newer ones go, they move to a map,
// so that the ring does not grow with the distance.
type holding struct {
	ring  []held
	first uint64 // tag at ring[first&mask]; zero before the first delivery
	next  uint64 // the tag after the newest
	live  int
	bytes int64           // of the live items
	old   map[uint64]Item // tags below first
}

type held struct {
	item Item
	live bool
}

// add holds a copy of an item, which is valid until the next call of a method.
func (h *holding) add(it *Item) (tag uint64, kept *Item) {
	if h.next == 0 {
		h.first, h.next = 1, 1
	}
	if int(h.next-h.first) == len(h.ring) {
		h.grow()
	}
	tag = h.next
	s := h.slot(tag)
	s.item, s.live = *it, true
	h.next++
	h.live++
	h.bytes += int64(it.Size)
	return tag, &s.item
}

// The first sizes of the ring; larger ones double. A busy consumer goes through these with each batch, so their rings are pooled. An idle
// one must not keep a large ring, because nothing counts it.
const (
	smallHeldRing  = 16
	mediumHeldRing = 128
	largeHeldRing  = 1024
)

var (
	smallHeldRings  = sync.Pool{New: func() any { return new([smallHeldRing]held) }}
	mediumHeldRings = sync.Pool{New: func() any { return new([mediumHeldRing]held) }}
	largeHeldRings  = sync.Pool{New: func() any { return new([largeHeldRing]held) }}
)

// newHeldRing returns an empty ring with at least n places.
func newHeldRing(n int) []held {
	switch size := heldRingSize(n); size {
	case smallHeldRing:
		return smallHeldRings.Get().(*[smallHeldRing]held)[:]
	case mediumHeldRing:
		return mediumHeldRings.Get().(*[mediumHeldRing]held)[:]
	case largeHeldRing:
		return largeHeldRings.Get().(*[largeHeldRing]held)[:]
	default:
		return make([]held, size)
	}
}

// freeHeldRing takes back an empty ring.
func freeHeldRing(ring []held) {
	switch len(ring) {
	case smallHeldRing:
		smallHeldRings.Put((*[smallHeldRing]held)(ring))
	case mediumHeldRing:
		mediumHeldRings.Put((*[mediumHeldRing]held)(ring))
	case largeHeldRing:
		largeHeldRings.Put((*[largeHeldRing]held)(ring))
	}
}

// heldRingSize returns the size of the smallest ring with at least n places.
func heldRingSize(n int) int {
	switch {
	case n <= smallHeldRing:
		return smallHeldRing
	case n <= mediumHeldRing:
		return mediumHeldRing
	}
	return max(largeHeldRing, 1<<bits.Len(uint(n-1)))
}

// grow makes room for one more: it enlarges the ring when much of it is live, else moves the stragglers to the map.
func (h *holding) grow() {
	if h.live-len(h.old) < len(h.ring)/4 {
		h.evict(h.next)
		return
	}
	h.resize(len(h.ring) + 1)
}

// shrink replaces a ring that is nearly empty. Tags that do not fit into the new one move to the map.
func (h *holding) shrink() {
	if size := heldRingSize(4 * (h.live - len(h.old))); size < len(h.ring) {
		h.evict(h.next - min(h.next, uint64(size)))
		h.resize(size)
	}
}

// evict moves the deliveries before a tag to the map.
func (h *holding) evict(before uint64) {
	for ; h.first < before; h.first++ {
		if s := h.slot(h.first); s.live {
			if h.old == nil {
				h.old = make(map[uint64]Item)
			}
			h.old[h.first] = s.item
			*s = held{}
		}
	}
}

// resize moves the deliveries to a ring with at least n places.
func (h *holding) resize(n int) {
	ring := newHeldRing(n)
	for t := h.first; t < h.next; t++ {
		s := h.slot(t)
		ring[t&uint64(len(ring)-1)], *s = *s, held{}
	}
	freeHeldRing(h.ring)
	h.ring = ring
}

func (h *holding) slot(tag uint64) *held { return &h.ring[tag&uint64(len(h.ring)-1)] }

// get returns the item of a live tag.
func (h *holding) get(tag uint64) Item {
	if tag < h.first {
		return h.old[tag]
	}
	return h.slot(tag).item
}

// each removes the live tags from from to to, in order, and calls fn for them. The range is cut to the held tags, so
// that a client cannot make it long. The item is valid during the call, in which the consumer must get no delivery.
func (h *holding) each(from, to uint64, fn func(*Item)) {
	if len(h.old) > 0 {
		h.oldTags(from, to, func(t uint64) {
			it := h.old[t]
			if delete(h.old, t); len(h.old) == 0 {
				h.old = nil // it may have been large
			}
			h.live--
			h.bytes -= int64(it.Size)
			fn(&it)
		})
	}
	from, to = max(from, h.first), min(to, h.next-1)
	if h.next == 0 {
		return
	}
	for t := from; t <= to && h.live > 0; t++ {
		if s := h.slot(t); s.live {
			s.live = false
			h.live--
			h.bytes -= int64(s.item.Size)
			fn(&s.item)
			s.item.Message = nil
		}
	}
	for h.first < h.next && !h.slot(h.first).live {
		h.first++
	}
	if h.live-len(h.old) < len(h.ring)/16 {
		h.shrink()
	}
}

// visit calls fn for the live tags from from to to, without removing them; fn may change the item.
func (h *holding) visit(from, to uint64, fn func(*Item)) {
	if h.next == 0 {
		return
	}
	h.oldTags(from, to, func(t uint64) {
		it := h.old[t]
		fn(&it)
		h.old[t] = it
	})
	for t := max(from, h.first); t <= min(to, h.next-1); t++ {
		if s := h.slot(t); s.live {
			fn(&s.item)
		}
	}
}

// oldTags calls fn for the tags from from to to that the map has, in order. It reads the range or the map, whichever is shorter.
func (h *holding) oldTags(from, to uint64, fn func(tag uint64)) {
	if len(h.old) == 0 || from >= h.first {
		return
	}
	visit := func(t uint64) {
		if _, ok := h.old[t]; ok {
			fn(t)
		}
	}
	if to-from < uint64(len(h.old)) {
		for t := from; t <= to; t++ {
			visit(t)
		}
		return
	}
	tags := make([]uint64, 0, len(h.old))
	for t := range h.old {
		if t >= from && t <= to {
			tags = append(tags, t)
		}
	}
	slices.Sort(tags)
	for _, t := range tags {
		visit(t)
	}
}

// items calls fn for all held items; fn may change the item.
func (h *holding) items(fn func(*Item)) {
	for t, it := range h.old {
		fn(&it)
		h.old[t] = it
	}
	for t := h.first; t < h.next; t++ {
		if s := h.slot(t); s.live {
			fn(&s.item)
		}
	}
}
