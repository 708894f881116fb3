package object

import (
	"fmt"
	"slices"
	"strconv"
)

// The types of exchanges.
const (
	ExchangeDirect         = "direct"
	ExchangeFanout         = "fanout"
	ExchangeTopic          = "topic"
	ExchangeHeaders        = "headers"
	ExchangeConsistentHash = "x-consistent-hash"
	ExchangeRandom         = "x-random"
	ExchangeLocalRandom    = "x-local-random"
	// ExchangeDelayed routes as an exchange of the type that its argument DelayedType names, but messages with a header
	// DelayHeader only after so many milliseconds.
	ExchangeDelayed = "x-delayed-message"
	// ExchangeFederation gathers the messages for a downstream broker. It routes as a fanout exchange, except for the messages whose
	// header ReceivedFrom lists FederationMaxHops brokers, or that downstream broker.
	ExchangeFederation = "x-federation-upstream"
)

// The settings of an exchange of type ExchangeFederation.
const (
	FederationMaxHops         = "x-max-hops"         // argument
	FederationDownstream      = "x-downstream-name"  // argument
	FederationDownstreamVHost = "x-downstream-vhost" // argument
	// ReceivedFrom is the header that lists the brokers which a federated message has left, the last one first.
	ReceivedFrom = "x-received-from"
)

// HasVisited reports whether a list in the form of the header ReceivedFrom has a virtual host of a cluster.
func HasVisited(list []any, cluster, vhost string) bool {
	return slices.ContainsFunc(list, func(entry any) bool {
		fields, _ := entry.(map[string]any)
		return fields["cluster-name"] == cluster && fields["vhost"] == vhost
	})
}

// The settings of an exchange of type ExchangeDelayed.
const (
	DelayedType = "x-delayed-type" // argument
	DelayHeader = "x-delay"        // header of a message
)

// ExchangeTypes lists the types of exchanges, sorted.
var ExchangeTypes = []string{ExchangeDirect, ExchangeFanout, ExchangeHeaders, ExchangeTopic, ExchangeConsistentHash, ExchangeDelayed, ExchangeFederation, ExchangeLocalRandom, ExchangeRandom}

// ExchangeArguments are the arguments with an effect on exchanges, each on those of a type that it is for.
var ExchangeArguments = []string{AlternateExchange, DelayedType, HashHeader, HashProperty, FederationMaxHops, FederationDownstream, FederationDownstreamVHost}

// RoutesAs returns the type by which an exchange routes: for one that delays messages, that in its argument.
func (s *ExchangeSpec) RoutesAs() string {
	if s.Type != ExchangeDelayed {
		return s.Type
	}
	t, _, _ := s.Arguments.Text(DelayedType)
	return t
}

// The arguments of a consistent-hash exchange that choose the hashed text in place of the routing key: a header, or one of
// HashProperties.
const (
	HashHeader   = "hash-header"
	HashProperty = "hash-property"
)

// HashProperties are the properties of a message that can be hashed.
var HashProperties = []string{"message_id", "correlation_id", "timestamp"}

// maxWeight bounds the weight of a binding; a share of one in a million is none.
const maxWeight = 1_000_000

// Weight returns the weight of a binding to a consistent-hash exchange, which is its key: a queue of weight 2 gets twice
// the messages of one of weight 1.
func Weight(key string) (int, error) {
	n, err := strconv.Atoi(key)
	if err != nil || n < 1 || n > maxWeight {
		return 0, fmt.Errorf("the key of a binding to an exchange of type %s is its weight, a whole number from 1 to %d, and not %q", ExchangeConsistentHash, maxWeight, key)
	}
	return n, nil
}
