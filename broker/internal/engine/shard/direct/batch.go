package direct

import (
	"encoding/binary"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
)

// peerMessageBytes is the size at which the next message of a batch begins another peer message.
const peerMessageBytes = 512 << 10

// A Batch gathers the deliveries of one publisher's messages. A member gets each message once, however many of its
// sessions it is for. A Batch belongs to one goroutine.
type Batch struct {
	carrier *Carrier
	parts   []part // those beyond its length keep their memory
	current *part  // of the last Begin

	// By the index of a message, for the part that is being sent.
	uses    []uint32 // its deliveries
	numbers []uint32 // its number in its peer message
}

// A part has the deliveries for one member.
type part struct {
	member     uint64
	runs       []run
	deliveries []delivery
}

// A run is the deliveries for one session. It ends where the next one starts.
type run struct {
	queueID uint64
	start   int
}

type delivery struct {
	message int32
	shared  bool
}

// NewBatch returns an empty batch, which is valid until its Send.
func (c *Carrier) NewBatch() *Batch { return c.batches.Get().(*Batch) }

// Begin begins the deliveries for the session with a queue id, which a member serves.
func (b *Batch) Begin(member, queueID uint64) {
	i := slices.IndexFunc(b.parts, func(p part) bool { return p.member == member })
	if i < 0 {
		i = len(b.parts)
		b.parts = slices.Grow(b.parts, 1)[:i+1]
		p := &b.parts[i]
		p.member, p.runs, p.deliveries = member, p.runs[:0], p.deliveries[:0]
	}
	b.current = &b.parts[i]
	b.current.runs = append(b.current.runs, run{queueID, len(b.current.deliveries)})
}

// Add adds a delivery for the session of the last Begin. Index is that of its message among those of Send; shared means that
// it comes by a shared subscription.
func (b *Batch) Add(index int32, shared bool) {
	b.current.deliveries = append(b.current.deliveries, delivery{index, shared})
}

// Send sends copies of the messages, and ends the batch. It waits while a member is busy, for busyTimeout at most with each peer message.
func (b *Batch) Send(messages []message.Message) {
	b.uses = slices.Grow(b.uses[:0], len(messages))[:len(messages)]
	b.numbers = slices.Grow(b.numbers[:0], len(messages))[:len(messages)]
	for i := range b.parts {
		b.sendPart(&b.parts[i], messages)
	}
	b.parts, b.current = b.parts[:0], nil
	b.carrier.batches.Put(b)
}

func (b *Batch) sendPart(p *part, messages []message.Message) {
	clear(b.uses)
	for _, d := range p.deliveries {
		b.uses[d.message]++
	}
	conn := b.carrier.connectionTo(p.member)
	for s := b.spanFrom(0, messages); s.messages > 0; s = b.spanFrom(s.end, messages) {
		conn.send(peerMessage{data: b.encode(p, s, messages), deliveries: uint64(s.deliveries)})
	}
}

// A span is the range of the batch's messages from which a peer message has those that are used.
type span struct {
	start, end           int32
	messages, deliveries int
	bytes                int // of messages and references, at most
}

// spanFrom returns the longest span that fits into a peer message, and numbers its messages.
func (b *Batch) spanFrom(start int32, messages []message.Message) span {
	s := span{start: start, end: start}
	for ; int(s.end) < len(messages) && s.messages < maxMessages && s.bytes < peerMessageBytes; s.end++ {
		if uses := int(b.uses[s.end]); uses > 0 {
			s.messages++
			s.deliveries += uses
			s.bytes += messageBytes(&messages[s.end]) + uses*referenceBytes
			b.numbers[s.end] = uint32(s.messages)
		}
	}
	return s
}

// encode returns the peer message of a span, with room for its header.
func (b *Batch) encode(p *part, s span, messages []message.Message) []byte {
	dst := collector.Bytes(headerBytes + binary.MaxVarintLen16 + s.bytes + min(len(p.runs), s.deliveries)*runBytes)[:headerBytes]
	dst = binary.AppendUvarint(dst, uint64(s.messages))
	for i := s.start; i < s.end; i++ {
		if b.uses[i] > 0 {
			dst = messages[i].AppendForPeer(dst)
		}
	}
	for i, r := range p.runs {
		end := len(p.deliveries)
		if i+1 < len(p.runs) {
			end = p.runs[i+1].start
		}
		dst = b.appendRun(dst, r.queueID, p.deliveries[r.start:end], s)
	}
	return dst
}

// appendRun writes those deliveries of a session that are within a span; nothing if there are none.
func (b *Batch) appendRun(dst []byte, queueID uint64, ds []delivery, s span) []byte {
	begun := false
	for _, d := range ds {
		if d.message < s.start || d.message >= s.end {
			continue
		}
		if !begun {
			dst, begun = binary.BigEndian.AppendUint64(dst, queueID), true
		}
		dst = appendReference(dst, b.numbers[d.message], d.shared)
	}
	if begun {
		dst = append(dst, 0)
	}
	return dst
}
