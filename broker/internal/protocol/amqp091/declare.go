package amqp091

import (
	"context"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// arguments reads an argument table within the limits.
func (ch *channel) arguments(t frame.Table) (object.Arguments, error) {
	if err := t.Check(ch.conn.tableLimits()); err != nil {
		return nil, err
	}
	return t.Map(), nil
}

// queueName returns the queue that a method names; an empty name stands for the one declared last on the channel.
func (ch *channel) queueName(name string) (string, error) {
	switch {
	case name != "":
		return name, nil
	case ch.lastQueue == "":
		return "", errorf(frame.NotFound, "no previously declared queue")
	}
	return ch.lastQueue, nil
}

func (ch *channel) declareExchange(ctx context.Context, m *frame.ExchangeDeclare) error {
	if m.Exchange == "" {
		return errorf(frame.AccessRefused, "operation not permitted on the default exchange")
	}
	d := hub.ExchangeDeclaration{Name: m.Exchange, Passive: m.Passive}
	if !m.Passive {
		arguments, err := ch.arguments(m.Arguments)
		if err != nil {
			return err
		}
		if !slices.Contains(object.ExchangeTypes, m.Type) {
			return errorf(frame.PreconditionFailed, "unknown exchange type '%s'; there are %s", m.Type, strings.Join(object.ExchangeTypes, ", "))
		}
		d.Spec = object.ExchangeSpec{Type: m.Type, Durable: m.Durable, AutoDelete: m.AutoDelete, Internal: m.Internal, Arguments: arguments}
	}
	return ch.conn.Host.Exchanges.Declare(ctx, ch.conn.Access, d)
}

func (ch *channel) deleteExchange(ctx context.Context, m *frame.ExchangeDelete) error {
	if m.Exchange == "" {
		return errorf(frame.AccessRefused, "operation not permitted on the default exchange")
	}
	return ch.conn.Host.Exchanges.Delete(ctx, ch.conn.Access, m.Exchange, m.IfUnused)
}

func (ch *channel) declareQueue(ctx context.Context, m *frame.QueueDeclare) (err error) {
	if m.Queue == replyTo || strings.HasPrefix(m.Queue, replyTo+".") {
		return ch.declareReplies(m)
	}
	d := hub.QueueDeclaration{Name: m.Queue, Exclusive: m.Exclusive, Passive: m.Passive, Origin: ch.conn.Origin}
	if m.Passive {
		d.Name, err = ch.queueName(m.Queue)
	} else {
		d.Spec = object.QueueSpec{Durable: m.Durable, AutoDelete: m.AutoDelete}
		d.Spec.Arguments, err = ch.arguments(m.Arguments)
	}
	if err != nil {
		return err
	}
	q, err := ch.conn.Host.Queues.Declare(ctx, ch.conn.Access, d)
	if err != nil {
		return err
	}
	ch.lastQueue = q.Name()
	if m.NoWait {
		return nil
	}
	n := hub.CountQueue(ch.conn.Access, q)
	ch.send(&frame.QueueDeclareOk{Queue: q.Name(), MessageCount: uint32(n.Ready), ConsumerCount: uint32(n.Consumers)})
	return nil
}

// bind binds or unbinds.
func (ch *channel) bind(do func(context.Context, *auth.Access, hub.Binding) error, b hub.Binding, t frame.Table) (err error) {
	if !b.ToExchange {
		unnamed := b.Destination == "" && b.Key == ""
		if b.Destination, err = ch.queueName(b.Destination); err != nil {
			return err
		}
		if unnamed { // without queue and key, the key is the queue's name too. §1.7.2.3
			b.Key = b.Destination
		}
	}
	if b.Arguments, err = ch.arguments(t); err != nil {
		return err
	}
	b.Origin = ch.conn.Origin
	return do(context.Background(), ch.conn.Access, b)
}

func (ch *channel) purge(m *frame.QueuePurge) error {
	name, err := ch.queueName(m.Queue)
	if err != nil {
		return err
	}
	n, err := ch.conn.Host.Queues.Purge(ch.conn.Access, name, ch.conn.Origin)
	return ch.answer(err, m.NoWait, &frame.QueuePurgeOk{MessageCount: uint32(n)})
}

func (ch *channel) deleteQueue(ctx context.Context, m *frame.QueueDelete) error {
	name, err := ch.queueName(m.Queue)
	if err != nil {
		return err
	}
	n, err := ch.conn.Host.Queues.Delete(ctx, ch.conn.Access, name, ch.conn.Origin, m.IfUnused, m.IfEmpty)
	return ch.answer(err, m.NoWait, &frame.QueueDeleteOk{MessageCount: uint32(n)})
}
