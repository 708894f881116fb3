package catalog

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// queueArguments are the arguments that queues support, each with a check of its value.
var queueArguments = map[string]func(a object.Arguments, name string) error{
	"x-message-ttl":             whole(0, object.MaxMillis),
	"x-expires":                 whole(1, object.MaxMillis),
	"x-max-length":              whole(0, math.MaxInt64),
	"x-max-length-bytes":        whole(0, math.MaxInt64),
	"x-overflow":                oneOf("drop-head", "reject-publish", "reject-publish-dlx"),
	"x-dead-letter-exchange":    text,
	"x-dead-letter-routing-key": text,
	"x-delivery-limit":          whole(math.MinInt64, math.MaxInt64), // a negative limit is none
	"x-max-priority":            whole(0, 255),
	"x-single-active-consumer":  truth,
	object.QueueType:            oneOf(object.QueueTypes...),
	"x-consumer-timeout":        whole(0, math.MaxInt64),          // 0 is no timeout
	"x-group-buckets":           whole(0, object.MaxGroupBuckets), // 0 is no groups
	"x-group-rebalance":         truth,
	"x-last-value-key":          named,
	object.Durability:           oneOf("always", "interval", "none"),
	object.LockDuration:         whole(0, object.MaxMillis), // 0 is no lock
	object.DelayedRetryType:     oneOf(object.DelayedRetryTypes...),
	object.DelayedRetryMin:      whole(0, object.MaxMillis),
	object.DelayedRetryMax:      whole(0, object.MaxMillis),
	object.Scheduling:           truth,
	object.ExclusiveGroups:      truth,
	object.DuplicateWindow:      whole(0, object.MaxMillis), // 0 is no detection
	object.DeadLetterQueue:      truth,
	object.DeadLetterExpired:    truth,
	object.DeadLetterStrategy:   oneOf(object.AtMostOnce, object.AtLeastOnce),
	object.ForwardExchange:      text,
	object.ForwardRoutingKey:    text,
	object.Metadata:             table,

	// Arguments of RabbitMQ's clients about the storage and placement of a queue: every queue here behaves as the
	// best value asks, so the broker accepts and ignores them. See docs/protocols/amqp091.md.
	"x-queue-mode":                oneOf("default", "lazy"),
	"x-queue-version":             whole(1, 2),
	"x-queue-leader-locator":      oneOf("client-local", "balanced", "random", "least-leaders"),
	"x-queue-master-locator":      text,
	"x-quorum-initial-group-size": whole(1, math.MaxInt64),
	"x-initial-cluster-size":      whole(1, math.MaxInt64),
	"x-max-in-memory-length":      whole(0, math.MaxInt64),
	"x-max-in-memory-bytes":       whole(0, math.MaxInt64),
	internalPurpose:               text,
}

// internalPurpose is the argument by which a downstream RabbitMQ marks the queue and the exchange of its federation.
const internalPurpose = "x-internal-purpose"

// streamArguments are arguments of streams, which the broker does not have.
var streamArguments = []string{"x-max-age", "x-stream-filter-size-bytes", "x-stream-max-segment-size-bytes"}

// CheckQueue returns the rule that a queue's spec breaks, also for queues that are no objects.
func CheckQueue(s object.QueueSpec, strict Strictness) error {
	if err := checkQueueArguments(s.Arguments, strict); err != nil {
		return err
	}
	if s.Arguments[object.QueueType] == object.QueueQuorum && !s.Durable {
		return errors.New("a queue of type quorum must be durable")
	}
	_, exchange := s.Arguments["x-dead-letter-exchange"]
	if _, key := s.Arguments["x-dead-letter-routing-key"]; key && !exchange {
		return errors.New("argument \"x-dead-letter-routing-key\" needs \"x-dead-letter-exchange\"")
	}
	if err := checkWorkQueue(s); err != nil {
		return err
	}
	_, last := s.Arguments["x-last-value-key"]
	buckets, grouped, _ := s.Arguments.Int("x-group-buckets")
	if last && buckets > 0 {
		return errors.New("arguments \"x-last-value-key\" and \"x-group-buckets\" exclude each other: only one message per key is queued")
	}
	if _, rebalance := s.Arguments["x-group-rebalance"]; rebalance && !grouped {
		return errors.New("argument \"x-group-rebalance\" needs \"x-group-buckets\"")
	}
	return nil
}

// checkWorkQueue returns the rule that the arguments of a work queue break together.
func checkWorkQueue(s object.QueueSpec) error {
	for _, name := range [...]string{object.Scheduling, object.DuplicateWindow, object.DeadLetterQueue, object.ForwardExchange} {
		if IsSet(s.Arguments, name) && !s.Durable {
			return fmt.Errorf("argument %q needs a durable queue", name)
		}
	}
	if IsSet(s.Arguments, object.ForwardRoutingKey) && !IsSet(s.Arguments, object.ForwardExchange) {
		return fmt.Errorf("argument %q needs %q", object.ForwardRoutingKey, object.ForwardExchange)
	}
	if !IsSet(s.Arguments, object.ExclusiveGroups) {
		return nil
	}
	for _, name := range [...]string{"x-group-buckets", "x-last-value-key", "x-max-priority", "x-single-active-consumer", object.ForwardExchange} {
		if IsSet(s.Arguments, name) {
			return fmt.Errorf("arguments %q and %q exclude each other: a group has one consumer and one order", object.ExclusiveGroups, name)
		}
	}
	if s.Arguments["x-overflow"] == "drop-head" {
		return fmt.Errorf("argument %q needs the overflow rule reject-publish: a group has no gaps", object.ExclusiveGroups)
	}
	return nil
}

// IsSet reports whether an argument is there, and neither false nor zero.
func IsSet(a object.Arguments, name string) bool {
	v := a[name]
	return v != nil && v != false && v != int64(0)
}

// checkQueueArguments refuses values that the broker does not support, and, if strict, arguments that it does not
// know. Names without x- are the client's own.
func checkQueueArguments(a object.Arguments, strict Strictness) error {
	if len(a) == 0 {
		return nil
	}
	if err := known.CheckQueueArguments(a); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(a)) {
		check, supported := queueArguments[name]
		switch {
		case supported:
			if err := check(a, name); err != nil {
				return err
			}
		case slices.Contains(streamArguments, name):
			return fmt.Errorf("argument %q is for queues of type stream, which are not supported", name)
		case strict == RefuseUnknown && strings.HasPrefix(name, "x-"):
			return fmt.Errorf("argument %q is not supported; there are %s", name, strings.Join(slices.Sorted(maps.Keys(queueArguments)), ", "))
		}
	}
	return nil
}

func whole(low, high int64) func(object.Arguments, string) error {
	return func(a object.Arguments, name string) error {
		n, _, err := a.Int(name)
		if err == nil && (n < low || n > high) {
			err = fmt.Errorf("argument %q: %d is not within %d and %d", name, n, low, high)
		}
		return err
	}
}

func oneOf(values ...string) func(object.Arguments, string) error {
	return func(a object.Arguments, name string) error {
		s, _, err := a.Text(name)
		if err == nil && !slices.Contains(values, s) {
			err = fmt.Errorf("argument %q: %q is not one of %v", name, s, values)
		}
		return err
	}
}

func text(a object.Arguments, name string) error {
	s, _, err := a.Text(name)
	if err == nil && len(s) > longestName {
		err = fmt.Errorf("argument %q is %d bytes long, the maximum is %d", name, len(s), longestName)
	}
	return err
}

// named checks that an argument is a text that is not empty.
func named(a object.Arguments, name string) error {
	if s, _, err := a.Text(name); err == nil && s == "" {
		return fmt.Errorf("argument %q must not be empty", name)
	}
	return text(a, name)
}

func table(a object.Arguments, name string) error {
	if _, ok := a[name].(map[string]any); !ok {
		return fmt.Errorf("argument %q must be a table", name)
	}
	return nil
}

func truth(a object.Arguments, name string) error {
	_, _, err := a.Bool(name)
	return err
}

// WithoutUndefinedType returns the arguments of a queue without the type "undefined", which RabbitMQ reads as no type.
func WithoutUndefinedType(a object.Arguments) object.Arguments {
	if a[object.QueueType] == "undefined" {
		a = maps.Clone(a)
		delete(a, object.QueueType)
	}
	return a
}

// WithDefaultType returns the arguments of a new queue, with the default type of its virtual host if they name none. As in
// RabbitMQ, queues that cannot be quorum queues stay classic.
func WithDefaultType(s object.QueueSpec, kind string) object.Arguments {
	if _, named := s.Arguments[object.QueueType]; named || kind != object.QueueQuorum || !s.Durable || s.AutoDelete {
		return s.Arguments
	}
	a := object.Arguments{object.QueueType: kind}
	maps.Copy(a, s.Arguments)
	return a
}
