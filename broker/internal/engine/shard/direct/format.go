package direct

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A peer message has the following format. Fixed numbers are big-endian, the others unsigned LEB128.
//
//	whole     = header | [count of messages | message… | run…]
//	header    = kind u8 | offset u64 | total u64
//	message   = as in the journal | origin
//	run       = queue id u64 | reference… | 0
//	reference = 2 × the number of a message, from 1; plus 1 if it comes by a shared subscription
//
// Only kindDeliveries has more than a header.

// The kinds of peer messages. The values never change.
const (
	kindDeliveries = 1 + iota
	kindProbe      // asks for an acknowledgement
	kindAck
)

const (
	headerBytes = 17
	// maxMessages is how many messages a peer message may have. A reference to one of them takes referenceBytes at most.
	maxMessages    = 4096
	referenceBytes = 2
	runBytes       = 9 // without its references
	// maxDeliveries is how many deliveries a session gets in one call.
	maxDeliveries = 1024
)

var errMalformed = errors.New("a parcel with deliveries of QoS 0 is malformed")

// A header has the position of a peer message among all from one process to one member, the peer message included. An acknowledgement
// repeats the position of the last peer message that was delivered.
type header struct {
	kind   uint8
	offset uint64 // the sum of their weights
	total  uint64 // their deliveries
}

// put writes the header over the first bytes of a peer message, and returns that.
func (h header) put(data []byte) []byte {
	data[0] = h.kind
	binary.BigEndian.PutUint64(data[1:], h.offset)
	binary.BigEndian.PutUint64(data[9:], h.total)
	return data
}

// decodeHeader reports whether a peer message has a header of a known kind.
func decodeHeader(data []byte) (h header, ok bool) {
	if len(data) < headerBytes {
		return h, false
	}
	h = header{kind: data[0], offset: binary.BigEndian.Uint64(data[1:]), total: binary.BigEndian.Uint64(data[9:])}
	return h, h.kind >= kindDeliveries && h.kind <= kindAck
}

// weight returns about how much memory a peer message holds on its way.
func weight(data []byte) uint64 { return uint64(len(data)) + 256 }

// messageBytes returns how many bytes AppendForPeer writes at most.
func messageBytes(m *message.Message) int { return m.Size() + len(m.Exchange) + len(m.Publisher) + 44 }

func appendReference(dst []byte, number uint32, shared bool) []byte {
	reference := uint64(number) << 1
	if shared {
		reference |= 1
	}
	return binary.AppendUvarint(dst, reference)
}

// A decoder reads what follows the headers of peer messages. Its messages alias the peer message.
type decoder struct {
	messages   []message.Message
	deliveries []queue.Delivery
	last       message.Message // the next message may share its strings
}

// decode passes the runs of a peer message to deliver, up to the first that is malformed. Ahead is by how many milliseconds the
// sender's clock is ahead of this node's.
func (d *decoder) decode(src []byte, ahead int64, deliver func(queueID uint64, ds []queue.Delivery)) error {
	in := codec.NewReader(src, errMalformed)
	d.readMessages(&in, ahead)
	for in.More() {
		d.readRun(&in, deliver)
	}
	clear(d.messages) // nothing keeps the peer message
	d.last.Properties, d.last.Payload = nil, nil
	return in.Err()
}

func (d *decoder) readMessages(in *codec.Reader, ahead int64) {
	count := in.AtMost(maxMessages)
	d.messages = slices.Grow(d.messages[:0], int(count))
	for m := &d.last; count > 0 && in.Err() == nil; count-- {
		m.ReadFromPeer(in, ahead)
		d.messages = append(d.messages, *m)
	}
}

func (d *decoder) readRun(in *codec.Reader, deliver func(uint64, []queue.Delivery)) {
	queueID := bits.ReverseBytes64(in.Uint64()) // it is big-endian
	for d.deliveries = d.deliveries[:0]; ; {
		reference := in.Uvarint()
		if in.Require(reference != 1 && reference>>1 <= uint64(len(d.messages))); in.Err() != nil {
			return
		}
		if reference == 0 && len(d.deliveries) > 0 || len(d.deliveries) == maxDeliveries {
			deliver(queueID, d.deliveries)
			d.deliveries = d.deliveries[:0]
		}
		if reference == 0 {
			return
		}
		d.deliveries = append(d.deliveries, queue.Delivery{})
		record.InitItem(&d.deliveries[len(d.deliveries)-1].Item, &d.messages[reference>>1-1], uint8(reference&1)*record.FlagShared)
	}
}
