package record

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// SetAside defers items of a queue, has them retry at a time, or makes them ready again.
type SetAside struct {
	Queue uint64
	Items []queue.Aside
}

func (r *SetAside) code(c *codec.Codec) {
	codec.Number(c, &r.Queue)
	codec.List(c, &r.Items, codec.Unlimited, func(it *queue.Aside) {
		codec.Number(c, &it.ID)
		codec.Number(c, &it.Due)
		c.Require(it.Due >= 0)
	})
}

// Bury moves items or pending dead letters of a queue to its sub-queue.
type Bury Dead

// AppendBury writes a Bury.
func AppendBury(dst []byte, q uint64, reason queue.DeathReason, items []queue.Item) []byte {
	return appendRuns(append(dst, kindBury, byte(reason)), q, items)
}

// subQueueBit distinguishes the id of a sub-queue from the id of its queue. The ids of clients have the bit above it.
const subQueueBit = 1 << 62

// SubQueueID returns the id of a declared queue's sub-queue.
func SubQueueID(parent uint64) uint64 { return parent | subQueueBit }

// IsSubQueueID reports whether an id is a result of SubQueueID.
func IsSubQueueID(id uint64) bool { return id >= subQueueBit && id <= math.MaxInt64 }

// ParentID is the reverse of SubQueueID. It returns any other id as it is.
func ParentID(id uint64) uint64 {
	if IsSubQueueID(id) {
		return id &^ subQueueBit
	}
	return id
}

// GroupState sets or removes the state of an exclusive group.
type GroupState struct {
	Queue uint64
	queue.GroupState
}

func (r *GroupState) code(c *codec.Codec) {
	codec.Number(c, &r.Queue)
	codec.Number(c, &r.At)
	c.Text(&r.Name)
	CodeState(c, &r.Data)
}

// CodeState codes the state of a group, which may be empty without being nil.
func CodeState(c *codec.Codec, data *[]byte) {
	has := *data != nil
	if c.Bool(&has); !has {
		return
	}
	if c.Bytes(data); *data == nil {
		*data = []byte{}
	}
}

// Seen has a queue drop the messages with the ID of an item until a time.
type Seen struct {
	Queue, Item uint64
	Hash        IDHash
	Until       int64
}

// An IDHash stands for the ID of a message.
type IDHash [16]byte

// An IDSlot is the beginning of an IDHash. A queue remembers only the newest ID of each slot. Hashes share one only by design, from
// feature.Fates on.
type IDSlot [12]byte

// Slot returns the slot of a hash.
func (h IDHash) Slot() IDSlot { return IDSlot(h[:len(IDSlot{})]) }

func (r *Seen) code(c *codec.Codec) {
	codec.Numbers(c, &r.Queue, &r.Item)
	c.Array(r.Hash[:])
	codec.Number(c, &r.Until)
}

// ForgetSeen removes a queue's Seen that have ended before a time.
type ForgetSeen struct {
	Queue  uint64
	Before int64
}

func (r *ForgetSeen) code(c *codec.Codec) {
	codec.Number(c, &r.Queue)
	codec.Number(c, &r.Before)
}
