package record

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// Enqueue puts a message into queues of the shard. For each queue it has the values decided when it was written: the item's
// expiry there, and its key. So an item is the same whenever the log is read, whatever arguments and policies say by then.
type Enqueue struct {
	Message *message.Message
	Items   []Enqueued
	// Undecided records, of older versions, have neither expiry nor keys.
	Undecided bool
}

// Enqueued is the item of one queue. Its reference lacks the index of the entry, and it has no message.
type Enqueued struct {
	Queue uint64
	Item  queue.Item
}

// The flags beside the QoS of an item are written to the journal. A delivery has the first two of them.
const (
	FlagRetained = uint8(queue.Retained)
	FlagShared   = uint8(queue.Shared)

	// These are only in deliveries, and not in those to a sub-queue. With FlagSparesHead a full queue refuses the message instead of
	// dropping another one. With FlagKept it does not dead-letter a message that it refuses, since the sender tries again.
	FlagSparesHead = flagScheduled
	FlagKept       = flagCloses

	// These are only in deliveries to transient queues, which keep such messages as pending dead letters. FlagDue marks a message that was
	// confirmed before, and is set aside if the queue is full. FlagFailed marks a message on which the queue's binding has failed.
	FlagDue    = flagExpiry
	FlagFailed = flagKey
	AsideFlags = FlagDue | FlagFailed

	flagKey       = 0x10 // the item has a key, which follows
	flagCloses    = uint8(queue.Closes)
	flagScheduled = uint8(queue.Scheduled)
	flagExpiry    = 0x04 // the item expires at another time than the message, which follows

	deliveryFlags = FlagRetained | FlagShared
	itemFlags     = deliveryFlags | flagKey | flagCloses | flagScheduled | flagExpiry
)

// Where the flags of a delivery to a sub-queue have the reason of its burial.
const (
	reasonShift = 2
	reasonFlags = 7 << reasonShift
)

// Burial returns the QoS and flags of a delivery to a sub-queue. The reason is at most queue.FilterFailed.
func Burial(qos uint8, why queue.DeathReason) (delivery uint8) {
	return qos&^itemFlags | uint8(why)<<reasonShift
}

// ReasonOf is the reverse of Burial.
func ReasonOf(delivery uint8) queue.DeathReason {
	return queue.DeathReason(delivery & reasonFlags >> reasonShift)
}

// NewItem returns an item of a message. Delivery is its QoS, with the flags of a delivery or without.
func NewItem(m *message.Message, delivery uint8) (it queue.Item) {
	InitItem(&it, m, delivery)
	return it
}

// InitItem is NewItem in the place of a zero item, for paths that every message takes.
func InitItem(it *queue.Item, m *message.Message, delivery uint8) {
	it.Message, it.Size, it.Expiry, it.Priority = m, uint32(m.Size()), m.Expiry, m.Priority
	it.Head, it.QoS, it.Flags = m.HeadSize(), delivery&^itemFlags, queue.Flags(delivery&deliveryFlags)
}

// Share returns how many bytes of a shared message each of its queues keeps alive.
func Share(size uint32, queues int) uint32 {
	if queues > 1 { // most messages need no division
		size /= uint32(queues)
	}
	return max(1, size)
}

// BeginEnqueue begins an Enqueue with a number of items. AppendItem follows for each, then the message.
func BeginEnqueue(dst []byte, items int) []byte {
	return binary.AppendUvarint(append(dst, kindEnqueue), uint64(items))
}

// MarkScheduled changes the kind of the Enqueue at the start of data, which has a scheduled item, so that older versions refuse it.
func MarkScheduled(data []byte) { data[0] = kindSchedule }

// AppendItem writes the item of a queue.
func AppendItem(dst []byte, q uint64, it *queue.Item, m *message.Message) []byte {
	dst = binary.AppendUvarint(dst, q)
	dst = binary.AppendUvarint(dst, it.ID)
	qos := it.QoS | uint8(it.Flags)
	if it.Expiry != m.Expiry {
		qos |= flagExpiry
	}
	key := it.Key
	if IsSubQueueID(q) {
		key = uint64(it.Priority)
	}
	if key != 0 {
		qos |= flagKey
	}
	dst = append(dst, qos)
	if qos&flagExpiry != 0 {
		dst = binary.AppendVarint(dst, it.Expiry)
	}
	if qos&flagKey != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, key)
	}
	return dst
}

// itemHead has the fields of one queue in an Enqueue, before the message.
type itemHead struct {
	queue, item uint64
	expiry      int64 // if flagged
	key         uint64
	qos         uint8 // with its flags
}

func (e *Enqueue) read(d *codec.Reader, m *message.Message, at uint32, undecided bool) *Enqueue {
	n := d.Count(3)
	e.Message, e.Items, e.Undecided = m, e.Items[:0], undecided
	for len(e.Items) < n && d.Err() == nil {
		h := readItemHead(d, undecided)
		e.Items = append(e.Items, Enqueued{Queue: h.queue})
		it := &e.Items[len(e.Items)-1].Item
		it.ID, it.Expiry, it.Key, it.QoS = h.item, h.expiry, h.key, h.qos // the QoS keeps its flags until the message is known
	}
	if d.Resume(m.Decode(d.Rest())); d.Err() != nil {
		return nil
	}
	for i := range e.Items {
		it := &e.Items[i].Item
		qos, expiry := it.QoS, it.Expiry
		InitItem(it, m, qos)
		it.Durable, it.Message, it.Ref = true, nil, queue.Ref{At: at, Share: Share(it.Size, n)}
		if qos&flagExpiry != 0 {
			it.Expiry = expiry
		}
		it.Flags |= queue.Flags(qos & (flagCloses | flagScheduled))
		if IsSubQueueID(e.Items[i].Queue) {
			d.Require(it.Key <= uint64(queue.Failed))
			it.Priority, it.Key = uint8(it.Key), 0
		}
	}
	return e
}

func readItemHead(d *codec.Reader, undecided bool) (h itemHead) {
	h.queue, h.item, h.qos = d.Uvarint(), d.Uvarint(), d.Byte()
	if undecided {
		h.qos &^= itemFlags &^ deliveryFlags
	}
	if h.qos&flagExpiry != 0 {
		h.expiry = d.Varint()
	}
	if h.qos&flagKey != 0 {
		h.key = d.Uint64()
	}
	return h
}

// DecodeEnqueued reads the message of the Enqueue at the start of data into m, without its items. It returns false
// for another record.
func DecodeEnqueued(data []byte, m *message.Message) (is bool, err error) {
	if len(data) == 0 || data[0] != kindEnqueue && data[0] != kindEnqueue1 && data[0] != kindSchedule {
		return false, nil
	}
	d := codec.NewReader(data[1:], errShort)
	for range d.Count(3) {
		readItemHead(&d, data[0] == kindEnqueue1)
	}
	d.Resume(m.Decode(d.Rest()))
	return true, d.Err()
}
