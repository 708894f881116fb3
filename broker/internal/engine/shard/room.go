package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/queue"

// room is a Consumer as the owner of its state in the queue. Large deliveries wait in the queue until the sink has memory for them.
type room Consumer

var _ queue.Room = (*room)(nil)

func (r *room) Fits(bytes int) bool { return r.sink.Account().MayDeliver(int64(bytes)) }
func (r *room) Add(bytes int)       { r.sink.Account().Promise(int64(bytes)) }

func (r *room) Await(bytes int) {
	state := r.state
	r.sink.Account().WhenMayDeliver(int64(bytes), func() {
		r.queue.do(func(q *Queue, now int64) { // it waits, so that the next in line sees what this one has taken
			if state.EndStarvation(); q.shard == nil || q.active() {
				q.Items().Pump(now)
			}
		})
	})
}
