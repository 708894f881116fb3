// Package message defines the message type that all protocols share.
//
// A message keeps the encoding in which it arrived: its properties are raw bytes of that protocol, its key is in that
// protocol's form. It is converted only when a consumer of another protocol reads it, by that consumer's endpoint.
package message

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
)

// Encoding is the protocol in whose form Key and Properties are.
type Encoding uint8

// The encodings. They are written to the journal: never renumber them.
const (
	// MQTT: Key is a topic name, Properties are the properties of an MQTT 5 PUBLISH without their length (empty before MQTT 5).
	MQTT Encoding = 1
	// AMQP091: Key is a routing key, Properties are property flags and property list of a content header (AMQP 0-9-1 §4.2.6.1).
	AMQP091 Encoding = 2
	// AMQP10: Key is a routing key, Properties are the sections message-annotations, properties and application-properties,
	// those that there are, as they came, and Payload the sections of the body with the footer (AMQP 1.0 part 3 §3.2). The
	// header is in the fields of Message.
	AMQP10 Encoding = 3
)

// Encodings are all of them.
var Encodings = [...]Encoding{MQTT, AMQP091, AMQP10}

// Message is immutable once it is built, except for the owner of its bytes: a message that an endpoint publishes aliases
// the endpoint's read buffer and is valid until the endpoint's next Submit returns; the hub clones the messages that it
// keeps.
type Message struct {
	Exchange string
	Key      string
	Encoding Encoding
	// QoS is the MQTT quality of service; AMQP publishes have 1 when persistent and 0 when not.
	QoS uint8
	// Durable messages survive a restart in durable queues (MQTT QoS > 0, delivery-mode 2 of AMQP 0-9-1, durable of 1.0).
	Durable bool
	Retain  bool // MQTT: the publish had the RETAIN flag
	// Priority is 0 to 255, as in AMQP.
	Priority uint8
	// Mapping is that of its virtual host when it was published: how Topic and RoutingKey turn Key into the other form.
	Mapping topic.Mapping
	// Owned means that Key, Properties and Payload belong to the message alone and need no copy to be kept.
	Owned bool
	// Dead means that the broker dead-lettered it, so that the deaths in its properties are no client's claim. It is also true for
	// all AMQP messages that older versions stored.
	Dead bool
	// Sequencing says what the message's ID is worth. It is lost when the message is published again.
	Sequencing Sequencing
	// Expiry is when the message is no longer wanted, in milliseconds since 1970; zero is never.
	Expiry int64
	// Origin is the connection that published it, for no-local; it does not survive a restart.
	Origin uint64
	// Publisher is the MQTT client id, empty for AMQP, or a stamp that begins with it. Read it with ClientID or Sender.
	Publisher  string
	Properties []byte
	Payload    []byte
}

// Sequencing tells the IDs that name a producer and its sequence from those that are any text, which other messages may share. The values
// are on disk, from feature.Fates on.
type Sequencing uint8

// The kinds of IDs.
const (
	Unsequenced Sequencing = iota
	Sequenced              // the ID is the producer and the sequence with which the message was sent
	Repeatable             // it is Sequenced, and the producer sends the message again if it misses the confirmation
)

// Overhead is about how many bytes of memory a message takes beside those that Size counts: its fields, its place in a
// queue, and the allocator's rounding. Without it, small messages would fill the memory long before the alarm.
const Overhead = 256

// Size returns how many bytes of the message count against limits.
func (m *Message) Size() int { return len(m.Payload) + len(m.Properties) + len(m.Key) }

// IsSibling reports whether the message differs from another one only in its properties and its payload. The other message may be nil.
func (m *Message) IsSibling(o *Message) bool {
	return o != nil && m.Key == o.Key && m.Exchange == o.Exchange && m.Publisher == o.Publisher && m.Origin == o.Origin &&
		m.Encoding == o.Encoding && m.QoS == o.QoS && m.Durable == o.Durable && m.Retain == o.Retain && m.Priority == o.Priority &&
		m.Mapping == o.Mapping && m.Owned == o.Owned && m.Dead == o.Dead && m.Expiry == o.Expiry && m.Sequencing == o.Sequencing
}

// HeadSize returns how much of Size the key and the properties are. What they have beyond 65,535 bytes counts as body.
func (m *Message) HeadSize() uint16 { return uint16(min(len(m.Properties)+len(m.Key), math.MaxUint16)) }

// Clone returns a message that owns its bytes: m itself if it does already, else a copy with one allocation for all bytes.
// Exchange and Publisher are taken as they are: endpoints intern them.
func (m *Message) Clone() *Message {
	c := *m
	if m.Owned {
		return &c
	}
	buf := collector.Bytes(len(m.Properties) + len(m.Payload))
	buf = append(buf, m.Properties...)
	c.Properties = buf[:len(buf):len(buf)]
	buf = append(buf, m.Payload...)
	c.Payload = buf[len(m.Properties):]
	c.Owned = true
	return &c
}

// CanLend reports whether a part of the payload may be kept by itself without a copy: it never changes, and holds little other memory.
func (m *Message) CanLend(part []byte) bool { return m.Owned && 2*len(part) >= m.Size() }

// Keeper makes clones that share memory: it takes little more time than copying their bytes. A chunk lives as long as one
// of its messages, so chunks are small. The zero Keeper is ready for use; it is not safe for concurrent use.
type Keeper struct {
	messages []Message
	bytes    []byte
}

// A chunk has at most so many messages and, of those that are not larger than a quarter of it, bytes.
const (
	keptMessages = 32
	keptBytes    = 16 << 10
)

// Clone is Message.Clone; more is how many messages will be cloned soon, this one included.
func (k *Keeper) Clone(m *Message, more int) *Message {
	if len(k.messages) == 0 {
		k.messages = make([]Message, min(more, keptMessages))
	}
	c := &k.messages[0]
	k.messages = k.messages[1:]
	*c = *m
	if m.Owned {
		return c
	}
	n := len(m.Properties) + len(m.Payload)
	buf, at := k.take(n, more), len(m.Properties)
	if buf == nil {
		collector.MakeRoom(n)
		buf = bytes.Join([][]byte{m.Properties, m.Payload}, nil) // it does not clear the memory first
	} else {
		copy(buf[copy(buf, m.Properties):], m.Payload)
	}
	c.Properties, c.Payload, c.Owned = buf[:at:at], buf[at:n:n], true
	return c
}

// take returns bytes of a chunk; nil if they are too many for that.
func (k *Keeper) take(n, more int) []byte {
	if n > keptBytes/4 {
		return nil
	}
	if len(k.bytes) < n {
		k.bytes = make([]byte, min(n*more, keptBytes))
	}
	buf := k.bytes[:n:n]
	k.bytes = k.bytes[n:]
	return buf
}

// Done drops the rest of a chunk, so that nothing of it outlives the batch.
func (k *Keeper) Done() { *k = Keeper{} }

const (
	flagDurable = 1 << iota
	flagRetain
	flagExpiry
	flagPriority
	flagKeepDots
	flagPublished // an AMQP message is not Dead. Older versions ignore and drop this flag
)

// sequencingShift is the place of Sequencing in the flags.
const sequencingShift = 6

// Append writes the message in the form of the journal, which Decode reads:
//
//	encoding u8 | qos u8 | flags u8 | [priority u8] | [expiry varint] | exchange | key | publisher | properties | payload
//
// where each of the last five is a uvarint length and its bytes.
func (m *Message) Append(dst []byte) []byte {
	collector.MakeRoom(len(m.Payload) - cap(dst))
	flags := byte(m.Sequencing) << sequencingShift
	if m.Durable {
		flags |= flagDurable
	}
	if m.Retain {
		flags |= flagRetain
	}
	if m.Expiry != 0 {
		flags |= flagExpiry
	}
	if m.Priority != 0 {
		flags |= flagPriority
	}
	if m.Mapping == topic.KeepDots {
		flags |= flagKeepDots
	}
	if m.Encoding != MQTT && !m.Dead {
		flags |= flagPublished
	}
	dst = append(dst, byte(m.Encoding), m.QoS, flags)
	if m.Priority != 0 {
		dst = append(dst, m.Priority)
	}
	if m.Expiry != 0 {
		dst = binary.AppendVarint(dst, m.Expiry)
	}
	dst = codec.AppendText(dst, m.Exchange)
	dst = codec.AppendText(dst, m.Key)
	dst = codec.AppendText(dst, m.Publisher)
	dst = codec.AppendText(dst, m.Properties)
	return codec.AppendText(dst, m.Payload)
}

var errShort = errors.New("message is cut short")

// Decode reads a message that Append wrote and returns the bytes after it. Properties and Payload alias src; the strings do
// not. A string that m has already is kept, so that a run of messages with the same exchange, key or publisher allocates it once.
func (m *Message) Decode(src []byte) (rest []byte, err error) {
	exchange, key, publisher := m.Exchange, m.Key, m.Publisher
	*m = Message{}
	r := codec.NewReader(src, errShort)
	head := r.Take(3)
	if head == nil {
		return nil, errShort
	}
	m.Encoding, m.QoS = Encoding(head[0]), head[1]
	flags := head[2]
	if m.Encoding < MQTT || m.Encoding > AMQP10 {
		return nil, fmt.Errorf("message encoding %d is unknown", m.Encoding)
	}
	m.Durable, m.Retain = flags&flagDurable != 0, flags&flagRetain != 0
	m.Dead = m.Encoding != MQTT && flags&flagPublished == 0
	m.Sequencing = Sequencing(flags >> sequencingShift)
	if flags&flagKeepDots != 0 {
		m.Mapping = topic.KeepDots
	}
	if flags&flagPriority != 0 {
		m.Priority = r.Byte()
	}
	if flags&flagExpiry != 0 {
		m.Expiry = r.Varint()
	}
	m.Exchange, m.Key, m.Publisher = same(exchange, r.Bytes()), same(key, r.Bytes()), same(publisher, r.Bytes())
	m.Properties, m.Payload = r.Bytes(), r.Bytes()
	return r.Rest(), r.Err()
}

// AppendForPeer writes the message for another node: as Append does, and then its origin.
func (m *Message) AppendForPeer(dst []byte) []byte {
	return binary.AppendUvarint(m.Append(dst), m.Origin)
}

// ReadFromPeer is Decode for the result of AppendForPeer. It converts the expiry from the peer's clock, which is ahead by so many milliseconds.
func (m *Message) ReadFromPeer(in *codec.Reader, ahead int64) {
	rest, err := m.Decode(in.Rest())
	in.Require(err == nil)
	in.Resume(rest, nil)
	m.Origin = in.Uvarint()
	m.Expiry = LocalTime(m.Expiry, ahead)
}

// LocalTime converts milliseconds since 1970 from a peer's clock, which is ahead by so many milliseconds. Zero means never, and stays zero.
func LocalTime(t, ahead int64) int64 {
	if local := t - ahead; t != 0 && local > 0 {
		return local
	}
	return t
}

// same is b as a string, which is old if that is the same.
func same(old string, b []byte) string {
	if old == string(b) {
		return old
	}
	return string(b)
}

// Topic is Key as an MQTT topic name, and RoutingKey is Key as an AMQP routing key, by the message's mapping.
func (m *Message) Topic() string {
	if m.Encoding == MQTT {
		return m.Key
	}
	return m.Mapping.Topic(m.Key)
}

// Matches reports whether a topic filter matches the message as it does when the message is routed: a filter with dots also matches
// keys that keep them.
func (m *Message) Matches(filter string) bool {
	name := m.Topic()
	return topic.Match(filter, name) || m.Mapping == topic.KeepDots && m.Encoding != MQTT && topic.Match(m.Mapping.Topic(filter), name)
}

// RoutingKey is Key as an AMQP routing key; see Topic.
func (m *Message) RoutingKey() string {
	if m.Encoding == MQTT {
		return m.Mapping.Key(m.Key)
	}
	return m.Key
}
