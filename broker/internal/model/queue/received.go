package queue

// Receive marks those deliveries of tags from to to that the consumer still holds as received.
func (q *Queue) Receive(c *Consumer, from, to uint64) {
	c.held.visit(from, to, func(it *Item) {
		if it.Received {
			return
		}
		it.Received, it.Returned, it.Expiry = true, true, 0
		if it.Durable {
			q.received = append(q.received, *it)
		}
	})
}

// TakeReceived returns the durable items that were marked since the last call, for the log. It is valid until the
// next call of a method.
func (q *Queue) TakeReceived() []Item {
	r := q.received
	q.received = q.received[:0]
	return r
}

// HasReceived reports whether TakeReceived would return an item.
func (q *Queue) HasReceived() bool { return len(q.received) > 0 }

// ResetReceived makes the next TakeReceived return all marked items: the log refused them.
func (q *Queue) ResetReceived() {
	q.received = q.received[:0]
	q.Each(func(it *Item) {
		if it.Received && it.Durable {
			q.received = append(q.received, *it)
		}
	})
}

// MarkReceived marks ready items with IDs from first to last as received, from the log.
func (q *Queue) MarkReceived(first, last uint64) {
	var found []Item
	q.Remove(first, last, func(it *Item) { found = append(found, *it) })
	for _, it := range found {
		it.Received, it.Returned, it.Expiry = true, true, 0
		q.put(it)
	}
}
