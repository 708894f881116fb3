package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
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
	a.WhenMayDeliver(int64(bytes), func() {
		c.queue.do(func(q *Queue, now int64) { // it waits, so that the next in line sees what this one has taken
			resume()
			if q.shard == nil || q.active() {
				q.Items().Pump(now)
			}
		})
	})
}
