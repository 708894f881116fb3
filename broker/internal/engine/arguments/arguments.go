// Package arguments turns the arguments of a queue, such as x-max-length, into the options of its state machine, its durability
// and the keys of its messages. Package catalog validates them, and package policy merges them with policies.
package arguments

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// QuorumDeliveryLimit is the default delivery limit of quorum queues, as in RabbitMQ 4. Messages beyond it are set aside.
const QuorumDeliveryLimit = 20

// IsQuorum reports whether the arguments declare a quorum queue.
func IsQuorum(a object.Arguments) bool {
	kind, _, _ := a.Text("x-queue-type")
	return kind == "quorum"
}

// QueueOptions returns the options of the queue's state machine from its arguments; the catalogue has validated them.
func QueueOptions(a object.Arguments) queue.Options {
	o := queue.Options{NoDeadLetter: true}
	o.MaxLength, o.HasMaxLength, _ = a.Int("x-max-length")
	o.MaxBytes, o.HasMaxBytes, _ = a.Int("x-max-length-bytes")
	o.TTL, o.HasTTL, _ = a.Int("x-message-ttl")
	o.CountReturns = IsQuorum(a)
	limit, limited, _ := a.Int("x-delivery-limit")
	if o.CountReturns && !limited {
		limit, limited, o.ImplicitLimit = QuorumDeliveryLimit, true, !bugs.LimitDeletes
	}
	if limited && limit >= 0 { // a negative limit is none
		o.DeliveryLimit, o.HasDeliveryLimit = uint32(min(limit, math.MaxUint32)), true
	}
	o.MaxPriority = MaxPriority(a)
	o.SingleActive, _, _ = a.Bool("x-single-active-consumer")
	k := KeySourceOf(a)
	o.LastValue = k.Header != ""
	if o.CountReturns && o.MaxPriority == 0 {
		o.MaxPriority, o.FairPriority = 1, true
	}
	if n, _, _ := a.Int("x-group-buckets"); k.Groups {
		o.GroupBuckets = uint32(min(n, object.MaxGroupBuckets))
	}
	if moves, said, _ := a.Bool("x-group-rebalance"); said {
		o.StickyGroups = !moves
	}
	switch s, _, _ := a.Text("x-overflow"); s {
	case "reject-publish":
		o.Overflow = queue.RejectPublish
	case "reject-publish-dlx":
		o.Overflow = queue.RejectPublishDeadLetter
	}
	if _, ok := a["x-dead-letter-exchange"]; ok {
		o.NoDeadLetter = false
	}
	return o
}

// WorkOptions returns the options of a work queue from its arguments; nil for another queue.
func WorkOptions(a object.Arguments) *queue.WorkOptions {
	var w queue.WorkOptions
	w.LockMillis, _, _ = a.Int(object.LockDuration)
	w.ExclusiveGroups, _, _ = a.Bool(object.ExclusiveGroups)
	_, w.Forwards = a[object.ForwardExchange]
	if w.RetryMin, _, _ = a.Int(object.DelayedRetryMin); w.RetryMin > 0 {
		retried, _, _ := a.Text(object.DelayedRetryType)
		w.RetriesFailed = retried == object.RetryAll || retried == object.RetryFailed
		w.RetriesReturned = retried == object.RetryAll || retried == object.RetryReturned
		w.RetryMax, _, _ = a.Int(object.DelayedRetryMax)
		w.RetryMin, w.RetryMax = min(w.RetryMin, object.MaxMillis), min(max(w.RetryMax, 0), object.MaxMillis) // earlier versions stored any
	}
	if keeps, said, _ := a.Bool(object.DeadLetterExpired); said {
		w.DropExpired = !keeps
	}
	if w.LockMillis <= 0 && !w.ExclusiveGroups && !w.Forwards && !w.RetriesFailed && !w.RetriesReturned && !w.DropExpired {
		return nil
	}
	return &w
}

// Durability returns the durability that a queue's arguments ask for, or else that of the configuration. With both kinds
// other than always, messages are confirmed when they are written, and a crash of the machine may lose the newest of them.
func Durability(a object.Arguments, c *config.Config) journal.Durability {
	asked, ok, _ := a.Text(object.Durability)
	if !ok {
		asked = c.Storage.Durability
	}
	switch asked {
	case config.DurabilityInterval:
		return journal.Interval
	case config.DurabilityNone:
		return journal.None
	}
	return journal.Always
}

// MaxPriority returns the highest priority that a queue's arguments name; zero for none.
func MaxPriority(a object.Arguments) uint8 {
	n, _, _ := a.Int("x-max-priority")
	return uint8(min(max(n, 0), math.MaxUint8))
}
