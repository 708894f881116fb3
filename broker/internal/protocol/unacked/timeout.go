package unacked

import (
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// CheckInterval is the interval in seconds of the check for overdue deliveries, and the most by which a delivery may be
// younger than the first of its run, whose time counts for all.
const CheckInterval = 5

// Timeout returns how long a consumer may hold a delivery, in milliseconds: the x-consumer-timeout of its queue, or else
// limits.consumerTimeoutMillis. Zero is for ever.
func Timeout(c *hub.Consumer, limits *config.Limits) int64 {
	if ms, ok := c.Queue().ConsumerTimeout(); ok {
		return ms
	}
	return limits.ConsumerTimeoutMillis
}

// Overdue returns a consumer that has held a delivery for its timeout in the second now, and that timeout; nil if there is
// none. Timeouts are in milliseconds, and zero is for ever.
func (s *Set[C]) Overdue(now uint32, timeout func(*C) int64) (c *C, ms int64) {
	for i := int(s.head); i < len(s.runs); i++ {
		r := &s.runs[i]
		held := int64(int32(now-r.since)) * 1000 // negative if it was delivered after the caller read the clock
		if held < CheckInterval*1000 {
			break // those behind it are younger
		}
		if r.live == 0 {
			continue
		}
		if ms := timeout(r.consumer); ms > 0 && held >= ms {
			return r.consumer, ms
		}
	}
	return nil, 0
}
