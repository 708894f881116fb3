package queue

// A Room is the memory into which the deliveries of a consumer are copied. If a consumer's Owner is one, it is asked whenever the
// deliveries since the last Effects.Take grow by another roomStep, so that small ones cost nothing.
type Room interface {
	// Fits reports whether there is memory for more bytes.
	Fits(bytes int) bool
	// Add counts bytes that were given to the consumer or, if negative, were delivered or dropped.
	Add(bytes int)
	// Await arranges a call of EndStarvation for when the bytes fit.
	Await(bytes int)
}

const roomStep = 16 << 10

// roomFor returns how many bytes of its Room a consumer holds for so many offered bytes.
func roomFor(offered int32) int {
	if offered < roomStep {
		return 0
	}
	return int(offered/roomStep+1) * roomStep
}

// roomNeeded returns how many more bytes of its Room the consumer needs for an item of a size; none for most items.
func (c *Consumer) roomNeeded(size uint32) (r Room, bytes int) {
	if !c.needsRoom(size) {
		return nil, 0
	}
	r, _ = c.Owner.(Room)
	return r, roomFor(c.offered+int32(size)+deliveryBytes) - roomFor(c.offered)
}

// needsRoom reports whether an item of a size takes the consumer's offered bytes into another step.
func (c *Consumer) needsRoom(size uint32) bool {
	return c.offered^(c.offered+int32(size)+deliveryBytes) >= roomStep
}

// starves reports whether the consumer has no memory for an item. It then gets nothing until its pending deliveries are passed on or,
// if it has none, until EndStarvation.
func (c *Consumer) starves(size uint32) bool {
	r, bytes := c.roomNeeded(size)
	if r == nil || r.Fits(bytes) {
		return false
	}
	c.starved = true
	c.review()
	if len(c.pending.all()) > 0 {
		c.queue.more = true
	} else {
		r.Await(bytes)
	}
	return true
}

// NextSize returns the size of the item that Get would return, or the mean size in a queue with groups.
func (q *Queue) NextSize() int64 {
	switch {
	case q.groups != nil || q.HasExclusiveGroups():
		return q.Bytes() / int64(max(1, q.Ready()))
	case q.ready == 0:
		return 0
	}
	return int64(q.favoured.next(q.levels, &q.options).front().Size)
}

// NextIsStored reports whether the next item has its message only on the disk.
func (q *Queue) NextIsStored() bool {
	return q.ready > 0 && !q.HasExclusiveGroups() && q.favoured.next(q.levels, &q.options).front().Message == nil
}

// EndStarvation lets a consumer try again after Room.Await. It gets nothing before the next Pump.
func (c *Consumer) EndStarvation() {
	c.starved = false
	c.review()
}

// clearPending follows the delivery or the loss of the pending deliveries.
func (c *Consumer) clearPending() {
	if c.offered >= roomStep {
		if r, ok := c.Owner.(Room); ok {
			r.Add(-roomFor(c.offered))
		}
	}
	c.pending.end(&deliveryLender)
	c.offered, c.starved = 0, false
}
