package amqp10

import (
	"errors"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// subscriber returns the link as package address needs it.
func (l *outgoing) subscriber() address.Subscriber {
	c := l.session.conn
	return address.Subscriber{Resolver: c.nodes(), Authority: c.endpoint.Hub.Authority(), Container: c.container, Link: l.name}
}

// subscribe gives the link a queue of its own that is bound to an exchange, and is deleted with the link.
func (l *outgoing) subscribe(n address.Node, a *frame.Attach) (err error) {
	if l.owned, err = l.session.conn.nodes().CreateExclusive(); err != nil {
		return err
	}
	if err := l.subscriber().Bind(l.owned, n); err != nil {
		return err
	}
	return l.consume(l.owned, a, false)
}

// subscribeDurably gives the link a queue that stays when the link is detached, and is deleted when it is closed.
func (l *outgoing) subscribeDurably(n address.Node, a *frame.Attach, source *frame.Source) (err error) {
	if l.durable, err = l.subscriber().EnsureDurable(n, source, l.terminus.Release); err != nil {
		return err
	}
	return l.consume(l.durable, a, true)
}

// subscribeShared joins the queue of a shared subscription.
func (l *outgoing) subscribeShared(n address.Node, a *frame.Attach, source *frame.Source) error {
	lasts := a.Source.Durable != frame.DurabilityNone || a.Source.ExpiryPolicy == frame.ExpireNever
	l.filters.Restrict(source, n.Kind, lasts, l.session.conn.Origin)
	if err := l.holdNothing(source); err != nil {
		return err
	}
	if lasts {
		source.Durable, source.ExpiryPolicy = a.Source.Durable, frame.ExpireNever
	}
	name, err := l.subscriber().JoinShared(n, source, lasts, func(queue string) error { return l.consume(queue, a, false) })
	if err == nil && lasts {
		l.shared = name
	}
	return err
}

// holdNothing makes the link return its unsettled deliveries when it is detached: other links can take them.
func (l *outgoing) holdNothing(source *frame.Source) error {
	return l.setLifetime(&frame.Source{ExpiryPolicy: frame.ExpireLinkDetach}, source, nodeShared)
}

// leaveShared ends a shared subscription that lasts when its last link is closed. It returns the error for the peer if that has
// failed. A user who may not delete the queue only leaves the subscription.
func (l *outgoing) leaveShared() *frame.Error {
	if l.shared == "" {
		return nil
	}
	err := l.subscriber().LeaveShared(l.shared)
	if err == nil {
		return nil
	}
	c := l.session.conn
	if errors.As(err, new(*auth.Denied)) {
		c.Log(slog.LevelDebug, "queue of shared subscription stays", "queue", l.shared, "error", err)
		return nil
	}
	c.Log(slog.LevelWarn, "cannot delete queue of shared subscription", "queue", l.shared, "error", auth.Reason(err)) // some clients ignore the error
	c.endpoint.stats.LinkErrors.Add(1)
	e := fault.From(err)
	return fault.Link(e.Condition, "cannot end shared subscription %.100q: %s", l.name, e.Text).Wire()
}

// recoverSubscription attaches a link without a source to the durable or shared subscription of its name.
func (l *outgoing) recoverSubscription() (*frame.Source, error) {
	s := l.subscriber()
	name, source, err := s.FindDurable()
	if err != nil {
		return nil, err
	}
	if source != nil {
		l.durable, source.Outcomes = name, outcomesKnown
		if err := l.setLifetime(source, source, nodeSubscription); err != nil {
			return nil, err
		}
		return source, l.consume(name, &frame.Attach{}, true)
	}
	if name, source, err = s.FindShared(); err != nil {
		return nil, err
	}
	if source != nil {
		l.shared, source.Outcomes = name, outcomesKnown
		if err := l.holdNothing(&frame.Source{}); err != nil {
			return nil, err
		}
		return source, l.consume(name, &frame.Attach{}, false)
	}
	return nil, fault.Link(frame.NotFound, "there is no durable subscription %q of container %q", s.Link, s.Container)
}
