package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A CountedSink is a Sink that copies deliveries into counted memory. Large deliveries wait in their queue until it has room for them.
type CountedSink interface {
	Sink
	// Account returns the account of the sink's connection.
	Account() *budget.Account
}

// accountOf returns the account of a sink; nil, which has room for everything, if it is no CountedSink.
func accountOf(s Sink) *budget.Account {
	if counted, ok := s.(CountedSink); ok {
		return counted.Account()
	}
	return nil
}

// room is a Consumer as the owner of its state in the queue.
type room Consumer

var _ queue.Room = (*room)(nil)

// ownerOf returns the Consumer that a state belongs to.
func ownerOf(c *queue.Consumer) *Consumer { return (*Consumer)(c.Owner.(*room)) }

func (r *room) Fits(bytes int) bool { return accountOf(r.sink).MayDeliver(int64(bytes)) }
func (r *room) Add(bytes int)       { accountOf(r.sink).Promise(int64(bytes)) }

func (r *room) Await(bytes int) {
	state := r.state
	accountOf(r.sink).WhenMayDeliver(int64(bytes), func() {
		r.queue.do(func(q *Queue, now int64) { // it waits, so that the next in line sees what this one has taken
			if state.EndStarvation(); q.shard == nil || q.active() {
				q.state.Pump(now)
			}
		})
	})
}
