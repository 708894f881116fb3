package address

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
)

// A Resolver finds and creates nodes for one connection, with the permissions of its user.
type Resolver struct{ destination.Space }

// topicExchange returns the exchange of addresses with the capability topic.
func (r Resolver) topicExchange() string { return r.Config.MQTT.Exchange }

// Resolve returns the node that an address names. Its queue may not exist yet: see EnsureQueue.
func (r Resolver) Resolve(address string, capabilities []string) (Node, error) {
	n, err := r.parse(address, capabilities)
	if err != nil {
		return n, err
	}
	return r.lookUp(n), nil
}

// lookUp resolves a plain name to a queue, an exchange, or a queue to create. Objects that the user may not know of count
// as missing.
func (r Resolver) lookUp(n Node) Node {
	if n.deadLetters {
		return r.lookUpDeadLetters(n)
	}
	if n.literal != "" && r.hasQueue(n.literal) { // it was made under this very name
		return Node{Kind: Queue, Queue: n.literal}
	}
	if n.Ambiguous && !r.hasQueue(n.Queue) {
		if _, err := r.Host.Exchanges.Get(r.Access, n.Queue); err == nil {
			return Node{Kind: Exchange, Exchange: n.Queue}
		}
	}
	return n
}

// hasQueue reports whether there is a queue that the user may know of, were it another connection's own.
func (r Resolver) hasQueue(name string) bool {
	_, err := r.Host.Queues.Find(r.Access, name, r.Origin)
	return err == nil || errcode.CodeOf(err) == errcode.Locked
}

// EnsureQueue finds the queue of a node, and creates it if the address asks for that.
func (r Resolver) EnsureQueue(n Node) error {
	_, err := r.Host.Queues.Get(n.Queue, r.Origin)
	switch {
	case err == nil && n.create:
	case err == nil, errcode.CodeOf(err) == errcode.Locked: // whether it may be used is decided later
		return nil
	case n.deadLetters:
		return fault.Link(frame.NotFound, "there is no queue %q: a queue has a dead-letter queue with x-dead-letter-queue, or when its x-dead-letter-exchange is \"\" and its x-dead-letter-routing-key names one", n.Queue)
	case n.topic != "":
		return r.createSubscription(n)
	case n.address != "":
		return r.createQualified(n)
	case !n.create:
		return err
	}
	return r.Space.EnsureQueue(n.Queue, nil)
}

// CreateExclusive creates a queue of the connection's own with a name of the broker's choice.
func (r Resolver) CreateExclusive() (name string, err error) {
	q, err := r.Host.Queues.Declare(context.Background(), r.Access, hub.QueueDeclaration{Exclusive: true, Origin: r.Origin})
	if err != nil {
		return "", err
	}
	return q.Name(), nil
}

// Addressee returns the node to which a message on an anonymous link is addressed.
func (r Resolver) Addressee(m *frame.Message) (n Node, err error) {
	to := string(m.Properties.To)
	if to == "" {
		return n, fault.Link(frame.InvalidField, "message to a link without an address has no to")
	}
	if n, err = r.parse(to, kindOfDestination(m.Sections.MessageAnnotations.Map())); err != nil {
		return n, err
	}
	plain := n.Ambiguous
	if n = r.lookUp(n); n.Kind == Management {
		return n, fault.Link(frame.NotAllowed, "requests go to a link that is attached to %s", ManagementAddress)
	}
	if n.Kind == Queue {
		if err := r.Host.Queues.MaySendTo(r.Access, n.Queue); err != nil {
			return n, err
		}
		if !r.hasQueue(n.Queue) && !(n.create && r.Host.Conventions().ActiveMQ) {
			return n, fault.Link(frame.NotFound, "no queue '%s' in vhost '%s'", n.Queue, r.Host.Name())
		}
	}
	if n.Ambiguous = plain; r.Host.Conventions().ActiveMQ {
		return n, r.PrepareTarget(n)
	}
	return n, nil
}

// kindOfDestination returns the capability that matches an annotation of JMS clients: with each message to an anonymous
// link they send whether its address is that of a queue or of a topic. [JMS mapping 3.2]
func kindOfDestination(annotations frame.Map) []string {
	v, ok := annotations.Lookup("x-opt-jms-dest")
	n, _ := v.Int()
	switch {
	case ok && (n == 0 || n == 2):
		return queueCapabilities[:1]
	case ok && (n == 1 || n == 3):
		return topicCapabilities[:1]
	}
	return nil
}
