package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// When memory is short, the owner evicts a queue. Durable items then drop the messages that the log has too. The owner writes the other
// messages to a scratch file, and their items are spilled: they have a Ref instead of a Message. The ready items are packed into pages.

// spilledBit marks the Index of a Ref that names a run of a scratch file. No log has so many entries.
const spilledBit = 1 << 63

// SpilledAt returns the Ref of a message at an offset in a run of a scratch file.
func SpilledAt(run uint64, at uint32) Ref { return Ref{Index: run | spilledBit, At: at} }

// Run returns the run of a spilled item's Ref.
func (r Ref) Run() uint64 { return r.Index &^ spilledBit }

// IsSpilled reports whether a scratch file has the item's message.
func (it *Item) IsSpilled() bool { return it.Ref.Index&spilledBit != 0 }

// IsStored reports whether the item's message can be read from its Ref.
func (it *Item) IsStored() bool { return it.Durable || it.IsSpilled() }

// A SpillFunc writes a message to a scratch file, and returns its place. It returns false if it takes no more messages for now.
type SpillFunc func(*message.Message) (Ref, bool)

// Evict frees as much memory as it can, and reports whether spill has taken all messages. It begins with the items that are needed last.
func (q *Queue) Evict(spill SpillFunc) (done bool) {
	e := eviction{queue: q, spill: spill}
	q.eachDelivered(func(it *Item) { e.evict(it) })
	if q.work != nil {
		e.evictAside(&q.work.aside)
	}
	for i := range q.levels {
		e.evictLevel(&q.levels[i])
	}
	return !e.refused
}

// An eviction is one call of Evict.
type eviction struct {
	queue   *Queue
	spill   SpillFunc
	refused bool // spill has returned false
}

// evict takes the message from an item, and reports whether it has.
func (e *eviction) evict(it *Item) bool {
	q := e.queue
	switch {
	case it.Message == nil:
		return false
	case it.Durable:
		q.Effects.freed += int64(it.Size)
		it.Message = nil
		return true
	case e.refused:
		return false
	}
	ref, ok := e.spill(it.Message)
	if !ok {
		e.refused = true
		return false
	}
	q.held -= it.held()
	ref.Share = it.Size // a page needs no bytes for this value
	it.Message, it.Ref = nil, ref
	return true
}

func (e *eviction) evictAside(a *aside) {
	var changed []asideItem
	a.items.Scan(func(_ uint64, item asideItem) bool {
		if e.evict(&item.Item) {
			changed = append(changed, item)
		}
		return true
	})
	for _, item := range changed {
		a.items.Set(item.ID, item)
		a.unordered = a.unordered || item.IsSpilled()
	}
}

func (e *eviction) evictLevel(l *level) {
	if l.len() == 0 {
		return
	}
	l.packAll()
	e.queue.Effects.takeFreed(l)
	for i, p := range slices.Backward(l.pages) {
		if p.items == nil || e.refused {
			continue
		}
		items := slices.Clone(p.items)
		for k := range items {
			e.evict(&items[k])
		}
		l.pages[i] = l.packed(items)
	}
	l.head.each(func(it *Item) { e.evict(it) })
}

// packAll packs all items but the first few, which front needs.
func (l *level) packAll() {
	l.merge()
	l.load()
	if l.head.len() > smallestRing || len(l.head.ring) > smallestRing {
		long := l.head
		l.head = deque{}
		for i := range min(long.len(), smallestRing) {
			l.head.insert(*long.at(i))
		}
		l.pages = append(l.appendPacked(nil, &long, l.head.len()), l.pages...)
	}
	l.pages = l.appendPacked(l.pages, &l.tail, 0)
	l.tail = deque{}
}

// appendPacked appends the items of a deque from an index on to some pages. It fills the last page first.
func (l *level) appendPacked(pages []*page, d *deque, from int) []*page {
	if from >= d.len() {
		return pages
	}
	items := make([]Item, 0, pageItems)
	if n := len(pages); n > 0 && pages[n-1].n < pageItems {
		items, pages = pages[n-1].appendItems(items), pages[:n-1]
	}
	for i := from; i < d.len(); i++ {
		items = append(items, *d.at(i))
		if len(items) == pageItems || i == d.len()-1 {
			pages, items = append(pages, l.packed(items)), items[:0]
		}
	}
	return pages
}

// release records that a spilled item has left for good. Its last delivery may still need the message.
func (e *Effects) release(it *Item) {
	if it.IsSpilled() {
		rare := e.addRare()
		rare.released = append(rare.released, it.Ref.Run())
	}
}

// TakeReleased returns the run of each spilled item that has left for good. The owner calls it after Take.
func (e *Effects) TakeReleased() (runs []uint64) {
	if e.rare != nil {
		runs, e.rare.released = e.rare.released, nil
	}
	return runs
}
