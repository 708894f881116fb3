package management

import (
	"cmp"
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Bounds of one get. It ends with the message that reaches either, or before one for which there is no memory.
const (
	maxGetCount = 10_000
	maxGetBytes = 16 << 20 // of the payloads as they are shown, and of the properties
)

var outcomes = map[client.AckMode]queue.Outcome{
	client.AckRequeue: queue.Release, client.Ack: queue.Accept, client.RejectRequeue: queue.Requeue, client.Reject: queue.Reject,
}

// newGetter returns a consumer for gets, as basic.get has one. Its Close returns unsettled messages to their places.
func newGetter(v *hub.VirtualHost, access *auth.Access, name string) (*hub.Consumer, error) {
	return v.Consume(access, name, hub.ConsumerOptions{Passive: true, Origin: noConnection}) // a passive consumer needs no sink
}

// checkRunning returns an error if the broker stops: a request that is under way outlives the queues, which then seem empty.
func checkRunning(q *hub.Queue) error {
	_, err := q.Exists()
	return err
}

// checkGetter is checkRunning after a Get, which also finds nothing if the leader of its queue does not answer.
func checkGetter(getter *hub.Consumer) error {
	if err := getter.GetError(); err != nil {
		return err
	}
	return checkRunning(getter.Queue())
}

// settle settles deliveries, and returns when the log has that.
func settle(c *hub.Consumer, o queue.Outcome, tags ...hub.Range) error {
	done := make(chan error, 1)
	c.SettleDurably(o, func(err error) { done <- err }, tags...)
	if err := <-done; err != nil {
		return errcode.Wrap(errcode.Unavailable, "cannot settle messages of queue '"+c.Queue().Name()+"': "+err.Error(), err)
	}
	return nil
}

// Get takes messages from the head of a queue and settles them as the request says. It needs the permission to read the
// queue. Messages that return are marked as redelivered.
func (s *Service) Get(ctx context.Context, c *Caller, r client.GetRequest) ([]client.Message, error) {
	v, access, err := s.connect(c, r.VirtualHost)
	if err != nil {
		return nil, err
	}
	render, err := renderingOf(r.Truncate, r.Encoding)
	outcome, known := outcomes[cmp.Or(r.AckMode, client.AckRequeue)]
	switch {
	case err != nil:
		return nil, err
	case !known:
		return nil, errcode.Errorf(errcode.Invalid, "ackMode %q is not one of %s, %s, %s and %s", r.AckMode, client.AckRequeue, client.Ack, client.RejectRequeue, client.Reject)
	case r.Count < 0:
		return nil, errcode.Errorf(errcode.Invalid, "count is %d: it may not be negative", r.Count)
	}
	getter, err := newGetter(v, access, r.Queue)
	if err != nil {
		return nil, err
	}
	defer getter.Close()
	messages, lastTag := []client.Message{}, uint64(0)
	for count, bytes := min(max(r.Count, 1), maxGetCount), 0; len(messages) < count && bytes < maxGetBytes && ctx.Err() == nil; {
		d, remaining, ok := getter.Get()
		if !ok || d.Message == nil {
			if err := checkGetter(getter); err != nil {
				return nil, err
			}
			break
		}
		if err := c.Reserve(render.size(d.Message), "a message"); err != nil {
			if len(messages) == 0 {
				return nil, err
			}
			break // this one returns to the queue
		}
		m := render.describe(d.Message)
		m.Redelivered, m.DeliveryCount, m.Remaining = d.Returned, d.Count, remaining
		messages, lastTag = append(messages, m), d.Tag
		bytes += len(m.Payload) + len(d.Message.Properties)
	}
	if ctx.Err() != nil {
		return nil, errcode.Wrap(errcode.Unavailable, "request ended before the messages were read", ctx.Err())
	}
	if lastTag == 0 || outcome == queue.Release {
		return messages, nil
	}
	return messages, settle(getter, outcome, hub.Range{From: 1, To: lastTag})
}
