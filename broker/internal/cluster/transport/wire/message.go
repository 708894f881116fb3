package wire

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A kind is the first number of a head. The values are on the wire.
type kind uint64

const (
	kindHeartbeat kind = 1 + iota
	kindRefusal
	kindPeerMessage
	kindRaft
	kindChunk
	kindCursor
	kindRepair
	kindDigest
)

func kindOf(m *replication.Message) kind {
	switch {
	case m.Heartbeat != nil:
		return kindHeartbeat
	case m.Refusal != nil:
		return kindRefusal
	case m.PeerMessage != nil:
		return kindPeerMessage
	case m.Group.Raft != nil:
		return kindRaft
	case m.Group.Chunk != nil:
		return kindChunk
	case m.Group.Cursor != nil:
		return kindCursor
	case m.Group.Repair != nil:
		return kindRepair
	case m.Group.Digest != nil:
		return kindDigest
	}
	return 0
}

// encode replaces the coder's head and bodies by those of a message.
func (c *coder) encode(m *replication.Message) {
	*c = coder{Codec: codec.Codec{Out: c.Out[:0]}, bodies: c.bodies[:0]}
	c.message(m)
}

// decode returns a message, and whether this version knows its kind. It ignores further fields and bodies.
func (c *coder) decode(head []byte, bodies [][]byte) (m replication.Message, known bool, err error) {
	*c = coder{Codec: codec.Reading(head, ErrMalformed), bodies: bodies}
	if known = c.message(&m); c.Err() != nil {
		return replication.Message{}, false, fmt.Errorf("%w: a message lacks a field, or has one out of range", ErrMalformed)
	}
	return m, known, nil
}

func (c *coder) message(m *replication.Message) (known bool) {
	k := kindOf(m)
	if number(c, &k); k < kindHeartbeat || k > kindDigest {
		return false
	}
	c.numbers(&m.Process, &m.To)
	switch k {
	case kindHeartbeat:
		c.heartbeat(target(c, &m.Heartbeat))
	case kindRefusal:
		c.refusal(target(c, &m.Refusal))
	case kindPeerMessage:
		c.peerMessage(target(c, &m.PeerMessage))
	default:
		return c.group(k, &m.Group)
	}
	return true
}

func (c *coder) refusal(r *replication.Refusal) {
	number(c, &r.Process)
	c.text(&r.By)
	number(c, &r.Reason)
}

func (c *coder) peerMessage(p *replication.PeerMessage) {
	number(c, &p.Service)
	number(c, &p.From)
	c.body(&p.Data)
}

func (c *coder) group(k kind, m *raftgroup.Message) (known bool) {
	number(c, &m.Group)
	c.numbers(&m.From, &m.To, &m.Keep, &m.Applied.Index, &m.Applied.Term)
	switch k {
	case kindRaft:
		c.raft(&m.Raft)
		return isBetweenNodes(m.Raft.GetType())
	case kindChunk:
		c.chunk(target(c, &m.Chunk))
	case kindCursor:
		c.cursor(target(c, &m.Cursor))
	case kindDigest:
		c.digest(target(c, &m.Digest))
	default:
		c.repair(target(c, &m.Repair))
	}
	return true
}

func (c *coder) chunk(k *raftgroup.Chunk) {
	c.numbers(&k.Term, &k.Checkpoint.Index, &k.Checkpoint.Term)
	number(c, &k.Checkpoint.Size)
	number(c, &k.Checkpoint.CRC)
	c.cursor(&k.At)
	number(c, &k.Next)
	list(c, &k.Pieces, len(c.bodies), (*coder).piece)
	c.body(&k.File)
}

func (c *coder) piece(p *raftgroup.Piece) {
	number(c, &p.Index)
	c.body(&p.Data)
}

func (c *coder) cursor(at *raftgroup.Cursor) {
	c.numbers(&at.Index, &at.Entry)
	number(c, &at.Offset)
}

func (c *coder) digest(d *raftgroup.Digest) {
	number(c, &d.Index)
	number(c, &d.Level)
	c.body(&d.Sum)
}

func (c *coder) repair(r *raftgroup.Repair) {
	number(c, &r.Index)
	list(c, &r.Offsets, maxHead, number)
	c.body(&r.Data)
}
