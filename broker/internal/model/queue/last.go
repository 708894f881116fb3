package queue

import (
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// A last-value queue keeps only the newest of the waiting items with one Key: a new item replaces the previous one,
// which is settled as if it had been accepted. A consumer keeps its deliveries; if one is returned and a newer item
// exists, it is settled, too. Order is that of the newest ones.
//
// The index is made when the queue is pumped for the first time: items of the log are restored before that, and the
// log itself records which were replaced.

// LastValues is the index of a last-value queue.
type LastValues struct {
	newest     map[uint64]value  // the newest unsettled item, by Key; nil while the queue does not index them
	coming     map[uint64]coming // on their way, by Key; see AddPending
	spare      int               // the places that those do not need, and the bytes
	spareBytes int64
}

// value is the newest item of a key.
type value struct {
	id    uint64
	size  uint32
	waits bool // and is not with a consumer
}

// set sets the newest item of a key; the zero value is none.
func (lv *LastValues) set(key uint64, v value) {
	set := func() {
		if v.id == 0 {
			delete(lv.newest, key)
		} else {
			lv.newest[key] = v
		}
	}
	if lv.coming[key].n == 0 {
		set()
		return
	}
	lv.recount(key, set)
}

// noLongerWaits records that an item is not ready any more.
func (lv *LastValues) noLongerWaits(it *Item) {
	if lv.newest == nil || it.Key == 0 {
		return
	}
	if v := lv.newest[it.Key]; v.id == it.ID {
		v.waits = false
		lv.set(it.Key, v)
	}
}

// supersede makes an item that will wait replace the one with its key. It returns false if a newer one exists; this
// one is then settled.
func (lv *LastValues) supersede(q *Queue, it *Item) bool {
	newest := lv.newest[it.Key].id
	switch {
	case newest > it.ID:
		q.leave(it, fate.Replaced)
		return false
	case newest != 0 && newest != it.ID:
		lv.drop(q, newest)
	}
	lv.set(it.Key, value{id: it.ID, size: it.BodySize(), waits: true})
	return true
}

// drop removes an item if it is ready.
func (lv *LastValues) drop(q *Queue, id uint64) {
	for i := range q.levels {
		q.levels[i].removeRange(id, id, func(it *Item) {
			q.left(it)
			q.leave(it, fate.Replaced)
		})
	}
}

// index finds the last values among the ready items, and drops the others.
func (lv *LastValues) index(q *Queue) {
	lv.newest = make(map[uint64]value)
	var old []uint64
	for i := range q.levels {
		q.levels[i].packs = true
		q.levels[i].each(func(it *Item) {
			if it.Key == 0 {
				return
			}
			newest := lv.newest[it.Key].id
			if newest != 0 {
				old = append(old, min(newest, it.ID))
			}
			if it.ID > newest {
				lv.set(it.Key, value{id: it.ID, size: it.BodySize(), waits: true})
			}
		})
	}
	for _, id := range old {
		lv.drop(q, id)
	}
}

// Replaces reports whether an item with a key would replace one that is ready, with a consumer, or on its way.
func (lv *LastValues) Replaces(key uint64) bool {
	return key != 0 && (lv.newest[key].id != 0 || lv.coming[key].n > 0)
}

// A last-value queue counts the messages on their way, in case it must refuse one. Of those with one key only the
// newest will wait, in the place of the one that waits already: the others need no room.

// coming counts the messages with one key that are on their way to the queue.
type coming struct {
	n     int
	bytes int64 // of all of them
	size  int64 // of the newest
}

// spareOf returns how many places and bytes the messages on their way with a key do not need.
func (lv *LastValues) spareOf(key uint64, c coming) (places int, bytes int64) {
	if c.n == 0 {
		return 0, 0
	}
	places, bytes = c.n-1, c.bytes-c.size
	if newest := lv.newest[key]; newest.waits {
		places, bytes = places+1, bytes+int64(newest.size)
	}
	return places, bytes
}

// AddPending records that a message with a key is on its way.
func (q *Queue) AddPending(key uint64, size uint32) {
	if key == 0 || !q.options.LastValue {
		return
	}
	q.LastValues.recount(key, func() {
		c := q.LastValues.coming[key]
		if q.LastValues.coming == nil {
			q.LastValues.coming = make(map[uint64]coming)
		}
		q.LastValues.coming[key] = coming{n: c.n + 1, bytes: c.bytes + int64(size), size: int64(size)}
	})
}

// RemovePending is the reverse of AddPending.
func (lv *LastValues) RemovePending(key uint64, size uint32) {
	if lv.coming[key].n == 0 {
		return // the queue had no last values when the message was on its way
	}
	lv.recount(key, func() {
		c := lv.coming[key]
		c.n, c.bytes = c.n-1, c.bytes-int64(size)
		if lv.coming[key] = c; c.n == 0 {
			delete(lv.coming, key)
		}
	})
}

// recount runs a function that changes which messages with a key wait or are on their way.
func (lv *LastValues) recount(key uint64, change func()) {
	places, bytes := lv.spareOf(key, lv.coming[key])
	lv.spare, lv.spareBytes = lv.spare-places, lv.spareBytes-bytes
	change()
	places, bytes = lv.spareOf(key, lv.coming[key])
	lv.spare, lv.spareBytes = lv.spare+places, lv.spareBytes+bytes
}
