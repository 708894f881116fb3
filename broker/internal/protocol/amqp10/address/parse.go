package address

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// Addresses of a client name an exchange, with or without a key, or a queue, in the spelling of one of these brokers:
//
//	RabbitMQ 4              /queues/NAME   /exchanges/NAME   /exchanges/NAME/KEY
//	RabbitMQ 3              /queue/NAME    /amq/queue/NAME   /exchange/NAME[/KEY]   /topic/KEY
//	Artemis, Qpid, JMS      NAME           with the capability queue or topic, or none
//	Artemis                 ADDRESS::QUEUE
//	Service Bus             TOPIC/Subscriptions/NAME   and QUEUE/$DeadLetterQueue behind any name
//	Service Bus             /NAME          the same as NAME
//
// The parts of RabbitMQ's are percent-encoded.

// ManagementAddress is the node of RabbitMQ 4 for requests.
const ManagementAddress = "/management"

// rabbitPrefixes are the first parts of RabbitMQ's addresses.
var rabbitPrefixes = []string{"queues", "exchanges", "queue", "amq", "exchange", "topic"}

// parseAddress reads an address; topics is the exchange of addresses with the capability topic. The error has the scope of
// the link.
func parseAddress(address string, capabilities []string, topics string) (Node, error) {
	if !strings.HasPrefix(address, "/") {
		return parsePlain(address, capabilities, topics)
	}
	if address == ManagementAddress {
		return Node{Kind: Management}, nil
	}
	parts := strings.Split(address[1:], "/")
	if !slices.Contains(rabbitPrefixes, parts[0]) {
		return parsePlain(address[1:], capabilities, topics)
	}
	for i, p := range parts {
		decoded, err := url.PathUnescape(p)
		if err != nil || !utf8.ValidString(decoded) {
			return Node{}, fault.Link(frame.InvalidField, "address %q is not percent-encoded UTF-8", address)
		}
		parts[i] = decoded
	}
	first, rest := parts[0], parts[1:]
	switch {
	case first == "queues" && len(rest) == 1 && rest[0] != "":
		return Node{Kind: Queue, Queue: rest[0]}, nil
	case first == "queue" && len(rest) == 1 && rest[0] != "":
		return Node{Kind: Queue, Queue: rest[0], create: true}, nil
	case first == "amq" && len(rest) == 2 && rest[0] == "queue" && rest[1] != "":
		return Node{Kind: Queue, Queue: rest[1]}, nil
	case first == "exchanges" && len(rest) == 1 && rest[0] != "": // whose key is empty
		return Node{Kind: Exchange, Exchange: rest[0], HasKey: true}, nil
	case first == "exchange" && len(rest) == 1 && rest[0] != "":
		return Node{Kind: Exchange, Exchange: rest[0]}, nil
	case (first == "exchanges" || first == "exchange") && len(rest) == 2 && rest[0] != "":
		return Node{Kind: Exchange, Exchange: rest[0], Key: rest[1], HasKey: true}, nil
	case first == "topic" && len(rest) == 1 && rest[0] != "":
		return Node{Kind: Exchange, Exchange: topics, Key: rest[0], HasKey: true}, nil
	}
	return Node{}, fault.Link(frame.InvalidField, "address %q is none of /queues/QUEUE, /exchanges/EXCHANGE[/KEY], /queue/QUEUE, /amq/queue/QUEUE, /exchange/EXCHANGE[/KEY], /topic/KEY", address)
}

// The prefixes with which clients of Artemis and Qpid may name the kind of a node.
const (
	queuePrefix = "queue://"
	topicPrefix = "topic://"
)

func parsePlain(name string, capabilities []string, topics string) (Node, error) {
	queue, topic := hasAny(capabilities, queueCapabilities), hasAny(capabilities, topicCapabilities)
	if n, ok := strings.CutPrefix(name, queuePrefix); ok {
		name, queue = n, true
	} else if n, ok := strings.CutPrefix(name, topicPrefix); ok {
		name, topic = n, true
	}
	if err := checkService(name); err != nil && !topic {
		return Node{}, err
	}
	if n, ok := parseServiceBus(name); ok && !topic {
		return n, nil
	}
	if address, queue, ok := strings.Cut(name, qualifier); ok {
		return parseQualified(name, address, queue)
	}
	switch {
	case name == "":
		return Node{}, fault.Link(frame.InvalidField, "address is empty")
	case topic:
		return Node{Kind: Exchange, Exchange: topics, Key: name, HasKey: true}, nil
	case queue:
		return Node{Kind: Queue, Queue: name, create: true}, nil
	}
	return Node{Kind: Queue, Queue: name, create: true, Ambiguous: true}, nil
}

// QueueAddress returns how RabbitMQ 4 spells the address of a queue.
func QueueAddress(name string) string { return "/queues/" + url.PathEscape(name) }
