package mapping

import (
	"bytes"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	amqp10 "github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// maxPacket bounds the properties of a message that came over another protocol, to the size of a packet of MQTT.
const maxPacket = 256 << 20

// JSONProperties are those of a message of the broker's own whose payload is JSON, in the encoding of MQTT.
var JSONProperties = packet.Properties(nil).AppendNumber(packet.PayloadFormat, 1).AppendText(packet.ContentType, "application/json")

// AppendMQTT adds the properties of a message in the form for consumers of MQTT 5. Expiry is not among them: the remaining
// time depends on the time of the delivery.
func AppendMQTT(p packet.Properties, m *message.Message) packet.Properties {
	if m.Encoding == message.MQTT {
		return append(p, m.Properties...)
	}
	var b frame.Basic
	_, properties, _ := AMQP091(m, nil, maxPacket)
	if len(properties) < 2 || b.Decode(properties) != nil {
		return p
	}
	if m.Encoding == message.AMQP10 && b.Priority == amqp10.DefaultPriority {
		b.Priority = 0 // the default priority is left out
	}
	a := toMQTT{p: p, mapping: m.Mapping}
	if len(b.ContentType) > 0 && isText(b.ContentType) {
		a.once(packet.ContentType, string(b.ContentType))
	}
	if len(b.CorrelationID) > 0 {
		a.once(packet.CorrelationData, string(b.CorrelationID))
	}
	for name, v := range b.Headers.All() {
		a.header(string(name), v)
	}
	a.user("content-encoding", b.ContentEncoding)
	a.user("reply-to", b.ReplyTo)
	a.user("message-id", b.MessageID)
	a.user("type", b.Type)
	a.user("user-id", b.UserID)
	a.user("app-id", b.AppID)
	if b.Timestamp != 0 {
		a.user("timestamp", strconv.AppendUint(nil, b.Timestamp, 10))
	}
	if b.Priority != 0 {
		a.user("priority", strconv.AppendUint(nil, uint64(b.Priority), 10))
	}
	return a.p
}

// toMQTT is growing properties of MQTT, made from those of another protocol.
type toMQTT struct {
	mapping topic.Mapping

	p    packet.Properties
	seen uint64 // the properties that are there: they may not be there twice, as headers may
}

// once adds a property unless it is there.
func (a *toMQTT) once(id packet.PropertyID, text string) {
	if a.first(id) {
		a.p = a.p.AppendText(id, text)
	}
}

func (a *toMQTT) first(id packet.PropertyID) bool {
	was := a.seen&(1<<id) != 0
	a.seen |= 1 << id
	return !was
}

func (a *toMQTT) user(name string, v []byte) {
	if len(v) > 0 && isText(v) {
		a.p = a.p.AppendUser(userOfAMQP+name, string(v))
	}
}

func (a *toMQTT) header(name string, v frame.Value) {
	switch {
	case name == headerReplyTo:
		if t := a.mapping.Topic(string(v.Raw)); v.Kind == frame.LongString && topic.CheckName(t, 0) == nil {
			a.once(packet.ResponseTopic, t)
		}
	case name == headerCorrelation:
		if len(v.Raw) <= maxText && (v.Kind == frame.Bytes || v.Kind == frame.LongString) {
			a.once(packet.CorrelationData, string(v.Raw))
		}
	case name == headerPayloadFormat:
		if a.first(packet.PayloadFormat) {
			a.p = a.p.AppendNumber(packet.PayloadFormat, 1)
		}
	case strings.HasPrefix(name, headersOfMQTT) || !isText([]byte(name)):
	case v.Kind == frame.Array: // a user property that is there more than once
		for _, e := range v.Elements() {
			a.value(name, e)
		}
	default:
		a.value(name, v)
	}
}

// value adds a header with a value that can be written as text; tables and void cannot.
func (a *toMQTT) value(name string, v frame.Value) {
	if v.Kind == frame.LongString || v.Kind == frame.Bytes {
		if isText(v.Raw) {
			a.p = a.p.AppendUser(name, string(v.Raw))
		}
		return
	}
	switch x := v.Any().(type) {
	case bool:
		a.p = a.p.AppendUser(name, strconv.FormatBool(x))
	case int64:
		a.p = a.p.AppendUser(name, strconv.FormatInt(x, 10))
	case float64:
		a.p = a.p.AppendUser(name, strconv.FormatFloat(x, 'g', -1, 64))
	}
}

// isText reports whether bytes are a string of MQTT. [MQTT-1.5.3-1], [MQTT-1.5.3-2]
func isText(b []byte) bool { return len(b) <= maxText && utf8.Valid(b) && bytes.IndexByte(b, 0) < 0 }

// AppendExpiry appends the seconds until a message expires, if it does. They are rounded up: a message that is still delivered has at least one.
func AppendExpiry(p packet.Properties, m *message.Message) packet.Properties {
	if m.Expiry == 0 {
		return p
	}
	left := max(m.Expiry-time.Now().UnixMilli(), 1)
	return p.AppendNumber(packet.MessageExpiry, uint32((left+999)/1000))
}
