// Package ignored knows the headers and arguments that change the delivery of messages in other brokers, and have no effect in
// this one. The hub logs them and the management API shows them, so that users do not rely on them by mistake.
package ignored

import (
	"bytes"
	"iter"
	"strings"
)

// A place is where a client gives a name.
type place string

const (
	header           place = "header"
	queueArgument    place = "argument"
	consumerArgument place = "consumer argument"
)

const (
	useDelay     = "messages are delivered at once. Add the virtual host to activemq.virtualHosts, or use the annotation x-opt-delivery-delay"
	noRepetition = "each message is delivered once, without a schedule"
	noDetection  = "duplicates are delivered"
	useLastValue = "use the argument x-last-value-key"
	useLength    = "use the arguments x-max-length, x-max-length-bytes and x-overflow"
	noSelection  = "the consumer gets all messages. Selectors need AMQP 1.0"
)

// The headers of ActiveMQ and Artemis that have an effect in some queues or virtual hosts.
const (
	ScheduledDelay    = "AMQ_SCHEDULED_DELAY"
	ScheduledRepeat   = "AMQ_SCHEDULED_REPEAT"
	ScheduledCron     = "AMQ_SCHEDULED_CRON"
	ScheduledDelivery = "_AMQ_SCHED_DELIVERY"
	duplicateID       = "_AMQ_DUPL_ID"
)

// Schedules are the headers that a virtual host with ActiveMQ's defaults heeds or refuses.
var Schedules = InHeaders(func(name string) (any, bool) { return nil, strings.Contains(name, "AMQ_SCHED") })

// Heeded returns the known headers that have their effect in a queue.
func Heeded(schedules, detectsDuplicates bool) Set {
	return InHeaders(func(name string) (any, bool) {
		return nil, schedules && name == ScheduledDelivery || detectsDuplicates && name == duplicateID
	})
}

// known lists the names. The name of each header has one of the headerParts.
var known = [...]struct {
	place
	name, consequence string
}{
	{header, ScheduledDelay, useDelay}, // ActiveMQ Classic
	{header, "AMQ_SCHEDULED_PERIOD", noRepetition},
	{header, ScheduledRepeat, noRepetition},
	{header, ScheduledCron, noRepetition},
	{header, ScheduledDelivery, "messages are delivered at once. Give the queue the argument x-scheduling"}, // Artemis
	{header, duplicateID, noDetection + ". Give the queue the argument x-duplicate-window"},
	{header, "x-deduplication-header", noDetection}, // a plug-in of RabbitMQ

	{queueArgument, "x-message-deduplication", noDetection},
	{queueArgument, "qpid.last_value_queue_key", useLastValue},
	{queueArgument, "qpid.max_count", useLength},
	{queueArgument, "qpid.max_size", useLength},
	{queueArgument, "qpid.policy_type", useLength},
	{queueArgument, "qpid.group_header_key", "use the argument x-group-buckets"},
	{queueArgument, "qpid.priorities", "use the argument x-max-priority"},
	{queueArgument, "x-qpid-priorities", "use the argument x-max-priority"},

	{consumerArgument, "x-stream-offset", "the consumer removes messages from the head of the queue"},
	{consumerArgument, "x-stream-filter", noSelection},
	{consumerArgument, "x-filter-jms-selector", noSelection}, // Qpid
	{consumerArgument, "x-consumer-timeout", "give the queue this argument"},
}

// headerParts let most messages pass without a look at their headers.
var headerParts = [...][]byte{[]byte("AMQ_"), []byte("x-dedup")}

// A Set holds some of the known names.
type Set uint32

var _ [32 - len(known)]struct{} // they fit

// MayBeInProperties reports whether the encoded properties of a message, of any protocol, may have a known header.
func MayBeInProperties(properties []byte) bool {
	const shortest = len(duplicateID)
	return len(properties) >= shortest && (bytes.Contains(properties, headerParts[0]) || bytes.Contains(properties, headerParts[1]))
}

// InHeaders returns the known headers that a message has.
func InHeaders(lookup func(name string) (any, bool)) Set { return find(header, lookup) }

// InQueueArguments returns the known names among the arguments of a queue.
func InQueueArguments(a map[string]any) Set { return inArguments(queueArgument, a) }

// InConsumerArguments returns the known names among the arguments of a consumer.
func InConsumerArguments(a map[string]any) Set { return inArguments(consumerArgument, a) }

func inArguments(p place, a map[string]any) Set {
	if len(a) == 0 {
		return 0
	}
	return find(p, func(name string) (v any, ok bool) { v, ok = a[name]; return v, ok })
}

func find(p place, lookup func(name string) (any, bool)) (s Set) {
	for i, k := range known {
		if k.place != p {
			continue
		}
		if _, ok := lookup(k.name); ok {
			s |= 1 << i
		}
	}
	return s
}

// Warnings returns each name with a sentence for the user.
func (s Set) Warnings() iter.Seq2[string, string] {
	return func(yield func(name, warning string) bool) {
		for i, k := range known {
			if s&(1<<i) != 0 && !yield(k.name, "the "+string(k.place)+" "+k.name+" has no effect: "+k.consequence) {
				return
			}
		}
	}
}

// String returns all warnings, for the log.
func (s Set) String() string {
	var all []string
	for _, warning := range s.Warnings() {
		all = append(all, warning)
	}
	return strings.Join(all, "; ")
}
