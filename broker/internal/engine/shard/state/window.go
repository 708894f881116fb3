package state

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// A Window has the IDs of the messages that a queue has taken recently, for the detection of duplicates. A nil Window is empty.
type Window struct {
	byItem ordered.Map[uint64, seen]
	bySlot map[record.IDSlot]uint64 // the items
	byEnd  ordered.Set[ending]      // not in the order of the items, since the duration of a window can change
}

type ending struct {
	until int64
	item  uint64
}

func newWindow() *Window {
	less := func(a, b ending) bool { return a.until < b.until || a.until == b.until && a.item < b.item }
	return &Window{byItem: ordered.NewMap[uint64, seen](), bySlot: make(map[record.IDSlot]uint64), byEnd: ordered.NewSet(less)}
}

type seen struct {
	hash  record.IDHash
	until int64
}

// SeenBytes estimates the memory of one ID.
const SeenBytes = 144

// Find returns the item that had an ID, if its window has not ended.
func (w *Window) Find(now int64, hash record.IDHash) (item uint64, ok bool) {
	if w == nil {
		return 0, false
	}
	item = w.bySlot[hash.Slot()]
	s, ok := w.byItem.Get(item)
	return item, ok && s.hash == hash && s.until > now
}

// End returns when the window of an ID ends, with the IDs counted from zero in that order. It is zero if there are not so many.
func (w *Window) End(nth int) int64 {
	if w == nil {
		return 0
	}
	e, _ := w.byEnd.GetAt(nth)
	return e.until
}

// Len returns how many IDs the window has.
func (w *Window) Len() int {
	if w == nil {
		return 0
	}
	return w.byItem.Len()
}

// Bytes estimates the memory of the window.
func (w *Window) Bytes() int64 { return int64(w.Len()) * SeenBytes }

// see adds an ID, in place of an earlier one with the same slot.
func (q *Queue) see(rec *record.Seen) {
	if q.Seen != nil {
		q.unsee(q.Seen.bySlot[rec.Hash.Slot()])
		q.unsee(rec.Item)
	}
	if q.Seen == nil {
		q.Seen = newWindow()
	}
	w := q.Seen
	w.byItem.Set(rec.Item, seen{rec.Hash, rec.Until})
	w.byEnd.Set(ending{rec.Until, rec.Item})
	w.bySlot[rec.Hash.Slot()], q.LastID = rec.Item, max(q.LastID, rec.Item) // the log may lack the item, whose ID must not be given again
}

// unsee removes the ID of an item, if the window has it.
func (q *Queue) unsee(item uint64) {
	if q.Seen == nil {
		return
	}
	if s, ok := q.Seen.byItem.Delete(item); ok {
		delete(q.Seen.bySlot, s.hash.Slot())
		q.Seen.byEnd.Delete(ending{s.until, item})
	}
	if q.Seen.byItem.Len() == 0 {
		q.Seen = nil // its map may have been large
	}
}

func (q *Queue) forgetSeen(before int64) {
	for q.Seen != nil && q.Seen.End(0) < before {
		e, _ := q.Seen.byEnd.Min()
		q.unsee(e.item)
	}
}

// StateBytes estimates the memory of the queue's annotations, its states of groups and its duplicate window.
func (q *Queue) StateBytes() int64 {
	n := q.Items.StateBytes() + q.Seen.Bytes()
	if pending := q.Dead.Pending(); pending != nil {
		n += pending.StateBytes()
	}
	return n
}
