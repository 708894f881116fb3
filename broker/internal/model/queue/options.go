package queue

// Overflow is the rule for a message for which there is no room.
type Overflow uint8

// The overflow rules, as RabbitMQ names them: drop-head, reject-publish, reject-publish-dlx.
const (
	DropHead Overflow = iota
	RejectPublish
	RejectPublishDeadLetter
)

// Options are the limits and rules from a queue's arguments. The zero value means no limit.
type Options struct {
	MaxLength     int64  // with HasMaxLength: how many messages may wait
	MaxBytes      int64  // with HasMaxBytes: how many bytes of bodies may wait
	TTL           int64  // with HasTTL: milliseconds a message may wait; zero expires messages that cannot be delivered at once
	DeliveryLimit uint32 // with HasDeliveryLimit: how often an item may come back
	GroupBuckets  uint32 // items with a Key belong to groups, each of which goes to one consumer; zero is no groups

	Work *WorkOptions // nil for a queue without them

	HasMaxLength     bool
	HasMaxBytes      bool
	CountHeads       bool // whole messages count as their bodies; it never changes
	Overflow         Overflow
	HasTTL           bool
	HasDeliveryLimit bool
	ImplicitLimit    bool // the user has not set the delivery limit, so it deletes nothing
	CountReturns     bool // count in items how often they came back; a delivery limit does so anyway
	MaxPriority      uint8
	FairPriority     bool // with MaxPriority 1: see fair.go
	SingleActive     bool // one consumer at a time, the others stand by
	NoDeadLetter     bool // there is no dead-letter exchange: dead items are gone for good
	KeepSent         bool // an item of QoS 2 that was delivered does not expire, and is not dropped for lack of room
	StickyGroups     bool // a consumer that joins gets only new groups
	LastValue        bool // an item replaces the waiting one with its Key
}

// Configure changes the options of a live queue, except for its priorities and exclusive groups.
func (q *Queue) Configure(o Options) {
	o.MaxPriority, o.FairPriority = q.options.MaxPriority, q.options.FairPriority
	if q.HasExclusiveGroups() {
		o.SingleActive, o.LastValue, o.GroupBuckets = false, false, 0
		o.Overflow = max(o.Overflow, RejectPublish) // a group has no gaps
	}
	if o.SingleActive {
		o.GroupBuckets = 0 // all of them belong to one consumer
	}
	regroup := o.GroupBuckets != q.options.GroupBuckets
	q.options = o
	if o.FairPriority && o.keyed() && q.levels != nil {
		if first := q.levels.mergeHigh(); first != 0 {
			q.Effects.takeFreed(&q.levels[0])
			q.selection.lookAgain(q, first)
		}
	}
	if regroup {
		q.regroup()
	}
	if !o.LastValue {
		q.LastValues.newest = nil
	}
	q.dropOverLimit()
}

// Options returns the options, which only Configure may change.
func (q *Queue) Options() *Options { return &q.options }

// Expiry returns when an item that comes now expires: at its own time, or at the queue's if that is earlier; zero is never.
func (o *Options) Expiry(now, own int64) int64 {
	if at := now + o.TTL; o.HasTTL && (own == 0 || at < own) {
		return at
	}
	return own
}

// exceeded reports whether so many waiting items and bytes are more than the limits allow.
func (o *Options) exceeded(items int, bytes int64) bool {
	return o.HasMaxLength && int64(items) > o.MaxLength || o.HasMaxBytes && bytes > o.MaxBytes
}

// Keeps reports whether items that die for a reason must not be deleted, even if the queue has no dead-letter exchange.
func (o *Options) Keeps(why DeathReason) bool {
	return why == Forwarded || why == Failed || why == DeliveryLimit && o.ImplicitLimit
}
