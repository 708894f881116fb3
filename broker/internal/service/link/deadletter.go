package link

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// deadLetters puts messages into a link's dead-letter queue, or returns them to its target, one at a time.
type deadLetters struct {
	queue    end.End
	userIDs  userIDs
	target   end.Target // nil while closed
	outcomes *end.Outcomes
	wake     end.Signal
}

// put returns when the queue has confirmed a message. The message is durable there, and does not expire.
func (d *deadLetters) put(ctx context.Context, m message.Message, reason error) error {
	makeDeadLetter(&m, reason, d.userIDs)
	return d.send(ctx, &m)
}

// send returns when the end has confirmed a message.
func (d *deadLetters) send(ctx context.Context, m *message.Message) (err error) {
	if d.target == nil {
		d.wake = end.NewSignal()
		d.outcomes = end.NewOutcomes(d.wake)
		target, err := d.queue.OpenTarget(ctx, d.outcomes)
		if err != nil {
			return err
		}
		d.target = target
	}
	d.outcomes.Expect(1)
	for err = d.target.Send(ctx, []*message.Message{m}); err == nil; {
		var answers []error
		if answers, err = d.outcomes.Take(nil); len(answers) > 0 {
			return answers[0]
		}
		select {
		case <-d.wake:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	d.close()
	return err
}

// makeDeadLetter gives a message a reason, makes it durable, and removes its expiry and its hops.
func makeDeadLetter(m *message.Message, reason error, allowed userIDs) {
	mapping.Edit(m, func(b *frame.Basic) {
		b.DeliveryMode, b.Expiration = frame.Persistent, nil
		b.Headers = b.Headers.Without(mapping.HeaderHops).Without(headerReturn).Without(mapping.HeaderError).With(mapping.HeaderError, shorten(reason))
	})
	m.Expiry = 0 // also one that no property shows
	allowed.restrict(m)
}

func (d *deadLetters) close() {
	if d.target != nil {
		d.target.Close()
		d.target = nil
	}
}
