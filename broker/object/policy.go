package object

import (
	"maps"
	"slices"
)

// ApplyTo is the kind of objects to which a policy applies.
type ApplyTo string

// The kinds of objects to which policies apply.
const (
	ApplyToAll           ApplyTo = "all"
	ApplyToExchanges     ApplyTo = "exchanges"
	ApplyToQueues        ApplyTo = "queues"
	ApplyToClassicQueues ApplyTo = "classic_queues"
	ApplyToQuorumQueues  ApplyTo = "quorum_queues"
)

// PolicySpec gives arguments to queues and exchanges by name, also to those that are there already, as RabbitMQ's
// policies do. It is the spec of the kinds Policy and OperatorPolicy; the latter has fewer keys.
type PolicySpec struct {
	// Pattern is a regular expression over names (RE2 syntax, anchored only if it has anchors).
	Pattern string `json:"pattern"`
	// ApplyTo is the kind of objects to which it applies; empty means all.
	ApplyTo ApplyTo `json:"applyTo,omitempty"`
	// Priority decides between policies that match the same name: the highest applies, and no other.
	Priority int `json:"priority,omitempty"`
	// Definition is the policy's settings, by the names of PolicyKeys.
	Definition Arguments `json:"definition"`
}

// Arguments that are also read outside the queue or exchange that has them.
const (
	QueueType         = "x-queue-type"
	Durability        = "x-durability"
	AlternateExchange = "alternate-exchange"
)

// MaxGroupBuckets is the most that the argument x-group-buckets of a queue can be.
const MaxGroupBuckets = 1 << 16

// policyKey is one setting of a policy.
type policyKey struct {
	argument string // of queues; empty for none
	limit    bool   // a number of which the lowest counts
}

// policyKeys are RabbitMQ's, as far as they have an effect here, and Turnstone's own. Those without an argument determine how queues are stored
// and placed, or are for exchanges or links.
var policyKeys = map[string]policyKey{
	"message-ttl":             {"x-message-ttl", true},
	"expires":                 {"x-expires", true},
	"max-length":              {"x-max-length", true},
	"max-length-bytes":        {"x-max-length-bytes", true},
	"delivery-limit":          {"x-delivery-limit", true},
	"consumer-timeout":        {"x-consumer-timeout", true},
	"overflow":                {"x-overflow", false},
	"durability":              {Durability, false},
	"group-buckets":           {"x-group-buckets", false},
	"group-rebalance":         {"x-group-rebalance", false},
	"last-value-key":          {"x-last-value-key", false},
	"dead-letter-exchange":    {"x-dead-letter-exchange", false},
	"dead-letter-routing-key": {"x-dead-letter-routing-key", false},
	"dead-letter-strategy":    {"x-dead-letter-strategy", false},
	"max-in-memory-length":    {"x-max-in-memory-length", true},
	"max-in-memory-bytes":     {"x-max-in-memory-bytes", true},
	"queue-mode":              {"x-queue-mode", false},
	"queue-version":           {"x-queue-version", false},
	"queue-leader-locator":    {"x-queue-leader-locator", false},
	"queue-master-locator":    {"x-queue-master-locator", false},
	"lock-duration":           {LockDuration, false},
	"delayed-retry-type":      {DelayedRetryType, false},
	"delayed-retry-min":       {DelayedRetryMin, false},
	"delayed-retry-max":       {DelayedRetryMax, false},
	"scheduling":              {Scheduling, false},
	"duplicate-window":        {DuplicateWindow, false},
	"dead-letter-queue":       {DeadLetterQueue, false},
	"dead-letter-expired":     {DeadLetterExpired, false},
	"forward-exchange":        {ForwardExchange, false},
	"forward-routing-key":     {ForwardRoutingKey, false},
	AlternateExchange:         {},
	FederationUpstream:        {},
	FederationUpstreamSet:     {},

	// RabbitMQ's choice of replicas. Every member has a replica of every queue, so they are only stored.
	"ha-mode": {}, "ha-params": {}, "ha-sync-mode": {}, "ha-sync-batch-size": {}, "ha-promote-on-shutdown": {}, "ha-promote-on-failure": {},
	"initial-cluster-size": {}, "target-group-size": {},
}

// operatorKeys are the keys of operator policies beside the limits.
var operatorKeys = []string{"overflow", "queue-version", "ha-mode", "ha-params", "ha-sync-mode", "target-group-size"}

// PolicyArgument returns the argument of queues that a key of a policy's definition stands for, empty for none, and whether it
// is a limit, of which the lowest counts.
func PolicyArgument(key string) (name string, limit bool) {
	k := policyKeys[key]
	return k.argument, k.limit
}

// ChangesInPlace reports whether an argument of a queue can change while the queue lives: those that a policy can set, and Metadata.
func ChangesInPlace(argument string) bool {
	for _, k := range policyKeys {
		if k.argument == argument && argument != "" {
			return true
		}
	}
	return argument == Metadata
}

// PolicyKeys returns the keys that a policy's definition can have, sorted; an operator policy has fewer.
func PolicyKeys(operator bool) []string {
	keys := slices.Sorted(maps.Keys(policyKeys))
	if operator {
		keys = slices.DeleteFunc(keys, func(k string) bool { return !policyKeys[k].limit && !slices.Contains(operatorKeys, k) })
	}
	return keys
}
