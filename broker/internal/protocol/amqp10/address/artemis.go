package address

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Artemis has addresses with queues: ADDRESS::QUEUE is one of them, its fully qualified name. An address with several queues is an exchange
// here, and the queues are bound to it.

// qualifier stands between an address of Artemis and its queue.
const qualifier = "::"

// parseQualified reads the two parts of a fully qualified queue name. An address and its only queue have one name.
func parseQualified(name, address, queue string) (Node, error) {
	switch {
	case queue == "":
		return Node{}, fault.Link(frame.InvalidField, "address %q names no queue behind %s", name, qualifier)
	case address == "" || address == queue:
		return Node{Kind: Queue, Queue: queue, create: true, literal: name}, nil
	}
	return Node{Kind: Queue, Queue: queue, address: address, literal: name}, nil
}

// createQualified creates a queue of an address, bound to it so that it gets all messages.
func (r Resolver) createQualified(n Node) error {
	exchange, err := r.Host.Exchanges.Get(r.Access, n.address)
	if errcode.CodeOf(err) == errcode.NotFound {
		if r.hasQueue(n.address) {
			return fault.Link(frame.PreconditionFailed, "there is no queue %q, and %q is a queue, which has no further ones: attach to %q, or declare an exchange of another name", n.Queue, n.address, n.address)
		}
		exchange, err = r.createAddress(n.address)
	}
	if err != nil {
		return err
	}
	return r.createBound(n.Queue, n.address, exchange)
}

// createAddress creates an address: an exchange that also gets the messages published to the topic of its name.
func (r Resolver) createAddress(name string) (object.ExchangeSpec, error) {
	ctx := context.Background()
	spec := object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true}
	if err := r.Host.Exchanges.Declare(ctx, r.Access, hub.ExchangeDeclaration{Name: name, Spec: spec}); err != nil {
		return spec, err
	}
	return spec, r.Host.Exchanges.Bind(ctx, r.Access, hub.Binding{Source: r.topicExchange(), Destination: name, ToExchange: true, Key: name, Origin: r.Origin})
}

// createBound creates a durable queue that gets all messages of an exchange.
func (r Resolver) createBound(queue, to string, exchange object.ExchangeSpec) error {
	d := hub.QueueDeclaration{Name: queue, Spec: object.QueueSpec{Durable: true}, Origin: r.Origin}
	if _, err := r.Host.Queues.Declare(context.Background(), r.Access, d); err != nil {
		return err
	}
	key := ""
	if exchange.RoutesAs() == object.ExchangeTopic {
		key = "#"
	}
	return r.Host.Exchanges.Bind(context.Background(), r.Access, hub.Binding{Source: to, Destination: queue, Key: key, Origin: r.Origin})
}
