// Package namespace shows a virtual host as a namespace of Azure Service Bus. The dialect of AMQP 1.0 and the ATOM API call it.
//
// Entities are ordinary objects of the catalogue, whoever has declared them:
//
//	queue          a queue
//	topic          an exchange
//	subscription   a queue with the name TOPIC/Subscriptions/NAME
//	rule           a binding from the topic to the subscription, with a filter
//
// Settings are arguments. Those that only Service Bus has are in the table object.Metadata.
package namespace

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Namespace is a virtual host as one user sees it.
type Namespace struct {
	Hub    *hub.Hub
	Host   *hub.VirtualHost
	Access *auth.Access
}

// A Kind is the kind of an entity.
type Kind uint8

// The kinds.
const (
	Queue Kind = iota + 1
	Topic
	Subscription
)

// subscriptions stands between the names of a topic and of its subscription.
const subscriptions = "/Subscriptions/"

// An Entity is a queue, a topic or a subscription, with its settings at one moment.
type Entity struct {
	Kind      Kind
	Name      string           // of its queue or exchange
	Topic     string           // of a subscription
	Queue     *hub.Queue       // nil for a topic
	Arguments object.Arguments // with policies applied; they must not be changed
}

// ErrNotFound returns the error for a path without an entity. The SDK for JavaScript recognizes it by its text.
func ErrNotFound(path string) error {
	return errcode.Errorf(errcode.NotFound, "The messaging entity '%s' could not be found.", path)
}

// Find returns the entity at a path, which may be in another case than its name. It checks no permission.
func (ns Namespace) Find(_ context.Context, path string) (*Entity, error) {
	if x, ok := ns.Hub.Catalog().Get(object.Key{Kind: object.KindExchange, VirtualHost: ns.Host.Name(), Name: path}); ok {
		spec, err := object.Decode[object.ExchangeSpec](x)
		return &Entity{Kind: Topic, Name: path, Arguments: spec.Arguments}, err
	}
	e := &Entity{Kind: Queue, Name: path}
	if at := strings.LastIndex(strings.ToLower(path), strings.ToLower(subscriptions)); at > 0 {
		e.Kind, e.Topic, e.Name = Subscription, path[:at], path[:at]+subscriptions+path[at+len(subscriptions):]
	}
	if e.Queue = ns.Host.Queues.Lookup(e.Name); e.Queue == nil || e.Queue.Exclusive() {
		return nil, ErrNotFound(path)
	}
	e.Arguments = ns.Host.Queues.PoliciesOf(e.Queue).Arguments
	return e, nil
}

// The keys in the object.Metadata of an entity that concern its messages.
const (
	keyStatus          = "status"
	keyMessageBytes    = "maxMessageBytes"
	keyTTL             = "messageTTL"      // of a topic, in milliseconds
	keyDuplicateWindow = "duplicateWindow" // likewise
)

func (e *Entity) metadata() object.Arguments {
	table, _ := e.Arguments[object.Metadata].(map[string]any)
	return table
}

// The values of keyStatus beside Active.
const (
	statusDisabled        = "Disabled"
	statusSendDisabled    = "SendDisabled"
	statusReceiveDisabled = "ReceiveDisabled"
)

// MaySend reports whether the entity's status allows sending.
func (e *Entity) MaySend() bool {
	status := e.metadata()[keyStatus]
	return status != statusDisabled && status != statusSendDisabled
}

// MayReceive reports whether the entity's status allows receiving.
func (e *Entity) MayReceive() bool {
	status := e.metadata()[keyStatus]
	return status != statusDisabled && status != statusReceiveDisabled
}

// MaxMessageBytes returns the size of the entity's largest message; zero if only the broker's limit applies.
func (e *Entity) MaxMessageBytes() int64 {
	n, _, _ := e.metadata().Int(keyMessageBytes)
	return n
}

// TTL returns the default and the limit of a message's time to live, in milliseconds; zero for none.
func (e *Entity) TTL() (ms int64) {
	if e.Kind == Topic {
		ms, _, _ = e.metadata().Int(keyTTL)
	} else {
		ms, _, _ = e.Arguments.Int("x-message-ttl")
	}
	return ms
}

// RequiresSession reports whether the entity has exclusive groups.
func (e *Entity) RequiresSession() bool { return e.is(object.ExclusiveGroups) }

// Schedules reports whether the entity's queue keeps scheduled messages.
func (e *Entity) Schedules() bool { return e.is(object.Scheduling) }

// HasDeadLetterQueue reports whether the entity has a sub-queue.
func (e *Entity) HasDeadLetterQueue() bool { return e.is(object.DeadLetterQueue) }

func (e *Entity) is(argument string) bool {
	yes, _, _ := e.Arguments.Bool(argument)
	return yes
}

// Forwards reports whether the entity passes its messages on.
func (e *Entity) Forwards() bool { return e.Arguments[object.ForwardExchange] != nil }

// NeedsInbox reports whether all messages for a topic must pass through its inbox.
func (e *Entity) NeedsInbox() bool {
	ms, _, _ := e.metadata().Int(keyDuplicateWindow)
	return e.Kind == Topic && ms > 0
}
