package packet

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"
)

// Publish carries a message, both ways. [MQTT 3.1.1 §3.3] Topic, Properties and Payload alias the input of Decode, which
// allocates nothing.
type Publish struct {
	Dup        bool
	QoS        uint8
	Retain     bool
	Topic      []byte // empty only in MQTT 5, with a topic alias
	PacketID   uint16 // zero for QoS 0
	Properties Properties
	Payload    []byte

	// Known is a topic name that Decode found valid before and does not check again. It is the caller's.
	Known []byte
}

// The flags of the fixed header. [MQTT 3.1.1 §3.3.1]
const (
	flagRetain = 1 << 0
	flagQoS    = 3 << 1
	flagDup    = 1 << 3

	qosShift = 1
)

// Decode reads the packet.
func (p *Publish) Decode(src []byte, v Version) error {
	if p.decodeKnown(src, v) {
		return nil
	}
	c, flags := open(src, TypePublish, v)
	p.Dup, p.QoS, p.Retain = flags&flagDup != 0, flags&flagQoS>>qosShift, flags&flagRetain != 0
	switch {
	case p.QoS == 3:
		c.fail(MalformedPacket, "QoS is 3") // [MQTT-3.3.1-4]
	case p.Dup && p.QoS == 0 && v != V31:
		c.fail(MalformedPacket, "DUP with QoS 0") // [MQTT-3.3.1-2]
	}
	p.Topic = c.binary()
	p.PacketID = 0
	if p.QoS > 0 {
		p.PacketID = c.packetID() // [MQTT-2.3.1-5] is its absence with QoS 0
	}
	p.Properties = c.properties(TypePublish, v)
	if len(p.Topic) > 0 || v != V5 {
		if len(p.Topic) == 0 || !bytes.Equal(p.Topic, p.Known) {
			c.checkTopic(p.Topic)
		}
	} else if _, ok := p.Properties.Get(TopicAlias); !ok {
		c.fail(ProtocolError, "neither topic name nor topic alias") // [MQTT 5 §3.3.2.1]
	}
	p.Payload = c.src
	c.src = nil
	return c.end()
}

// decodeKnown is a short way through Decode for the commonest packet: a valid one for the Known topic, without DUP and
// properties. It returns false for all others.
func (p *Publish) decodeKnown(src []byte, v Version) bool {
	if len(p.Known) == 0 || len(src) < 4 || src[0]&^(flagQoS|flagRetain) != byte(TypePublish)<<4 {
		return false
	}
	length, n := varint(src[1:])
	if n < 0 || n != varintLen(length) || 1+n+length != len(src) {
		return false
	}
	qos, rest, end := src[0]&flagQoS>>qosShift, src[1+n:], 2+len(p.Known)
	if qos == 3 || len(rest) < end || int(binary.BigEndian.Uint16(rest)) != len(p.Known) || !bytes.Equal(rest[2:end], p.Known) {
		return false
	}
	topic, rest := rest[2:end:end], rest[end:]
	var id uint16
	if qos > 0 {
		if len(rest) < 2 || rest[0]|rest[1] == 0 {
			return false
		}
		id, rest = binary.BigEndian.Uint16(rest), rest[2:]
	}
	if v == V5 {
		if len(rest) == 0 || rest[0] != 0 {
			return false
		}
		rest = rest[1:]
	}
	p.Dup, p.QoS, p.Retain, p.PacketID = false, qos, src[0]&flagRetain != 0, id
	p.Topic, p.Properties, p.Payload = topic, nil, rest
	return true
}

// checkTopic fails on bytes that are not a topic name. [MQTT-3.3.2-1], [MQTT-4.7.3-1]
func (c *cursor) checkTopic(b []byte) {
	if len(b) == 0 {
		c.fail(TopicNameInvalid, "topic name is empty")
		return
	}
	ascii := true
	for _, x := range b {
		switch {
		case x > '+' && x < utf8.RuneSelf: // one comparison for letters, digits and '/'
		case x >= utf8.RuneSelf:
			ascii = false
		case x == '+' || x == '#':
			c.fail(TopicNameInvalid, "topic name contains a wildcard") // [MQTT-3.3.2-2]
			return
		case x == 0:
			c.fail(MalformedPacket, "topic name contains U+0000") // [MQTT-4.7.3-2]
			return
		}
	}
	if !ascii && !utf8.Valid(b) {
		c.fail(MalformedPacket, "topic name is not UTF-8") // [MQTT-1.5.3-1]
	}
}

// Append writes the packet.
func (p *Publish) Append(dst []byte, v Version) []byte {
	flags := PublishFlags{Dup: p.Dup, QoS: p.QoS, Retain: p.Retain}
	return append(appendPublishHead(dst, v, flags, p.Topic, p.PacketID, p.Properties, len(p.Payload)), p.Payload...)
}

// AppendPublish writes a packet like Append does, with the topic as a string: deliveries need no Publish of their own.
func AppendPublish(dst []byte, v Version, flags PublishFlags, topic string, id uint16, properties Properties, payload []byte) []byte {
	return append(appendPublishHead(dst, v, flags, topic, id, properties, len(payload)), payload...)
}

// AppendPublishHead is AppendPublish up to the payload, which the caller adds.
func AppendPublishHead(dst []byte, v Version, flags PublishFlags, topic string, id uint16, properties Properties, payloadSize int) []byte {
	return appendPublishHead(dst, v, flags, topic, id, properties, payloadSize)
}

func appendPublishHead[T string | []byte](dst []byte, v Version, flags PublishFlags, topic T, id uint16, properties Properties, payloadSize int) []byte {
	n := 2 + len(topic) + payloadSize
	if flags.QoS > 0 {
		n += 2
	}
	if v == V5 {
		n += varintLen(len(properties)) + len(properties)
	}
	if n > maxVarint {
		panic("packet: remaining length over the protocol's maximum")
	}
	dst = appendVarint(append(dst, byte(TypePublish)<<4|flags.bits()), n)
	dst = appendBytes(dst, topic)
	if flags.QoS > 0 {
		dst = binary.BigEndian.AppendUint16(dst, id)
	}
	return appendProperties(dst, properties, v)
}

// PublishFlags are the flags of a PUBLISH.
type PublishFlags struct {
	Dup    bool
	QoS    uint8
	Retain bool
}

func (f PublishFlags) bits() byte {
	b := f.QoS << qosShift
	if f.Retain {
		b |= flagRetain
	}
	if f.Dup && f.QoS > 0 { // [MQTT-3.3.1-2], [MQTT-4.3.1-1]
		b |= flagDup
	}
	return b
}

// Levels returns how many levels a topic name or a filter has.
func Levels(topic []byte) int { return 1 + bytes.Count(topic, []byte{'/'}) }
