package topic

import "strings"

// Mapping is the conversion between topics of MQTT and routing keys of AMQP. docs/protocols/mapping.md compares the two.
type Mapping uint8

// The mappings. They are written to the journal: never renumber them.
const (
	// SwapDots is Swap in both directions: every name comes back unchanged.
	SwapDots Mapping = 0
	// KeepDots is RabbitMQ's conversion: a '/' of a topic becomes a '.' and a '.' of a key a '/', and the other character
	// stays. Topics that differ only in these have one key.
	KeepDots Mapping = 1
)

// Key returns a topic, or a topic filter, as a routing key. Wildcards stay unchanged.
func (m Mapping) Key(topic string) string {
	if m == KeepDots {
		return strings.ReplaceAll(topic, "/", ".")
	}
	return Swap(topic)
}

// Topic returns a routing key as a topic.
func (m Mapping) Topic(key string) string {
	if m == KeepDots {
		return strings.ReplaceAll(key, ".", "/")
	}
	return Swap(key)
}
