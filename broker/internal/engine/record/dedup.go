package record

import (
	"encoding/binary"
	"math"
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
		dst = binary.AppendUvarint(append(dst, kindDedupPacket), k.Producer)
		return binary.AppendUvarint(dst, uint64(k.Packet))
	}
	dst = binary.AppendUvarint(append(dst, kindDedupTag), k.Producer)
	return appendText(binary.AppendUvarint(dst, uint64(shards)), k.Tag)
}

func (d *decoder) dedup(kind byte) *Dedup {
	r := &Dedup{DedupKey: DedupKey{Producer: d.number()}}
	if kind == kindDedupPacket {
		r.Packet = uint16(d.atMost(math.MaxUint16))
		return r
	}
	r.Shards, r.Tag = uint16(d.atMost(math.MaxUint16)), d.tag()
	return r
}

func appendDedupShare(dst []byte, r *DedupShare) []byte {
	dst = binary.AppendUvarint(append(dst, kindDedupShare), r.Producer)
	dst = appendText(binary.AppendUvarint(dst, uint64(r.Packet)), r.Tag)
	return binary.AppendUvarint(dst, uint64(r.Share))
}

func (d *decoder) dedupShare() *DedupShare {
	k := DedupKey{Producer: d.number(), MessageID: MessageID{Packet: uint16(d.atMost(math.MaxUint16)), Tag: d.text()}}
	return &DedupShare{DedupKey: k, Share: uint32(d.atMost(math.MaxUint32))}
}

func (d *decoder) tag() string {
	t := d.text()
	if t == "" {
		d.fail(errShort)
	}
	return t
}

// AppendComplete writes a Complete. The messages have packet identifiers, or all have tags.
func AppendComplete(dst []byte, producer uint64, messages []MessageID) []byte {
	kind := kindCompletePackets
	if len(messages) > 0 && messages[0].Tag != "" {
		kind = kindCompleteTags
	}
	dst = binary.AppendUvarint(append(dst, kind), producer)
	dst = binary.AppendUvarint(dst, uint64(len(messages)))
	for _, m := range messages {
		if kind == kindCompleteTags {
			dst = appendText(dst, m.Tag)
		} else {
			dst = binary.AppendUvarint(dst, uint64(m.Packet))
		}
	}
	return dst
}

func (d *decoder) complete(kind byte) *Complete {
	r := &Complete{Producer: d.number()}
	for range d.count(1) {
		if kind == kindCompleteTags {
			r.Messages = append(r.Messages, MessageID{Tag: d.tag()})
		} else {
			r.Messages = append(r.Messages, MessageID{Packet: uint16(d.atMost(math.MaxUint16))})
		}
	}
	return r
}

// AppendProducer writes a Producer.
func AppendProducer(dst []byte, vhost string, id uint64, expiry uint32, name string) []byte {
	dst = binary.AppendUvarint(appendText(append(dst, kindProducer), vhost), id)
	return appendText(binary.AppendUvarint(dst, uint64(expiry)), name)
}

// AppendEndProducer writes an EndProducer.
func AppendEndProducer(dst []byte, vhost string, id uint64) []byte {
	return binary.AppendUvarint(appendText(append(dst, kindEndProducer), vhost), id)
}

func (d *decoder) producer(kind byte) Record {
	vhost, id := d.text(), d.number()
	if kind == kindEndProducer {
		return &EndProducer{VirtualHost: vhost, ID: id}
	}
	return &Producer{VirtualHost: vhost, ID: id, Expiry: uint32(d.atMost(math.MaxUint32)), Name: d.text()}
}
