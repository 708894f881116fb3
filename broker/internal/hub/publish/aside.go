package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A message that the broker cannot pass on to a durable queue goes to the queue's sub-queue, with the reason. A due message without any
// queue goes to the sub-queue of object.UnroutedQueue.

// SetAside is Publish to the sub-queue of object.UnroutedQueue, for the first message of a batch.
func (p *Publisher) SetAside(m *message.Message, why queue.DeathReason, token uint64) error {
	q, err := p.host.DeclareQueue(object.UnroutedQueue)
	if err != nil {
		return err
	}
	if err := p.batch.Admit(); err != nil {
		return err
	}
	to, ok := p.asideFor(q, why)
	if !ok {
		return errcode.Errorf(errcode.Unavailable, "queue '%s' keeps no messages unless it is durable and all members are upgraded", object.UnroutedQueue)
	}
	i := p.batch.Add(m)
	p.batch.SetToken(token)
	p.add(i, &to, token)
	return nil
}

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
