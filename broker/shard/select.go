package shard

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/crash"
	"github.com/turnstone-mq/turnstone/broker/message"
	"github.com/turnstone-mq/turnstone/broker/queue"
)

// filter applies sel to the queue's items, some of which have their bodies only in the log.
func (q *Queue) filter(sel queue.Filter) queue.Filter {
	if sel == nil || q.shard == nil {
		return sel
	}
	var whole queue.Item  // shared by all calls, which avoids an allocation
	var m message.Message // likewise
	return func(it *queue.Item) bool {
		if it.Message != nil {
			return sel(it)
		}
		if err := q.shard.bodies.ReadInto(&m, it.Ref); err != nil {
			q.shard.damaged(fmt.Errorf("queue %q in vhost %q: item %d: %w", q.name, q.host.name, it.ID, err))
			return false
		}
		whole = *it
		whole.Message = &m
		return sel(&whole)
	}
}

// toExamine reports whether Examine must be called and no call is scheduled.
func (q *Queue) toExamine() bool {
	if q.examining || !q.state.Examining() {
		return false
	}
	q.examining = true
	return true
}

// examineLater continues to examine the queue after its owner's other work.
func (q *Queue) examineLater() {
	step := func(q *Queue, now int64) {
		q.examining = false
		q.state.Examine(now)
	}
	if q.shard != nil {
		q.later(step)
		return
	}
	crash.Go(func() { q.later(step) }) // ends after one slice
}
