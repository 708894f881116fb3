package queue

import "github.com/turnstone-mq/turnstone/broker/internal/model/message"

// Estimates of the memory that a stored item takes without its body, in bytes. Items that are not packed count as message.Overhead,
// since the cache may keep their messages.
const (
	packedBytes    = 12 // in a page, with the position of its entry if it has one to itself
	unsettledBytes = 160
)

// IndexBytes estimates the memory of the places of the items, waiting or with consumers.
func (q *Queue) IndexBytes() int64 {
	n := int64(q.unacked) * unsettledBytes
	for i := range q.levels {
		l := &q.levels[i]
		unpacked := min(l.head.len()+l.tail.len(), 2*maxUnpacked) // more are not stored, and MemoryBytes has their places
		n += int64(unpacked)*message.Overhead + int64(l.n-unpacked)*packedBytes
	}
	return n
}

// Throttle sets whether the consumer gets further deliveries only as it settles others.
func (c *Consumer) Throttle(on bool) {
	if c.throttle = 0; on {
		c.throttle = int32(c.held.live)
	}
	c.review()
}

func (c *Consumer) throttled() bool { return c.throttle > 0 && c.held.live >= int(c.throttle) }
