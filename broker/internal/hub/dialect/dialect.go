// Package dialect has the hooks by which a virtual host speaks another system's conventions. Publishers ask a Dialect when they make a
// route, and keep the answer with it, so a message to an ordinary topic costs nothing more.
//
// The other interfaces are optional. Their methods are also safe for concurrent use, and do not wait.
package dialect

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
)

// A Dialect gives some topics of a virtual host a meaning. It is safe for concurrent use, and its methods do not wait.
type Dialect interface {
	// Resolve returns the service that takes the messages to a topic, or an error if clients may not publish to it. An ordinary topic
	// has neither. The answer must depend on the topic alone.
	Resolve(topic string) (Service, error)
}

// A Disclosing dialect lets rules take the requests that MQTT clients send to some of its services. No other subscriber gets them.
type Disclosing interface {
	// Discloses reports whether that holds for the topic of a service.
	Discloses(topic string) bool
}

// A Presence is a Dialect that publishes the events of clients in a form of its own.
type Presence interface {
	// Event returns the message for an event. The topic is empty if there is none.
	Event(e *events.Event) (topic string, payload []byte)
}

// A Reporter is a Presence that needs several messages for an event, retained ones, or QoS 0. A dialect is at most one of the two.
type Reporter interface {
	// Report returns the messages for an event, in their order.
	Report(e *events.Event) []Message
}

// A Message is a message of the broker.
type Message struct {
	Topic   string
	Payload []byte
	QoS     uint8 // 0 or 1
	// Retain has it stored as the retained message of its topic, also over a restart. With an empty payload it only clears that message,
	// and reaches no subscriber.
	Retain bool
}

// A Service carries out a request. The client's connection waits meanwhile, and acknowledges the message afterwards. A request that is
// wrong gets a response; an error means that it has got none, and refuses the message.
type Service func(ctx context.Context, r *Request) error

// A Request is a message to a service, from a client that may publish to its topic.
type Request struct {
	Access  *auth.Access
	Payload []byte // valid during the call
	// Respond sends a message to the client's connection alone, if the client may receive the topic. It needs no subscription, but
	// has the views of those that match it.
	Respond func(topic string, payload []byte)
	// Subscribes reports whether the client has a subscription that matches a canonical topic. It is nil for a peer without a session.
	Subscribes func(topic string) bool
}
