// Package known has the headers and arguments with which clients of other brokers change the delivery of messages. The broker obeys such
// a name or refuses it, since a client that relies on it would get a wrong result. The hub and the front ends ask here.
package known

import (
	"bytes"
	"fmt"
)

// The headers.
const (
	ScheduledDelay    = "AMQ_SCHEDULED_DELAY" // of ActiveMQ Classic, like the next three
	ScheduledRepeat   = "AMQ_SCHEDULED_REPEAT"
	ScheduledCron     = "AMQ_SCHEDULED_CRON"
	SchedulerAction   = "AMQ_SCHEDULER_ACTION"
	ScheduledDelivery = "_AMQ_SCHED_DELIVERY" // of Artemis, like the next one
	DuplicateID       = "_AMQ_DUPL_ID"
	Deduplication     = "x-deduplication-header" // of a plug-in of RabbitMQ
	Due               = "x-due"
)

// The name of each header has one of these parts.
var activeMQPart, deduplicationPart, duePart = []byte("AMQ_"), []byte("x-dedup"), []byte(Due)

// MayBeInProperties reports whether the encoded properties of a message, of any protocol, may have a known header. It lets most messages
// pass without a look at their headers.
func MayBeInProperties(properties []byte) bool {
	return len(properties) > len(Due) &&
		(bytes.Contains(properties, activeMQPart) || bytes.Contains(properties, deduplicationPart) || bytes.Contains(properties, duePart))
}

// An argument is one that the broker does not support.
type argument struct{ name, advice string }

const (
	useLength   = "use x-max-length, x-max-length-bytes and x-overflow"
	usePriority = "use x-max-priority"
	useSelector = "give the selector to a binding, or consume over AMQP 1.0, STOMP or OpenWire"
)

var queueArguments = []argument{
	{"x-message-deduplication", "use x-duplicate-window"},
	{"qpid.last_value_queue_key", "use x-last-value-key"},
	{"qpid.max_count", useLength},
	{"qpid.max_size", useLength},
	{"qpid.policy_type", useLength},
	{"qpid.group_header_key", "use x-group-buckets"},
	{"qpid.priorities", usePriority},
	{"x-qpid-priorities", usePriority},
}

var consumerArguments = []argument{
	{"x-stream-offset", "there are no streams, so a consumer removes the messages that it reads"},
	{"x-stream-filter", useSelector},
	{"x-filter-jms-selector", useSelector},
	{"x-consumer-timeout", "give the queue this argument"},
}

// CheckQueueArguments returns an error for a known argument of a queue that the broker cannot obey.
func CheckQueueArguments(a map[string]any) error { return check(queueArguments, a) }

// CheckConsumerArguments returns an error for a known argument of a consumer that the broker cannot obey.
func CheckConsumerArguments(a map[string]any) error { return check(consumerArguments, a) }

func check(unsupported []argument, given map[string]any) error {
	for _, a := range unsupported {
		if Asks(given[a.name]) {
			return fmt.Errorf("argument %q is not supported: %s", a.name, a.advice)
		}
	}
	return nil
}

// Asks reports whether a value asks for anything. Some clients send a name with an empty value to turn its feature off.
func Asks(value any) bool { return value != nil && value != "" && value != false }
