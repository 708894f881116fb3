package queue

// Receive marks those deliveries of tags from to to that the consumer still holds as received.
func (c *Consumer) Receive(from, to uint64) {
	c.held.visit(from, to, func(it *Item) {
		if it.Received {
			return
		}
		it.Received, it.Returned, it.Expiry = true, true, 0
		if it.Durable {
			c.queue.Effects.addReceived(it)
		}
	})
}

// ResetReceived makes the next TakeReceived return all marked items: the log refused them.
func (q *Queue) ResetReceived() {
	q.Effects.TakeReceived()
	q.Each(func(it *Item) {
		if it.Received && it.Durable {
			q.Effects.addReceived(it)
		}
	})
}

// MarkReceived marks ready items with IDs from first to last as received, from the log.
func (q *Queue) MarkReceived(first, last uint64) {
	for _, it := range q.extractCounted(first, last) {
		it.Received, it.Returned, it.Expiry = true, true, 0
		q.put(it)
	}
}
