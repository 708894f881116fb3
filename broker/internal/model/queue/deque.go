package queue

import (
	"math/bits"
	"sort"
)

// deque holds items in the order of their IDs, in a ring that grows and shrinks by powers of two. Items leave at the
// front and come at the back; a returned one goes to the place of its ID.
//
// Items come back and are removed in rows, as when a consumer ends or selects. So the ring keeps a gap where it was last
// changed in the middle, and the next change moves only the items in between. Moving those up to the nearer end each time
// would take a time quadratic in the length of the row.
type deque struct {
	ring []Item
	head int
	n    int

	// There are gap free places before the item with the index gapAt. If there are any, items lie on both sides of them.
	gap, gapAt int
}

const smallestRing = 8

func (d *deque) len() int     { return d.n }
func (d *deque) front() *Item { return d.place(0) }

func (d *deque) at(i int) *Item {
	if i >= d.gapAt {
		i += d.gap
	}
	return d.place(i)
}

// place returns a place of the ring, counted from the head. The gap's places count too.
func (d *deque) place(i int) *Item { return &d.ring[(d.head+i)&(len(d.ring)-1)] }

// insert puts an item into the place of its ID and returns 1 if it replaces one there.
func (d *deque) insert(it Item) (replaced int) {
	if d.n+d.gap == len(d.ring) {
		d.resize()
	}
	switch {
	case d.n == 0 || d.place(d.n+d.gap-1).ID < it.ID:
		*d.place(d.n + d.gap) = it
	case it.ID < d.front().ID:
		d.head = (d.head - 1) & (len(d.ring) - 1)
		d.gapAt++
		*d.front() = it
	default:
		return d.insertAt(d.search(it.ID), it)
	}
	d.n++
	return 0
}

// insertAt puts an item between two others, or replaces one.
func (d *deque) insertAt(i int, it Item) (replaced int) {
	if d.at(i).ID == it.ID {
		*d.at(i) = it
		return 1
	}
	if d.bringGap(i); d.gap == 0 {
		d.openGap(i)
	}
	*d.place(i) = it
	d.n, d.gap, d.gapAt = d.n+1, d.gap-1, i+1
	return 0
}

// openGap makes a gap before an item from the nearer end, with a place for each item that this moves, as far as there is room.
func (d *deque) openGap(i int) {
	d.gap, d.gapAt = min(i, d.n-i, len(d.ring)-d.n), d.n
	if i < d.n/2 {
		d.head, d.gapAt = (d.head-d.gap)&(len(d.ring)-1), 0
	}
	d.moveGap(i)
}

// bringGap moves the gap before an item, or closes it if that moves fewer items.
func (d *deque) bringGap(i int) {
	if d.gap == 0 {
		return
	}
	end := 0
	if d.gapAt > d.n/2 {
		end = d.n
	}
	if max(i-d.gapAt, d.gapAt-i) <= min(d.gapAt, d.n-d.gapAt) {
		d.moveGap(i)
		return
	}
	d.moveGap(end)
	d.dropOuterGap()
}

func (d *deque) moveGap(to int) {
	for ; d.gapAt < to; d.gapAt++ {
		*d.place(d.gapAt), *d.place(d.gapAt + d.gap) = *d.place(d.gapAt + d.gap), Item{}
	}
	for ; d.gapAt > to; d.gapAt-- {
		*d.place(d.gapAt - 1 + d.gap), *d.place(d.gapAt - 1) = *d.place(d.gapAt - 1), Item{}
	}
}

// dropOuterGap ends a gap that has reached the front or the back.
func (d *deque) dropOuterGap() {
	switch d.gapAt {
	case 0:
		d.head, d.gap = (d.head+d.gap)&(len(d.ring)-1), 0
	case d.n:
		d.gap = 0
	}
}

// search returns the index of the first item whose ID is not below id.
func (d *deque) search(id uint64) int {
	if d.n == 0 || id > d.at(d.n-1).ID {
		return d.n
	}
	// IDs rise, so the item cannot lie before this index. It lies there if none behind it was removed, as is usual.
	from := d.n - 1 - int(min(d.at(d.n-1).ID-id, uint64(d.n-1)))
	if d.at(from).ID >= id {
		return from
	}
	return from + sort.Search(d.n-from, func(i int) bool { return d.at(from+i).ID >= id })
}

func (d *deque) has(id uint64) bool {
	i := d.search(id)
	return i < d.n && d.at(i).ID == id
}

func (d *deque) popFront() Item {
	it := d.takeFront()
	d.shrink()
	return it
}

// refill gives an empty deque n items in order, which fill appends to the slice that it gets.
func (d *deque) refill(n int, fill func(room []Item) []Item) {
	if size := max(smallestRing, 1<<bits.Len(uint(n-1))); len(d.ring) != size {
		d.ring = make([]Item, size)
	}
	d.head, d.gap, d.n = 0, 0, len(fill(d.ring[:0]))
}

// takeFront is popFront, but keeps the ring's size.
func (d *deque) takeFront() Item {
	it := *d.front()
	*d.front() = Item{}
	d.head = (d.head + 1) & (len(d.ring) - 1)
	d.n--
	if d.gap > 0 {
		d.gapAt--
		d.dropOuterGap()
	}
	return it
}

func (d *deque) popBack() Item {
	it := *d.at(d.n - 1)
	d.cut(d.n-1, d.n)
	return it
}

// removeRange removes the items with IDs from first to last, calls fn for each, and returns how many there were.
func (d *deque) removeRange(first, last uint64, fn func(*Item)) (removed int) {
	from := d.search(first)
	to := from
	for ; to < d.n && d.at(to).ID <= last; to++ {
		fn(d.at(to))
	}
	d.cut(from, to)
	return to - from
}

// cut removes the items with indexes from from to before to; their places join the gap.
func (d *deque) cut(from, to int) {
	if from == to {
		return
	}
	d.bringGap(from)
	for i := from; i < to; i++ {
		*d.place(i + d.gap) = Item{}
	}
	d.n, d.gap, d.gapAt = d.n-(to-from), d.gap+to-from, from
	d.dropOuterGap()
	d.shrink()
}

func (d *deque) each(fn func(*Item)) {
	for i := range d.n {
		fn(d.at(i))
	}
}

func (d *deque) shrink() {
	if len(d.ring) > smallestRing && d.n <= len(d.ring)/4 {
		d.resize()
	}
}

// resize moves the items to a ring without a gap that has room for at least half as many again.
func (d *deque) resize() {
	ring := make([]Item, max(smallestRing, 1<<bits.Len(uint(d.n+d.n/2))))
	for i := range d.n {
		ring[i] = *d.at(i)
	}
	d.ring, d.head, d.gap = ring, 0, 0
}
