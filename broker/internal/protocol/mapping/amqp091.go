package mapping

import (
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	// maxShort is the longest short string.
	maxShort = 255
	// maxText is the longest string of MQTT.
	maxText = 1<<16 - 1
	// frameOverhead is the size of a frame without the properties, and of the parts of those that are not counted.
	frameOverhead = 96
)

// AMQP091 returns the routing key and the properties of a message in the form for consumers of AMQP 0-9-1; those that came
// over another protocol have no more than maxSize bytes of properties. The properties may alias the message, or scratch, which
// is returned for the next call.
func AMQP091(m *message.Message, scratch []byte, maxSize int) (key string, p frame.Properties, _ []byte) {
	if m.Encoding == message.AMQP091 {
		return m.Key, frame.Properties(m.Properties), scratch
	}
	key = frame.Shorten(m.RoutingKey())
	e := toAMQP091{mapping: m.Mapping, headers: frame.Table(scratch[:0]), left: maxSize - frameOverhead}
	if m.Encoding == message.AMQP10 {
		e.readAMQP10(m)
	} else {
		e.read(m)
	}
	at := len(e.headers)
	e.basic.Headers = e.headers
	scratch = e.basic.Append(e.headers)
	return key, frame.Properties(scratch[at:]), scratch
}

// toAMQP091 converts the properties of a message of another protocol to those of AMQP 0-9-1. Properties that do not fit are
// left out, the least important first.
type toAMQP091 struct {
	mapping topic.Mapping
	basic   frame.Basic
	headers frame.Table
	left    int // bytes that may be added
}

// lifetime sets the delivery mode, and the milliseconds that are left until an expiry.
func (e *toAMQP091) lifetime(persistent bool, expiry int64) {
	e.basic.DeliveryMode = 1
	if persistent {
		e.basic.DeliveryMode = frame.Persistent
	}
	if expiry != 0 {
		e.basic.Expiration = strconv.AppendInt(nil, max(expiry-time.Now().UnixMilli(), 0), 10)
	}
}

func (e *toAMQP091) read(m *message.Message) {
	e.lifetime(m.QoS > 0, m.Expiry)
	qos := int8(min(m.QoS, 2))
	e.headers = e.headers.With(headerQoS, qos).With(headerPublishQoS, qos)
	if m.Retain {
		e.headers = e.headers.With(headerRetain, true)
	}
	e.header(headerTopic, m.Key)
	if id := m.ClientID(); id != "" {
		e.header(headerClientID, id)
	}
	if len(m.Properties) > 0 {
		e.properties(packet.Properties(m.Properties))
	}
}

func (e *toAMQP091) properties(all packet.Properties) {
	users := 0
	for id, v := range all.All() {
		switch id {
		case packet.PayloadFormat:
			if v.Number == 1 {
				e.headers = e.headers.With(headerPayloadFormat, int8(1))
			}
		case packet.ContentType:
			e.short(&e.basic.ContentType, "", v.Bytes)
		case packet.ResponseTopic:
			e.header(headerReplyTo, e.mapping.Key(string(v.Bytes)))
		case packet.CorrelationData:
			e.short(&e.basic.CorrelationID, headerCorrelation, v.Bytes)
		case packet.UserProperty:
			users++
		}
	}
	if users > 0 {
		e.users(all)
	}
}

// users turns user properties into headers: several of one name into an array, in their order, in the place of the first.
func (e *toAMQP091) users(all packet.Properties) {
	values := make(map[string][]any)
	for id, v := range all.All() {
		if id == packet.UserProperty {
			values[string(v.Name)] = append(values[string(v.Name)], string(v.Text))
		}
	}
	for id, v := range all.All() {
		same := values[string(v.Name)]
		if id != packet.UserProperty || same == nil {
			continue
		}
		delete(values, string(v.Name))
		if len(same) == 1 {
			e.user(string(v.Name), v.Text)
			continue
		}
		size := 0
		for _, s := range same {
			size += len(s.(string)) + 5
		}
		if !reserved(string(v.Name)) && e.room(len(v.Name)+size) {
			e.headers = e.headers.With(string(v.Name), same)
		}
	}
}

func (e *toAMQP091) user(name string, text []byte) {
	property, ok := strings.CutPrefix(name, userOfAMQP)
	if (!ok || !e.property(property, text)) && !reserved(name) {
		e.header(name, string(text))
	}
}

// property gives a property of AMQP its value back; false when there is none of that name, or that value.
func (e *toAMQP091) property(name string, text []byte) bool {
	switch name {
	case "content-encoding":
		return e.short(&e.basic.ContentEncoding, "", text)
	case "reply-to":
		return e.short(&e.basic.ReplyTo, "", text)
	case "message-id":
		return e.short(&e.basic.MessageID, "", text)
	case "type":
		return e.short(&e.basic.Type, "", text)
	case "app-id":
		return e.short(&e.basic.AppID, "", text)
	case "timestamp":
		n, err := strconv.ParseUint(string(text), 10, 63)
		e.basic.Timestamp = n
		return err == nil
	case "priority":
		n, err := strconv.ParseUint(string(text), 10, 8)
		e.basic.Priority = uint8(n)
		return err == nil
	}
	return false
}

// reserved are the names of headers that mean something to the broker: a client of MQTT cannot set them.
func reserved(name string) bool {
	switch name {
	case "x-death", "CC", "BCC", headerReplyTo, headerCorrelation:
		return true
	}
	return len(name) > maxShort || strings.HasPrefix(name, headersOfMQTT)
}

// short sets a property to a short string. A string that is too long goes to a header, as bytes, if that has a name; short
// returns false if it was left out.
func (e *toAMQP091) short(field *[]byte, header string, v []byte) bool {
	switch {
	case len(v) > maxShort && header == "" || !e.room(len(v)):
		return false
	case len(v) <= maxShort:
		*field = v
	default:
		e.headers = e.headers.With(header, v)
	}
	return true
}

func (e *toAMQP091) header(name, v string) {
	if e.room(len(name) + len(v)) {
		e.headers = e.headers.With(name, v)
	}
}

func (e *toAMQP091) room(n int) bool {
	const overhead = 8
	if n += overhead; n > e.left {
		return false
	}
	e.left -= n
	return true
}
