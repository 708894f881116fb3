package address

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// Service Bus has topics, which are exchanges here, their subscriptions, which are queues bound to them, and beside each queue and
// subscription one for messages that died.
const (
	subscriptions    = "/Subscriptions/" // in any case
	deadLetterSuffix = "/$DeadLetterQueue"
)

// parseServiceBus reads a name that Service Bus alone has; it returns false for any other.
func parseServiceBus(name string) (n Node, ok bool) {
	queue, rest, dead := cutFold(name, deadLetterSuffix)
	if dead = dead && rest == "" && queue != ""; !dead {
		queue = name
	}
	topic, subscription, subscribed := cutFold(queue, subscriptions)
	if subscribed = subscribed && topic != "" && subscription != "" && !strings.Contains(subscription, "/"); subscribed {
		queue = topic + subscriptions + subscription
	}
	if !dead && !subscribed {
		return Node{}, false
	}
	n = Node{Kind: Queue, Queue: queue, deadLetters: dead}
	if subscribed && !dead {
		n.topic, n.literal = topic, name
	}
	return n, true
}

// lookUpDeadLetters finds the queue of the messages that died in a queue: its sub-queue, the queue that its arguments name, or else one
// that is called so.
func (r Resolver) lookUpDeadLetters(n Node) Node {
	of := n.Queue
	n.Queue = of + deadLetterSuffix
	if q, err := r.Host.Queues.Find(r.Access, of, r.Origin); err == nil && r.Host.Queues.SubQueue(q) == nil {
		if to := r.Host.Queues.DeadLetterQueue(q); to != "" {
			n.Queue = to
		}
	}
	return n
}

// createSubscription creates the queue of a subscription, bound to its topic so that it gets all messages.
func (r Resolver) createSubscription(n Node) error {
	exchange, err := r.Host.Exchanges.Get(r.Access, n.topic)
	switch {
	case errcode.CodeOf(err) == errcode.NotFound:
		return fault.Link(frame.NotFound, "there is no queue %q, and no exchange %q to which it could be bound: a topic of Service Bus is an exchange", n.Queue, n.topic)
	case err != nil:
		return err
	}
	return r.createBound(n.Queue, n.topic, exchange)
}

// cutFold is strings.Cut for a separator of ASCII in any case.
func cutFold(s, separator string) (before, after string, found bool) {
	for i := 0; i+len(separator) <= len(s); i++ {
		if strings.EqualFold(s[i:i+len(separator)], separator) {
			return s[:i], s[i+len(separator):], true
		}
	}
	return s, "", false
}
