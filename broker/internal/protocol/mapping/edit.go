package mapping

import (
	"bytes"
	"strconv"
	"time"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// HeaderHops counts the links that a message has passed. It is a user property in MQTT, and an annotation in AMQP 1.0.
const HeaderHops = "x-link-hops"

// HeaderError has the reason for which a link or a rule has given a message up. In a sub-queue it is an annotation.
const HeaderError = "x-link-error"

// ErrorAnnotation returns the annotations that have a reason as HeaderError.
func ErrorAnnotation(reason string) frame.Map {
	return frame.AppendString(frame.AppendSymbol(nil, HeaderError), Text(reason))
}

// ErrorIn returns the reason of ErrorAnnotation; empty for none.
func ErrorIn(annotations frame.Map) string {
	v, _ := annotations.Lookup(HeaderError)
	reason, _ := v.Bytes()
	return string(reason)
}

// ForgetHops lets a message pass as many links and rules as a new one. The bytes that it had stay as they are.
func ForgetHops(m *message.Message) {
	if Hops(m) == 0 {
		return
	}
	switch m.Encoding {
	case message.MQTT:
		m.Properties = packet.Properties(bytes.Clone(m.Properties)).Keep(func(id packet.PropertyID, v packet.Value) bool {
			return id != packet.UserProperty || string(v.Name) != HeaderHops
		})
	case message.AMQP10:
		annotations, rest := frame.CutAnnotations(m.Properties)
		m.Properties = append(frame.AppendAnnotated(nil, annotations, HeaderHops, "0"), rest...)
	default:
		b := basicOf(m.Properties)
		b.Headers = b.Headers.Without(HeaderHops)
		m.Properties = b.Append(nil)
	}
}

// AppendHop appends the properties of a message with one more hop, in its own encoding, and returns the hops before that. A count
// that is no number is zero.
func AppendHop(dst []byte, m *message.Message) (_ []byte, before int) {
	switch m.Encoding {
	case message.MQTT:
		text, _ := userProperty(m.Properties, HeaderHops)
		before = hopsOf(string(text))
		others := packet.Properties(append(dst, m.Properties...)[len(dst):]).Keep(func(id packet.PropertyID, v packet.Value) bool {
			return id != packet.UserProperty || string(v.Name) != HeaderHops
		})
		return packet.Properties(append(dst, others...)).AppendUser(HeaderHops, strconv.Itoa(before+1)), before
	case message.AMQP10:
		annotations, rest := frame.CutAnnotations(m.Properties)
		v, _ := annotations.Lookup(HeaderHops)
		before = hopsOf(Plain(v))
		return append(frame.AppendAnnotated(dst, annotations, HeaderHops, strconv.Itoa(before+1)), rest...), before
	}
	b := basicOf(m.Properties)
	if v, ok := b.Headers.Lookup(HeaderHops); ok {
		before, b.Headers = hopsOf(v.Any()), b.Headers.Without(HeaderHops)
	}
	var room [256]byte
	b.Headers = append(basic.Table(room[:0]), b.Headers...).With(HeaderHops, int32(before+1))
	return b.Append(dst), before
}

// Hops returns how many links and rules a message has passed.
func Hops(m *message.Message) int {
	if !bytes.Contains(m.Properties, []byte(HeaderHops)) {
		return 0
	}
	var room [256]byte
	_, before := AppendHop(room[:0], m)
	return before
}

// Rejections returns how often consumers have rejected a message, as far as its header x-death tells.
func Rejections(m *message.Message) (n uint64) {
	_, properties, _ := AMQP091(m, nil, maxProperties)
	for _, d := range readDeathHeader(basicOf(properties).Headers) {
		if d.reason == hub.ReasonRejected {
			n += d.count
		}
	}
	return n
}

func hopsOf(value any) int {
	const most = 1 << 16
	n, _ := value.(int64)
	if text, ok := value.(string); ok {
		n, _ = strconv.ParseInt(text, 10, 64)
	}
	return int(min(max(n, 0), most))
}

// basicOf decodes properties of AMQP 0-9-1 that were checked.
func basicOf(p basic.Properties) (b basic.Basic) {
	if len(p) == 0 {
		return b
	}
	if err := b.Decode(p); err != nil {
		panic("properties that were checked: " + err.Error())
	}
	b.Headers = b.Headers[:len(b.Headers):len(b.Headers)] // a new header must not overwrite the message
	return b
}

// Edit gives a message the encoding of AMQP 0-9-1, and changes its properties. The bytes that it had stay as they are.
func Edit(m *message.Message, change func(*basic.Basic)) {
	key, properties, _ := AMQP091(m, nil, maxProperties)
	b := basicOf(properties)
	expiration := string(b.Expiration)
	if change(&b); string(b.Expiration) != expiration {
		m.Expiry = 0
		if ms, err := strconv.ParseUint(string(b.Expiration), 10, 32); err == nil {
			m.Expiry = time.Now().UnixMilli() + int64(ms)
		}
	}
	m.Payload = Payload(m)
	m.Encoding, m.Key, m.Properties, m.Retain = message.AMQP091, key, b.Append(nil), false
	if m.Priority, m.Durable, m.QoS = b.Priority, b.DeliveryMode == basic.Persistent, 0; m.Durable {
		m.QoS = 1
	}
}

// UserID returns the user that an AMQP message names as its publisher; nil if it names none.
func UserID(m *message.Message) []byte {
	switch m.Encoding {
	case message.AMQP091:
		return basicOf(m.Properties).UserID
	case message.AMQP10:
		var s frame.Message
		if s.Scan(m.Properties, unlimited) == nil {
			return s.Properties.UserID
		}
	}
	return nil
}
