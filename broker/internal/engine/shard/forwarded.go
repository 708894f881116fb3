package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/queue"

// SettleForwarded settles those messages of ListShared that still wait, if this node leads the queue.
func (q *Queue) SettleForwarded(listed []queue.Delivery) {
	q.do(func(q *Queue, _ int64) {
		for i := range listed {
			q.state.Discard(listed[i].ID)
		}
	})
}
