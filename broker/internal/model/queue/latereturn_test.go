package queue_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// TestReturnAfterTheNextDelivery: a new leader learns of the second delivery of an item before the return of the first.
func TestReturnAfterTheNextDelivery(t *testing.T) {
	first, second := queue.Run{Tag: 1, ID: 1, Length: 1}, queue.Run{Tag: 1, ID: 1, Length: 1, Count: 1}
	for _, releasedBefore := range []bool{false, true} {
		q := queue.New(queue.Options{})
		q.Restore(queue.Item{ID: 1, Durable: true})
		q.OnHold = true
		c := q.AddConsumer(queue.ConsumerOptions{Passive: true})
		if c.Adopt([]queue.Run{second}, 2); releasedBefore {
			q.SettleRun(c, second, queue.Release, nil)
		}
		q.SettleRun(nil, first, queue.Fail, func([]byte) []byte { return []byte("x") })
		c.Settle(1, 1, queue.Release)
		q.OnHold = false
		if d, _, _ := c.Get(0, queue.AnySize); d.Count != 1 || string(d.Annotations) != "x" {
			t.Errorf("released before: %t; the count is %d, the annotations are %q", releasedBefore, d.Count, d.Annotations)
		}
	}
}
