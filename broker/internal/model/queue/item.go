package queue

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Ref is the position of a message in the log of the queue's shard: an entry, and an offset in it. It is the same on
// every replica. The zero Ref refers to nothing, and SpilledAt makes the Ref of a message in a scratch file.
type Ref struct {
	Index uint64 // of the entry
	At    uint32 // of the record in the entry
	Share uint32 // bytes of the entry that the item keeps alive: queues that share a body share its bytes
}

// Item is one message in one queue.
type Item struct {
	// ID grows by one with each message of the queue and is never reused; order in the queue is the order of IDs.
	ID uint64
	// Message is nil when only the journal or a scratch file holds the body, at Ref.
	Message *message.Message
	Ref     Ref
	// Expiry is when the item may no longer be delivered; zero is never. With the flag Scheduled it is when the item is due.
	Expiry int64
	Size   uint32
	Count  uint32 // how often the item came back
	// Key identifies the item's group, or its last value; zero is none. See Options.
	Key uint64
	// Head is how much of Size does not belong to the body; see message.Message.HeadSize. It is zero in items from older checkpoints.
	Head     uint16
	Priority uint8
	QoS      uint8 // of the delivery: the publish's QoS, lowered to the subscription's QoS
	Flags    Flags
	Durable  bool // the journal has it
	Returned bool // was delivered before
	// Received: its consumer has received it and must not get it again; only the end of the exchange is missing (QoS
	// 2 of MQTT, between PUBREC and PUBCOMP). It does not expire, and is not dropped for lack of room.
	Received bool
}

// Flags are the properties of an item that never change, except Deferred. They share a byte so that an Item fits into a cache line. The values are on disk.
type Flags uint8

// The flags.
const (
	Retained Flags = 0x80 // a retained message for a new subscription, not one just published
	Shared   Flags = 0x20 // it came by a shared subscription: another member may have it instead
	Closes   Flags = 0x08 // it is the last one of its group, which may then change its consumer

	Scheduled Flags = 0x40 // it waits for its time; see aside.go
	Deferred  Flags = 0x04 // it leaves only by its ID

	// Unsure is only in deliveries, and never on disk: an application may have had the item before a crash or the loss of a node.
	Unsure Flags = 0x01
)

// Has reports whether the item has a flag.
func (it *Item) Has(f Flags) bool { return it.Flags&f != 0 }

// SetFlag adds a flag or removes it.
func (it *Item) SetFlag(f Flags, has bool) {
	if it.Flags &^= f; has {
		it.Flags |= f
	}
}

// IsTransferable reports whether the item came by a shared subscription, and can go to another client. An item of QoS 2 that was
// delivered cannot.
func (it *Item) IsTransferable() bool {
	return it.Has(Shared) && (it.QoS < 2 || !it.Returned && !it.Received)
}

// BodySize returns how many bytes the item counts in Queue.Bytes and against Options.MaxBytes.
func (it *Item) BodySize() uint32 { return it.Size - uint32(it.Head) }

// held returns how many bytes an item counts against the memory of messages that are in memory only.
func (it *Item) held() int64 {
	if it.IsStored() {
		return 0
	}
	return int64(it.Size) + message.Overhead
}

// Outcome is a consumer's decision about a delivery.
type Outcome uint8

// The outcomes. Requeue counts against the delivery limit, Release does not: the consumer did not look at it. Fail
// is Requeue that counts even in a queue that otherwise does not count returns. Undeliverable and FailUndeliverable
// are Release and Fail of an item that the consumer must not get again; with a dead-letter exchange they are Reject.
// Defer is Fail that sets the item aside until it is asked for, whatever the delivery limit says.
//
// The last three are for the broker's own consumers. SetAside is Reject of an item that must never be deleted. AcceptPassedOn and
// AcceptFiltered are Accept with another fate. The values are on the wire.
const (
	Accept Outcome = iota
	Reject
	Requeue
	Release
	Fail
	Undeliverable
	FailUndeliverable
	Defer
	SetAside
	AcceptPassedOn
	AcceptFiltered
)

// DeathReason is the reason why an item left without being accepted.
type DeathReason uint8

// The deaths, as x-death names them. A forwarded item is a dead letter only if no queue takes it, and a looped one has come back
// to a queue that has forwarded it before. An unroutable message was due, and a filter or an action has failed on one with FilterFailed; both
// go straight to a sub-queue. Failed is the reason of the outcome SetAside. The values are on disk.
const (
	Rejected DeathReason = iota
	Expired
	MaxLen
	DeliveryLimit
	Forwarded
	Looped
	Unroutable
	FilterFailed
	Failed
)

func (d DeathReason) String() string {
	return [...]string{"rejected", "expired", "maxlen", "delivery_limit", "forwarded", "looped", "unroutable", "filter_failed", "failed"}[d]
}

// Delivery is one item on its way to one consumer. Item.Message is nil when its body must be read from the disk.
// With an acknowledging consumer, Tag is the number of the delivery at that consumer, from 1, without gaps.
type Delivery struct {
	Item
	Tag         uint64
	Annotations []byte // left by previous consumers; nil for none
	Lock        *Lock  // nil for none
}

// Dead is an item that left without being accepted.
type Dead struct {
	Item
	Reason      DeathReason
	Annotations []byte // left by previous consumers
}

// Buried returns the item that a dead one is in a sub-queue, where its Priority is the reason of its death.
func (it *Item) Buried(why DeathReason) Item {
	buried := *it
	buried.Priority, buried.Expiry, buried.Key = uint8(why), 0, 0
	buried.SetFlag(Deferred|Closes, false)
	return buried
}

// markReturned marks the item as delivered before.
func (it *Item) markReturned(o *Options) {
	it.Returned = true
	if o.KeepSent && it.QoS == 2 {
		it.Expiry = 0 // [MQTT5-4.3.3-7]
	}
}

// compareID orders an item and an ID, for searches.
func compareID(it Item, id uint64) int { return cmp.Compare(it.ID, id) }

func sortByID(items []Item) {
	slices.SortFunc(items, func(a, b Item) int { return compareID(a, b.ID) })
}

func (it *Item) own() {
	if it.Message != nil && !it.Message.Owned {
		it.Message = it.Message.Clone()
	}
}
