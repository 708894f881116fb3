package queue

// A last-value queue keeps only the newest of the waiting items with one Key: a new item replaces the previous one,
// which is settled as if it had been accepted. A consumer keeps its deliveries; if one is returned and a newer item
// exists, it is settled, too. Order is that of the newest ones.
//
// The index is made when the queue is pumped for the first time: items of the log are restored before that, and the
// log itself records which were replaced.

// value is the newest item of a key.
type value struct {
	id    uint64
	size  uint32
	waits bool // and is not with a consumer
}

// setLast sets the newest item of a key; the zero value is none.
func (q *Queue) setLast(key uint64, v value) {
	set := func() {
		if v.id == 0 {
			delete(q.last, key)
		} else {
			q.last[key] = v
		}
	}
	if q.coming[key].n == 0 {
		set()
		return
	}
	q.recount(key, set)
}

// noLongerWaits records that an item is not ready any more.
func (q *Queue) noLongerWaits(it *Item) {
	if q.last == nil || it.Key == 0 {
		return
	}
	if v := q.last[it.Key]; v.id == it.ID {
		v.waits = false
		q.setLast(it.Key, v)
	}
}

// supersede makes an item that will wait replace the one with its key. It returns false if a newer one exists; this
// one is then settled.
func (q *Queue) supersede(it *Item) bool {
	newest := q.last[it.Key].id
	switch {
	case newest > it.ID:
		q.leave(it)
		return false
	case newest != 0 && newest != it.ID:
		q.drop(newest)
	}
	q.setLast(it.Key, value{id: it.ID, size: it.BodySize(), waits: true})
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
func (q *Queue) index() {
	q.last = make(map[uint64]value)
	var old []uint64
	for i := range q.levels {
		q.levels[i].packs = true
		q.levels[i].each(func(it *Item) {
			if it.Key == 0 {
				return
			}
			newest := q.last[it.Key].id
			if newest != 0 {
				old = append(old, min(newest, it.ID))
			}
			if it.ID > newest {
				q.setLast(it.Key, value{id: it.ID, size: it.BodySize(), waits: true})
			}
		})
	}
	for _, id := range old {
		q.drop(id)
	}
}

// Replaces reports whether an item with a key would replace one that is ready, with a consumer, or on its way.
func (q *Queue) Replaces(key uint64) bool {
	return key != 0 && (q.last[key].id != 0 || q.coming[key].n > 0)
}
