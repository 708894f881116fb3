package queue

// Unsettled returns how many deliveries the consumer holds.
func (c *Consumer) Unsettled() int { return c.held.live }
