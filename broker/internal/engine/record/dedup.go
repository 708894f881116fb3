package record

import (
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// MessageID is a producer's ID of a message that is stored once: an MQTT packet identifier, or a tag.
type MessageID struct {
	Packet uint16
	Tag    string
}

// DedupKey identifies a message of a producer.
type DedupKey struct {
	Producer uint64 // the queue of an MQTT session, or a Producer
	MessageID
}

// Dedup records that the shard takes the message of the next record, so that a repetition is not stored again.
type Dedup struct {
	DedupKey
	Shards uint16 // for tags: how many shards take the message
}

// DedupShare adds to a deduplication entry that a member of a shared subscription has the message. A repetition may choose a
// member in another shard, so the entry alone does not prevent a second delivery.
type DedupShare struct {
	DedupKey
	Share uint32 // hash of the subscription's name and filter; never zero
}

// Complete removes the IDs of messages that their producer no longer repeats.
type Complete struct {
	Producer uint64
	Messages []MessageID
}

// Producer is a client whose messages have tags.
type Producer struct {
	VirtualHost string
	ID          uint64
	Expiry      uint32 // seconds that it outlives its connection
	Name        string
}

// EndProducer deletes a producer.
type EndProducer struct {
	VirtualHost string
	ID          uint64
}

// AppendDedup writes a Dedup.
func AppendDedup(dst []byte, k DedupKey, shards uint16) []byte {
	if k.Tag == "" {
		return codec.AppendNumbers(append(dst, kindDedupPacket), k.Producer, uint64(k.Packet))
	}
	return codec.AppendText(codec.AppendNumbers(append(dst, kindDedupTag), k.Producer, uint64(shards)), k.Tag)
}

func readDedup(d *codec.Reader, kind byte) *Dedup {
	r := &Dedup{DedupKey: DedupKey{Producer: d.Uvarint()}}
	if kind == kindDedupPacket {
		r.Packet = uint16(d.AtMost(math.MaxUint16))
		return r
	}
	r.Shards, r.Tag = uint16(d.AtMost(math.MaxUint16)), readTag(d)
	return r
}

func (r *DedupShare) code(c *codec.Codec) {
	codec.Number(c, &r.Producer)
	codec.Number(c, &r.Packet)
	c.Text(&r.Tag)
	codec.Number(c, &r.Share)
}

func readTag(d *codec.Reader) string {
	t := d.Text()
	d.Require(t != "")
	return t
}

// appendComplete writes a Complete. The messages have packet identifiers, or all have tags.
func appendComplete(dst []byte, r *Complete) []byte {
	kind := kindCompletePackets
	if len(r.Messages) > 0 && r.Messages[0].Tag != "" {
		kind = kindCompleteTags
	}
	dst = codec.AppendNumbers(append(dst, kind), r.Producer, uint64(len(r.Messages)))
	for _, m := range r.Messages {
		if kind == kindCompleteTags {
			dst = codec.AppendText(dst, m.Tag)
		} else {
			dst = binary.AppendUvarint(dst, uint64(m.Packet))
		}
	}
	return dst
}

func readComplete(d *codec.Reader, kind byte) *Complete {
	r := &Complete{Producer: d.Uvarint()}
	for range d.Count(1) {
		if kind == kindCompleteTags {
			r.Messages = append(r.Messages, MessageID{Tag: readTag(d)})
		} else {
			r.Messages = append(r.Messages, MessageID{Packet: uint16(d.AtMost(math.MaxUint16))})
		}
	}
	return r
}

func (r *Producer) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	codec.Number(c, &r.ID)
	codec.Number(c, &r.Expiry)
	c.Text(&r.Name)
}

func (r *EndProducer) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	codec.Number(c, &r.ID)
}
