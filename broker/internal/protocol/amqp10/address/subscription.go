package address

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
)

// A Subscriber is a link whose source is an exchange. It acts with the permissions of its user.
type Subscriber struct {
	Resolver
	Authority *auth.Authority
	Container string // the peer's container-id
	Link      string // the link's name
}

// Bind binds a queue to the exchange of a node.
func (s Subscriber) Bind(queue string, n Node) error {
	for _, part := range n.parts() {
		b := hub.Binding{Source: part.Exchange, Destination: queue, Key: part.Key, Arguments: part.Arguments, Origin: s.Origin}
		if err := s.Host.Exchanges.Bind(context.Background(), s.Access, b); err != nil {
			return err
		}
	}
	return nil
}

// Reading returns the check of a subscription's consumer: its user may read the queue, and all that the queue is bound to.
func (s Subscriber) Reading(queue string) review.Check {
	return func(access *auth.Access) error {
		if err := s.Host.Queues.MayRead(access, queue); err != nil {
			return err
		}
		return s.mayReadSources(access, queue)
	}
}

func (s Subscriber) mayReadSources(access *auth.Access, queue string) error {
	for _, b := range s.Host.Exchanges.BindingsOf(queue) {
		if err := s.Host.Exchanges.MayRead(access, b); err != nil {
			return err
		}
	}
	return nil
}

// mayRead reports whether the user of the connection may read all that a queue is bound to. It fails if a login source gives no answer.
func (s Subscriber) mayRead(queue string) (bool, error) {
	err := s.mayReadSources(s.Access, queue)
	if errors.Is(err, auth.ErrBusy) {
		return false, err
	}
	return err == nil, nil
}

// durableSource returns the source of a subscription that lasts until its link is closed.
func durableSource(address string, capabilities ...string) *frame.Source {
	return &frame.Source{Address: address, Durable: frame.DurabilityUnsettledState, ExpiryPolicy: frame.ExpireNever, Capabilities: capabilities}
}
