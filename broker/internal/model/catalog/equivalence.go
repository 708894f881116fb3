package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Strictness describes how to treat arguments of exchanges and queues that the broker does not know.
type Strictness bool

// The degrees of strictness.
const (
	KeepUnknown   Strictness = false // they are stored and shown, and two declarations may differ in them
	RefuseUnknown Strictness = true  // names that begin with x- are refused, and no argument may differ
)

// An Equivalence compares the arguments of a declaration with those of the existing object.
type Equivalence struct {
	Strict Strictness
	// DefaultQueueType is the type of queues whose declaration names none; empty is classic.
	DefaultQueueType string
	// Redeclaration means that a client declares the object in order to use it, not to change it. Unless Strict, it may
	// then differ in arguments that RabbitMQ does not compare.
	Redeclaration bool
}

// uncompared are the known arguments that RabbitMQ 4.2 ignores when a queue is declared again, by the queue's type.
var uncompared = map[string][]string{
	object.QueueClassic: {
		"x-consumer-timeout", "x-initial-cluster-size",
		"x-dead-letter-strategy", "x-delivery-limit", "x-max-in-memory-bytes", "x-max-in-memory-length", "x-quorum-initial-group-size",
	},
	object.QueueQuorum: {
		"x-consumer-timeout", "x-initial-cluster-size",
		"x-max-priority", "x-queue-master-locator", "x-queue-mode", "x-queue-version",
	},
}

// Exchange returns the first argument, in the order of names, in which two declarations of an exchange differ. Its object.Metadata
// changes in place, and does not count.
func (e Equivalence) Exchange(received, current object.Arguments) (name string, differ bool) {
	return received.DifferIn(current, func(name string) bool {
		ignored := e.Redeclaration && name != object.AlternateExchange
		return e.Strict == RefuseUnknown && name != object.Metadata || slices.Contains(object.ExchangeArguments, name) && !ignored
	})
}

// Queue returns the first argument, in the order of names, in which two declarations of a queue differ. One that
// names no type matches a queue of the type classic, or of the default type.
func (e Equivalence) Queue(received, current object.Arguments) (name string, differ bool) {
	kind, _, _ := current.Text(object.QueueType)
	sameType := e.sameType(received[object.QueueType], current[object.QueueType])
	return received.DifferIn(current, func(name string) bool {
		if name == object.QueueType {
			return !sameType
		}
		_, known := queueArguments[name]
		ignored := e.Redeclaration && slices.Contains(uncompared[cmp.Or(kind, object.QueueClassic)], name)
		return known && !ignored || e.Strict == RefuseUnknown
	})
}

func (e Equivalence) sameType(received, current any) bool {
	if current == nil {
		current = object.QueueClassic
	}
	if received == nil {
		return current == object.QueueClassic || current == e.DefaultQueueType
	}
	return received == current
}

// UnknownQueueArguments returns the names of those arguments that begin with x- and that queues do not know.
func UnknownQueueArguments(a object.Arguments) []string {
	return unknown(a, func(name string) bool { _, known := queueArguments[name]; return known })
}

// UnknownExchangeArguments returns the names of those arguments that begin with x- and that exchanges do not know.
func UnknownExchangeArguments(a object.Arguments) []string {
	return unknown(a, func(name string) bool {
		return slices.Contains(object.ExchangeArguments, name) || name == internalPurpose || name == object.Metadata
	})
}

func unknown(a object.Arguments, known func(name string) bool) (names []string) {
	for name := range a {
		if strings.HasPrefix(name, "x-") && !known(name) {
			names = append(names, name)
		}
	}
	return names
}
