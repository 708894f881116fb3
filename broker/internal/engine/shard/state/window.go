package state

import (
	"github.com/tidwall/btree"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A Window has the IDs of the messages that a queue has taken recently, for the detection of duplicates. A nil Window is empty.
type Window struct {
	byItem btree.Map[uint64, seen]
	byHash map[record.IDHash]uint64 // the items
}

type seen struct {
	hash  record.IDHash
	until int64
}

// seenBytes estimates the memory of one ID.
const seenBytes = 112

// Find returns the item that had an ID, if its window has not ended.
func (w *Window) Find(now int64, hash record.IDHash) (item uint64, ok bool) {
	if w == nil {
		return 0, false
	}
	item = w.byHash[hash]
	s, ok := w.byItem.Get(item)
	return item, ok && s.until > now
}

// Next returns when the oldest ID can be forgotten; zero if there is none.
func (w *Window) Next() int64 {
	if w == nil {
		return 0
	}
	_, s, _ := w.byItem.Min()
	return s.until
}

// Bytes estimates the memory of the window.
func (w *Window) Bytes() int64 {
	if w == nil {
		return 0
	}
	return int64(w.byItem.Len()) * seenBytes
}

// see adds an ID, in place of an earlier one with the same hash.
func (q *Queue) see(rec *record.Seen) {
	if q.Seen == nil {
		q.Seen = &Window{byHash: make(map[record.IDHash]uint64)}
	}
	w := q.Seen
	w.byItem.Delete(w.byHash[rec.Hash])
	w.byItem.Set(rec.Item, seen{rec.Hash, rec.Until})
	w.byHash[rec.Hash], q.LastID = rec.Item, max(q.LastID, rec.Item) // the log may lack the item, whose ID must not be given again
}

// unsee removes the ID of an item, if the window has it.
func (q *Queue) unsee(item uint64) {
	if q.Seen == nil {
		return
	}
	if s, ok := q.Seen.byItem.Delete(item); ok {
		delete(q.Seen.byHash, s.hash)
	}
	if q.Seen.byItem.Len() == 0 {
		q.Seen = nil // its map may have been large
	}
}

func (q *Queue) forgetSeen(before int64) {
	for q.Seen != nil && q.Seen.Next() < before {
		item, _, _ := q.Seen.byItem.Min()
		q.unsee(item)
	}
}

func (q *Queue) appendSeen(all []record.Seen) []record.Seen {
	if q.Seen != nil {
		q.Seen.byItem.Scan(func(item uint64, s seen) bool {
			all = append(all, record.Seen{Queue: q.ID, Item: item, Hash: s.hash, Until: s.until})
			return true
		})
	}
	return all
}
