package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// A message that the broker cannot pass on to a durable queue goes to the queue's sub-queue, with the reason. A due message without any
// queue goes to the sub-queue of object.UnroutedQueue.

// asideFor returns the destination that takes the messages which cannot go to a queue; false if there is none.
func (p *Publisher) asideFor(q *client.Queue, why queue.DeathReason) (d destination, ok bool) {
	if q == nil || !q.Durable() || q.IsSession() || p.host.State.Store().FeatureLevel() < feature.Fates {
		return d, false
	}
	sub := q.SubQueue()
	if sub == nil {
		return d, false
	}
	return destination{Target: p.batch.Target(sub), burial: record.Burial(0, why)}, true
}
