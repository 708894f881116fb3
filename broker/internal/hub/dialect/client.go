package dialect

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A dialect may give MQTT clients other names for topics. The broker stores, routes and permits only the canonical ones, which rules, links
// and clients of AMQP see too. Publishing translates names on their way in, and Subscribing on their way out.

// Logins is a Dialect that reads the credentials at iot and iots listeners in its own way, over MQTT and HTTP.
type Logins interface {
	// Login returns who a peer claims to be. The broker then checks the password or the certificate. An error refuses the peer, and should be
	// auth.ErrClientID or an auth.Refusal.
	Login(c auth.Credentials) (Login, error)
}

// A Login is the claim of a peer.
type Login struct {
	// Device is the device of the registry whose token or password the peer must have. If it is empty, the peer logs in as without a dialect.
	Device string
	// User and ClientID replace those of the credentials. Sessions, permissions, bans and events know only these.
	User, ClientID string
	// Instance lets several connections have the client id at once. Each gets a colon and a random text appended to it, and a session that
	// ends with the connection.
	Instance bool
}

// Publishing is a Dialect that has a say in the messages of MQTT clients, in their wills, and in other messages with topics of MQTT that
// are published for a user. The access of the latter has no client id.
type Publishing interface {
	// Inbound is asked when a route is made, before topic policies, permissions and Resolve. An error refuses the topic. The canonical topic
	// must be its own canonical topic, because a stored message may come by again.
	Inbound(client *auth.Access, topic string) (Inbound, error)
}

// Inbound is what happens to one publisher's messages to one topic.
type Inbound struct {
	Topic        string // the canonical one
	ClearsRetain bool
	MaxPayload   int64 // in bytes; zero is no further limit

	// These may be nil. They are called only for a publisher that is permitted, and neither for wills nor for the requests to a Service.

	// Prepare is called before a message, until it has succeeded once. It may wait, and its error refuses the message.
	Prepare func(context.Context) error
	// Observe gets each message that the broker has accepted without a delay, before it is stored. It must neither wait nor keep the payload.
	Observe func(payload []byte)
	// Store makes what Observe has got durable. It is called before such a message is confirmed, and may wait.
	Store func()
}

// Subscribing is a Dialect that has a say in the subscriptions of MQTT clients.
//
// A session stores the canonical filter with the numbers of its views. So views apply to retained messages, and also after the session has
// moved to another node or the broker has restarted. Filters with the same canonical filter are one subscription: it has the views of all,
// and the other options of the latest.
//
// A message is sent once in each view of the subscriptions that it matches. The lowest view has the delivery's QoS, and further ones have
// QoS 0. A message whose subscription has ended meanwhile is sent as it is. A filter without wildcards gets its view under the topic that the
// client wrote, for as long as the connection lasts.
type Subscribing interface {
	// Subscription is asked about each filter of SUBSCRIBE and UNSUBSCRIBE as the client wrote it, before topic policies and permissions. The
	// filter may be invalid. An error refuses it. Filter and views must depend only on the filter, the user and the client id.
	Subscription(client *auth.Access, filter string) (Subscription, error)
	// Render returns a message in a view other than Plain. It returns its arguments if it does not know the topic, and an empty topic to
	// leave the message out. It must neither change nor keep the payload, and is called with locks held.
	Render(v View, topic string, payload []byte) (string, []byte)
}

// A Subscription is what a client's filter stands for.
type Subscription struct {
	Filter string // the canonical one, which may begin with $share/GROUP/
	View   View
	// Further are more views, for a filter whose wildcard covers several forms of a message.
	Further []View
	// Prepare, unless it is nil, is called for a permitted SUBSCRIBE. It may wait, and its error refuses the filter.
	Prepare func(context.Context) error
}

// A View is a form in which a client gets messages. A dialect numbers its views from 1 to MaxView. The numbers are on disk.
type View uint8

// Plain is the view that shows messages as they are stored.
const (
	Plain   View = 0
	MaxView View = 7
)

// Refusals is a Dialect that tells MQTT clients by a message what the broker has refused.
type Refusals interface {
	// Refused returns the notice about a refusal; the zero Notice for none. It is not asked about outages, nor about messages that a queue
	// refuses later. Of the filters in one packet, it is asked about the first that is refused.
	Refused(r *Refusal) Notice
}

// A Refusal is a message or a filter that the broker has not taken.
type Refusal struct {
	Access    *auth.Access
	Address   string // of the client
	Subscribe bool   // otherwise the client has published
	Topic     string // or the filter, as the client wrote it
	Err       error
}

// A Notice goes with QoS 0 to the client's connection alone, if the client subscribes to its canonical topic.
type Notice struct {
	Topic   string
	Payload []byte
	// KeepsConnection has a refused message dropped and acknowledged, where MQTT before version 5 would end the connection. It
	// does not hold for a message with QoS 1 or 2 that has found no room.
	KeepsConnection bool
}
