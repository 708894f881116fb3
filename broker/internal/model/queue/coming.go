package queue

// A last-value queue that refuses messages when it is full counts those on their way. Of those with one key only the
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
	if key == 0 || !q.options.LastValue || q.options.Overflow == DropHead {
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
		return // the queue did not refuse messages, or had no last values, when the message was on its way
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
