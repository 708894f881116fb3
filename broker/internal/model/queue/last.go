package queue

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
		q.leave(it)
		return false
	case newest != 0 && newest != it.ID:
		q.drop(newest)
	}
	lv.set(it.Key, value{id: it.ID, size: it.BodySize(), waits: true})
	return true
}

// drop removes an item if it is ready.
func (q *Queue) drop(id uint64) {
	for i := range q.levels {
		q.levels[i].removeRange(id, id, func(it *Item) {
			q.left(it)
			q.leave(it)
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
		q.drop(id)
	}
}

// Replaces reports whether an item with a key would replace one that is ready, with a consumer, or on its way.
func (lv *LastValues) Replaces(key uint64) bool {
	return key != 0 && (lv.newest[key].id != 0 || lv.coming[key].n > 0)
}
