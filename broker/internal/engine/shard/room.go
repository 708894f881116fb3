package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"time"
)

// A FarSink is a sink that passes its deliveries on to the node of their client, in memory that many consumers share.
type FarSink interface {
	// AccountFor returns the memory for deliveries of a size.
	AccountFor(bytes int) *budget.Account
	// Promise is queue.Room.Add.
	Promise(bytes int)
}

// room is a Consumer as the owner of its state in the queue. Large deliveries wait in the queue until the sink has memory for them.
type room Consumer

var _ queue.Room = (*room)(nil)

func (r *room) accountFor(bytes int) *budget.Account {
	if far, ok := r.sink.(FarSink); ok {
		return far.AccountFor(bytes)
	}
	return r.sink.Account()
}

func (r *room) Fits(bytes int) bool { return r.accountFor(bytes).MayDeliver(int64(bytes)) }

func (r *room) Add(bytes int) {
	if far, ok := r.sink.(FarSink); ok {
		far.Promise(bytes)
		return
	}
	r.sink.Account().Promise(int64(bytes))
}

func (r *room) Await(bytes int) {
	(*Consumer)(r).WhenMayDeliver(r.accountFor(bytes), bytes, r.state.EndStarvation)
}

// WhenMayDeliver has the queue's owner call resume, and deliver, when an account has memory for so many bytes.
func (c *Consumer) WhenMayDeliver(a *budget.Account, bytes int, resume func()) {
	deliver := step(func(q *Queue, now int64) {
		resume()
		if q.shard == nil || q.active() {
			q.Items().Pump(now)
		}
	})
	a.WhenMayDeliver(int64(bytes), func() {
		q := c.queue
		if q.shard == nil {
			q.do(deliver)
			return
		}
		done := make(chan bool, 1)
		q.shard.Post(&taskOp{queue: q, task: task{request: deliver}, done: done})
		AwaitResumed(done)
	})
}

// resumeTimeout is how long one shard may keep the consumers of other shards in their line for memory.
const resumeTimeout = 20 * time.Millisecond

// AwaitResumed waits until a shard has served the first in a line for memory, so that the next in line sees the memory that is left.
func AwaitResumed(done <-chan bool) {
	select {
	case <-done:
	case <-time.After(resumeTimeout):
	}
}
