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
func (q *Queue) spareOf(key uint64, c coming) (places int, bytes int64) {
	if c.n == 0 {
		return 0, 0
	}
	places, bytes = c.n-1, c.bytes-c.size
	if newest := q.last[key]; newest.waits {
		places, bytes = places+1, bytes+int64(newest.size)
	}
	return places, bytes
}

// AddPending records that a message with a key is on its way.
func (q *Queue) AddPending(key uint64, size uint32) {
	if key == 0 || !q.options.LastValue || q.options.Overflow == DropHead {
		return
	}
	q.recount(key, func() {
		c := q.coming[key]
		if q.coming == nil {
			q.coming = make(map[uint64]coming)
		}
		q.coming[key] = coming{n: c.n + 1, bytes: c.bytes + int64(size), size: int64(size)}
	})
}

// RemovePending is the reverse of AddPending.
func (q *Queue) RemovePending(key uint64, size uint32) {
	if q.coming[key].n == 0 {
		return // the queue did not refuse messages, or had no last values, when the message was on its way
	}
	q.recount(key, func() {
		c := q.coming[key]
		c.n, c.bytes = c.n-1, c.bytes-int64(size)
		if q.coming[key] = c; c.n == 0 {
			delete(q.coming, key)
		}
	})
}

// recount runs a function that changes which messages with a key wait or are on their way.
func (q *Queue) recount(key uint64, change func()) {
	places, bytes := q.spareOf(key, q.coming[key])
	q.spare, q.spareBytes = q.spare-places, q.spareBytes-bytes
	change()
	places, bytes = q.spareOf(key, q.coming[key])
	q.spare, q.spareBytes = q.spare+places, q.spareBytes+bytes
}
