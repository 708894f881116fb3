package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Consume adds a consumer to a queue; deliveries begin at once, possibly before Consume returns unless Paused is set.
func (qs *Queues) Consume(access *auth.Access, name string, o client.ConsumerOptions) (*client.Consumer, error) {
	if err := access.Read(auth.OnQueue, name); err != nil {
		return nil, err
	}
	q, err := qs.Get(name, o.Origin)
	if err != nil {
		return nil, err
	}
	if o.Passive && refusesGet(q.Spec().Arguments) {
		return nil, errcode.Errorf(errcode.Locked, "cannot obtain access to locked queue '%s' in vhost '%s'. basic.get operations are not supported by quorum queues with single active consumer", name, qs.host.Name())
	}
	return q.Join(o)
}

// refusesGet reports whether only the single active consumer may take messages. As in RabbitMQ, classic queues allow basic.get.
func refusesGet(a object.Arguments) bool {
	kind, _, _ := a.Text("x-queue-type")
	return kind == object.QueueQuorum && arguments.QueueOptions(a).SingleActive
}

// CountQueue returns the counts of a queue; zeros for a user without any permission on it.
func CountQueue(access *auth.Access, q *Queue) tally.QueueStats {
	if access.See(auth.OnQueue, q.Name()) != nil {
		return tally.QueueStats{}
	}
	return q.Count()
}
