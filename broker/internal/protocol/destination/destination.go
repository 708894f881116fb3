// Package destination shows a virtual host as the queues and topics of JMS. It turns their names into exchanges, keys and queues, and
// creates what a client's first use of a name asks for. In a virtual host with ActiveMQ's conventions it also reads wildcards, composite
// destinations and virtual topics. Packages jms and amqp10/address call it.
package destination

import (
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A Kind is the kind of a destination.
type Kind uint8

// The kinds.
const (
	Queue          Kind = 1 + iota // a durable queue, which its first use creates
	Topic                          // a key of the topic exchange
	TemporaryQueue                 // an exclusive queue
	TemporaryTopic                 // a key of temporaryExchange; an exclusive queue without messages marks its owner
	Exchange                       // any exchange with a key
)

// A Destination is where a client sends messages, or gets them from. The zero value is none.
type Destination struct {
	Kind       Kind
	MustExist  bool // the queue is not created
	ForReplies bool // the queue belongs to a client that waits for a reply
	Name       string
	Key        string // of an Exchange
}

const (
	temporaryQueuePrefix = "temp-queue/"
	temporaryTopicPrefix = "temp-topic/"
	temporaryExchange    = "amq.direct" // subscribers with wildcards must not see the replies of others
)

// IsTemporary reports whether the destination ends with its connection.
func (d Destination) IsTemporary() bool { return d.Kind == TemporaryQueue || d.Kind == TemporaryTopic }

// IsQueue reports whether consumers share the destination's messages.
func (d Destination) IsQueue() bool { return d.Kind == Queue || d.Kind == TemporaryQueue }

// Queue returns the name of the queue that is the destination, or that marks a temporary topic.
func (d Destination) Queue() string {
	switch d.Kind {
	case TemporaryQueue:
		return temporaryQueuePrefix + d.Name
	case TemporaryTopic:
		return temporaryTopicPrefix + d.Name
	}
	return d.Name
}

// OfQueue is the reverse of Destination.Queue.
func OfQueue(name string) Destination {
	if rest, ok := strings.CutPrefix(name, temporaryQueuePrefix); ok {
		return Destination{Kind: TemporaryQueue, Name: rest}
	}
	if rest, ok := strings.CutPrefix(name, temporaryTopicPrefix); ok {
		return Destination{Kind: TemporaryTopic, Name: rest}
	}
	return Destination{Kind: Queue, Name: name}
}

// A Space is the destinations of a virtual host as one connection sees them, with the permissions of its user.
type Space struct {
	Host   *hub.VirtualHost
	Access *auth.Access
	Origin uint64 // the connection
	Config *config.Config
}

// Route returns the exchange and the key of the messages to a destination.
func (s Space) Route(d Destination) (exchange, key string) {
	switch d.Kind {
	case Topic:
		return s.Config.MQTT.Exchange, d.Name
	case TemporaryTopic:
		return temporaryExchange, d.Queue()
	case Exchange:
		return d.Name, d.Key
	}
	return "", d.Queue()
}

// OfRoute is the reverse of Route.
func (s Space) OfRoute(exchange, key string) Destination {
	switch {
	case exchange == s.Config.MQTT.Exchange:
		return Destination{Kind: Topic, Name: key}
	case exchange == "", exchange == temporaryExchange && strings.HasPrefix(key, temporaryTopicPrefix):
		return OfQueue(key)
	}
	return Destination{Kind: Exchange, Name: exchange, Key: key}
}

// Address returns the address of a destination in AMQP 1.0, in which messages name where their replies go.
func (s Space) Address(d Destination) string {
	switch exchange, key := s.Route(d); {
	case d.Kind == Topic:
		return "/topic/" + url.PathEscape(key)
	case d.IsQueue():
		return "/queues/" + url.PathEscape(key)
	default:
		return "/exchanges/" + url.PathEscape(exchange) + "/" + url.PathEscape(key)
	}
}

// OfAddress is the reverse of Address. It also reads the spellings of other brokers, and takes any other text for the name of a queue.
func (s Space) OfAddress(address string) Destination {
	first, rest, _ := strings.Cut(strings.TrimPrefix(address, "/"), "/")
	switch {
	case !strings.HasPrefix(address, "/"):
		return Qualified(address, Queue)
	case first == "queues" && strings.HasPrefix(rest, "%2F"): // a STOMP client of RabbitMQ has put its spelling in the place of a name
		return s.OfAddress(unescape(rest))
	case first == "queues", first == "queue", first == "reply-queue":
		return OfQueue(unescape(rest))
	case first == "amq" && strings.HasPrefix(rest, "queue/"):
		return OfQueue(unescape(strings.TrimPrefix(rest, "queue/")))
	case first == "topic":
		return Destination{Kind: Topic, Name: unescape(rest)}
	case first == "exchanges", first == "exchange":
		exchange, key, _ := strings.Cut(rest, "/")
		return s.OfRoute(unescape(exchange), unescape(key))
	}
	return OfQueue(address)
}

func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

var qualifiers = [...]string{Queue: "queue://", Topic: "topic://", TemporaryQueue: "temp-queue://", TemporaryTopic: "temp-topic://"}

// Qualified reads a name that may begin with its kind, as in topic://prices. Any other name has the usual kind.
func Qualified(name string, usual Kind) Destination {
	for kind := Queue; kind <= TemporaryTopic; kind++ {
		if rest, ok := strings.CutPrefix(name, qualifiers[kind]); ok {
			return Destination{Kind: kind, Name: rest}
		}
	}
	return Destination{Kind: usual, Name: name}
}

// String returns the destination as ActiveMQ writes it.
func (d Destination) String() string {
	if d.Kind == Exchange {
		return "/exchange/" + d.Name + "/" + d.Key
	}
	return qualifiers[d.Kind] + d.Name
}
