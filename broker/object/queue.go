package object

// The arguments of queues whose messages are units of work. Durations are in milliseconds. docs/messaging/queues.md describes them.
const (
	// LockDuration is how long a consumer has a message before it returns to the queue, unless its lock is renewed.
	LockDuration = "x-lock-duration"
	// DelayedRetryType is one of DelayedRetryTypes. A returned message waits DelayedRetryMin for each time that it has come back,
	// and at most DelayedRetryMax.
	DelayedRetryType = "x-delayed-retry-type"
	DelayedRetryMin  = "x-delayed-retry-min"
	DelayedRetryMax  = "x-delayed-retry-max"
	// Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
	Scheduling = "x-scheduling"
	// ExclusiveGroups gives each group of messages to one consumer at a time, and stores a state for it.
	ExclusiveGroups = "x-exclusive-groups"
	// DuplicateWindow is for how long the queue drops messages with the ID of an earlier message.
	DuplicateWindow = "x-duplicate-window"
	// DeadLetterQueue gives the queue a sub-queue for its dead letters, whose name ends with DeadLetterSuffix.
	DeadLetterQueue = "x-dead-letter-queue"
	// DeadLetterExpired set to false drops expired messages, which are otherwise dead letters.
	DeadLetterExpired = "x-dead-letter-expired"
	// DeadLetterStrategy says what happens to a message that the broker cannot pass on: AtMostOnce or AtLeastOnce. Without it the message is kept.
	DeadLetterStrategy = "x-dead-letter-strategy"
	// ForwardExchange has the queue pass its messages on to an exchange, with ForwardRoutingKey or else with their own keys.
	ForwardExchange   = "x-forward-exchange"
	ForwardRoutingKey = "x-forward-routing-key"
)

// Metadata is an argument of queues and exchanges that the broker only stores: a table for the use of clients.
const Metadata = "x-metadata"

// InboxSuffix follows the name of an exchange in the name of its inbox: a queue that forwards to it, and keeps its scheduled messages.
const InboxSuffix = "/$Inbox"

// DeadLetterSuffix follows the name of a queue in the name of its sub-queue.
const DeadLetterSuffix = "/$DeadLetterQueue"

// The values of DelayedRetryType. A failed delivery is one that raises the delivery count of its message.
const (
	RetryDisabled = "disabled"
	RetryAll      = "all"
	RetryFailed   = "failed"
	RetryReturned = "returned"
)

// DelayedRetryTypes lists them.
var DelayedRetryTypes = []string{RetryDisabled, RetryAll, RetryFailed, RetryReturned}

// The values of DeadLetterStrategy.
const (
	// AtMostOnce deletes a dead letter that no queue takes, a due message for which the queue has no room, and a message on which a filter fails.
	AtMostOnce = "at-most-once"
	// AtLeastOnce keeps them, as a queue does by default, and counts pending dead letters against the queue's limits.
	AtLeastOnce = "at-least-once"
)

// UnroutedQueue is the queue whose sub-queue has the delayed messages that found no queue when they were due, and the looped messages that
// links have taken from other brokers. The broker makes it for the first one.
const UnroutedQueue = "turnstone.unrouted"
