package management

import (
	"cmp"
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Bounds of one get. It ends with the message that reaches either, or before a message for which there is no memory.
const (
	maxGetCount = 10_000
	maxGetBytes = 16 << 20 // of the payloads as they are shown, and of the properties
)

var outcomes = map[client.AckMode]queue.Outcome{
	client.AckRequeue: queue.Release, client.Ack: queue.Accept, client.RejectRequeue: queue.Requeue, client.Reject: queue.Reject,
}

// Get takes messages from the head of a queue and settles them as the request says. It needs the permission to read the
// queue. Messages that return are marked as redelivered.
func (s *Service) Get(ctx context.Context, c *Caller, r client.GetRequest) ([]client.Message, error) {
	user, err := s.client(c, r.VirtualHost)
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
	source, err := user.Consume(r.Queue)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	messages, bytes := []client.Message{}, 0
	var tags []uint64
	for d, err := range source.Get(ctx) {
		if ctx.Err() != nil {
			break
		} else if err != nil {
			return nil, err
		}
		if err := c.Reserve(render.size(d.Message), "a message"); err != nil {
			if len(messages) == 0 {
				return nil, err
			}
			break // this message returns to the queue
		}
		m := render.describe(d.Message)
		m.Redelivered, m.DeliveryCount, m.Remaining = d.Returned, d.Count, d.Remaining
		messages, tags = append(messages, m), append(tags, d.Tag)
		if bytes += len(m.Payload) + len(d.Message.Properties); len(messages) >= min(r.Count, maxGetCount) || bytes >= maxGetBytes {
			break
		}
	}
	if ctx.Err() != nil {
		return nil, errcode.Wrap(errcode.Unavailable, "request ended before the messages were read", ctx.Err())
	}
	if outcome == queue.Release { // Close does that
		return messages, nil
	}
	return messages, source.Settle(context.WithoutCancel(ctx), outcome, tags...) // an error must not hide messages that are gone
}
