package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A WatchedSink is the sink of a consumer that ends when its user loses the right to it.
type WatchedSink interface {
	// Denied is called when the consumer has been stopped for that reason. It keeps its unsettled deliveries. Denied must not call the hub.
	Denied(why error)
}

// Watch makes a consumer last for as long as a check passes, in place of any earlier check.
func (qs *Queues) Watch(c *client.Consumer, sink WatchedSink, access *auth.Access, check review.Check) {
	c.OnStop(qs.hub.uses.Watch(review.Use{Access: access, Check: check, End: func(why error) {
		c.Stop()
		sink.Denied(why)
	}}))
}

// MayRead returns why a client may not have the messages of a queue; nil when it may, or when there is no such queue.
func (qs *Queues) MayRead(access *auth.Access, name string) error {
	if err := access.Read(auth.OnQueue, name); err != nil {
		return err
	}
	q := qs.Lookup(name)
	if q == nil {
		return nil
	}
	if parent := q.Unwrap().Parent(); parent != nil {
		q = client.QueueOf(parent)
	}
	return qs.host.Exchanges.mayReadOwnBindings(access, q)
}

// Reading returns MayRead for a queue as a check.
func (qs *Queues) Reading(name string) review.Check {
	return func(access *auth.Access) error { return qs.MayRead(access, name) }
}

// Consume adds a paused consumer to a queue, and watches it if its sink is a WatchedSink.
func (qs *Queues) Consume(access *auth.Access, name string, o client.ConsumerOptions) (*client.Consumer, error) {
	if err := qs.MayRead(access, name); err != nil {
		return nil, err
	}
	q, err := qs.Get(name, o.Origin)
	if err != nil {
		return nil, err
	}
	if o.Passive && refusesGet(q.Spec().Arguments) {
		return nil, errcode.Errorf(errcode.Locked, "cannot obtain access to locked queue '%s' in vhost '%s'. basic.get operations are not supported by quorum queues with single active consumer", name, qs.host.Name())
	}
	c, err := q.Join(o)
	if sink, ok := o.Sink.(WatchedSink); ok && err == nil {
		qs.Watch(c, sink, access, qs.Reading(name))
	}
	return c, err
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
