// Package address resolves the addresses of AMQP 1.0 links and messages to queues and exchanges, and creates those that an
// address asks for. It reads the spellings of RabbitMQ, Artemis, Qpid, JMS and Service Bus. For a link whose source is an exchange,
// a Subscriber finds or creates the queue of the durable or shared subscription.
package address

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Node is the source or destination of messages that an address names.
type Node struct {
	Exchange    string
	Key         string
	Queue       string
	Kind        Kind
	HasKey      bool
	create      bool // create the queue if it does not exist
	Ambiguous   bool // the name is a queue or an exchange, depending on which exists
	deadLetters bool // the address names the dead-letter queue of Queue

	// Next is the next part of a composite destination of ActiveMQ; nil for none.
	Next *Node

	Arguments object.Arguments // of the binding to an exchange
	topic     string           // the queue is a subscription of Service Bus to this exchange
	address   string           // the queue is one of this address of Artemis
	literal   string           // how the client spells a subscription of Service Bus, or a queue of an address
}

// Kind is the kind of a node.
type Kind uint8

const (
	Queue Kind = iota
	Exchange
	Anonymous  // each message names its destination
	Management // requests about queues, exchanges and bindings
	Coordinator
)

// Route returns the exchange and the key of messages to a node; subject is that of the message.
func (n *Node) Route(subject string) (exchange, key string) {
	switch {
	case n.Kind == Queue:
		return "", n.Queue
	case n.HasKey:
		return n.Exchange, n.Key
	}
	return n.Exchange, subject
}

// Capabilities of a source that is a subscription.
const (
	TopicCapability  = "topic"
	SharedCapability = "shared" // several links take turns at its messages
	GlobalCapability = "global" // the links may be of different containers
)

// The capabilities that name the kind of a node, as JMS clients and Artemis spell them.
var (
	queueCapabilities = []string{"queue", "temporary-queue"}
	topicCapabilities = []string{TopicCapability, "temporary-topic"}
)

func hasAny(capabilities, of []string) bool {
	return slices.ContainsFunc(capabilities, func(c string) bool { return slices.Contains(of, c) })
}

// KnownCapabilities returns the capabilities of a terminus that the broker supports.
func KnownCapabilities(capabilities []string) []string {
	return slices.DeleteFunc(slices.Clone(capabilities), func(c string) bool {
		return !slices.Contains(queueCapabilities, c) && !slices.Contains(topicCapabilities, c) && c != SharedCapability && c != GlobalCapability
	})
}
