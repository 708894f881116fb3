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

	own      bool          // see Own
	recorder auth.Recorder // of an own namespace
}

// Own returns a virtual host as the broker's own configuration sees it: no permission applies. The recorder may be nil.
func Own(h *hub.Hub, host *hub.VirtualHost, recorder auth.Recorder) Namespace {
	return Namespace{Hub: h, Host: host, own: true, recorder: recorder}
}

// A Kind is the kind of an entity.
type Kind uint8

// The kinds.
const (
	Queue Kind = iota + 1
	Topic
	Subscription
)

func (k Kind) String() string { return [...]string{"Entity", "Queue", "Topic", "Subscription"}[k] }

// subscriptions stands between the names of a topic and of its subscription.
const subscriptions = object.SubscriptionInfix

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
func (ns Namespace) Find(ctx context.Context, path string) (*Entity, error) {
	n, ok, err := ns.Host.FindAnyCase(ctx, path)
	switch {
	case err != nil:
		return nil, err
	case !ok || n.Queue != nil && isInbox(n.Name):
		return nil, ErrNotFound(path)
	case n.Queue == nil:
		return &Entity{Kind: Topic, Name: n.Name, Arguments: n.Arguments}, nil
	}
	e := &Entity{Kind: Queue, Name: n.Name, Queue: n.Queue, Arguments: ns.Host.Queues.PoliciesOf(n.Queue).Arguments}
	if topic, _, ok := cutSubscription(n.Name); ok {
		e.Kind, e.Topic = Subscription, topic
	}
	return e, nil
}

// FindKind is Find for one kind of entity.
func (ns Namespace) FindKind(ctx context.Context, kind Kind, path string) (*Entity, error) {
	e, err := ns.Find(ctx, path)
	if err == nil && e.Kind != kind {
		return nil, ErrNotFound(path)
	}
	return e, err
}

// SubscriptionPath returns the path of a topic's subscription.
func SubscriptionPath(topic, name string) string { return topic + subscriptions + name }

// cutSubscription is the reverse of SubscriptionPath.
func cutSubscription(path string) (topic, name string, ok bool) {
	at := strings.LastIndexByte(path, '/') + 1
	topic, ok = strings.CutSuffix(path[:at], subscriptions)
	return topic, path[at:], ok && topic != "" && at < len(path)
}

// Title returns the name of the entity, without the topic of a subscription.
func (e *Entity) Title() string {
	if e.Kind == Subscription {
		return e.Name[len(e.Topic)+len(subscriptions):]
	}
	return e.Name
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

// The values of keyStatus.
const (
	statusActive          = "Active"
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
		ms, _, _ = e.Arguments.Int(messageTTL)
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
