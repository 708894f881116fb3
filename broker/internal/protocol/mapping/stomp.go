package mapping

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"net/url"
	"strconv"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	stomp "github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// ToSTOMP converts a message of any encoding for a consumer of STOMP. The caller calls Read, writes the command and its own headers, and
// then calls Append. The fields alias the message.
type ToSTOMP struct {
	Version  stomp.Version
	ActiveMQ bool // see FromSTOMP and ToOpenWire

	// Set by Read.
	MessageID  []byte // empty for none
	ReplyTo    string // an address of AMQP 1.0; empty if ReplyQueue says all
	ReplyQueue []byte // the property reply-to
	DiedIn     []byte // see ToOpenWire

	message *message.Message
	basic   basic.Basic
	text    bool
	created int64
	cause   []byte
	subject []byte // if it replaces the type
}

// Read begins with a message.
func (t *ToSTOMP) Read(m *message.Message) {
	*t = ToSTOMP{Version: t.Version, ActiveMQ: t.ActiveMQ, message: m}
	if _, p, _ := AMQP091(m, nil, math.MaxInt); len(p) >= 2 {
		t.basic.Decode(p) //nolint:errcheck // it was checked when the message was published
	}
	b := &t.basic
	t.MessageID, t.ReplyQueue, t.created = b.MessageID, b.ReplyTo, int64(min(b.Timestamp, math.MaxInt64/1000))*1000
	for name, v := range b.Headers.All() {
		if bytes.HasPrefix(name, []byte("x-")) {
			t.readHeader(name, v)
		}
	}
}

func (t *ToSTOMP) readHeader(name []byte, v basic.Value) {
	switch string(name) {
	case headerPayloadFormat:
		t.text = true
	case annotationKind:
		t.text = t.text || bytes.Equal(v.Raw, []byte{kindText})
	case headerCreation:
		t.created, _ = number(v)
	case headerSubject:
		if len(t.basic.Type) == 0 || string(t.basic.Type) == typeOfAMQP10 {
			t.subject = v.Raw
		}
	case headerCorrelation:
		t.basic.CorrelationID = longer(v.Raw, t.basic.CorrelationID)
	case headerLongID:
		t.MessageID = longer(v.Raw, t.MessageID)
	case headerAddress:
		t.ReplyTo = string(v.Raw)
	case headerReplyTo:
		t.ReplyTo = topicPrefix + url.PathEscape(string(v.Raw))
	case annotationFirstDeath + "queue":
		if t.message.Dead {
			t.DiedIn = v.Raw
		}
	case DeathReason:
		if t.cause == nil {
			t.cause = causeOfDeath(v.Raw)
		}
	case annotationFailureCause:
		t.cause = v.Raw
	}
}

// Append writes the message's headers and its body. A map or a stream becomes JSON.
func (t *ToSTOMP) Append(dst []byte) []byte {
	b, m := &t.basic, t.message
	payload := Payload(m)
	if text, ok := t.asJSON(payload); ok {
		payload, b.ContentType, b.Type, t.text = text, []byte("application/json"), nil, true
	}
	if t.subject != nil {
		b.Type = t.subject
	}
	for _, h := range [...]struct {
		name  string
		value []byte
	}{
		{"content-type", b.ContentType}, {"content-encoding", b.ContentEncoding}, {"correlation-id", b.CorrelationID}, {"type", b.Type},
		{"user-id", b.UserID}, {"app-id", b.AppID},
	} {
		if len(h.value) > 0 {
			dst = stomp.AppendHeader(dst, t.Version, h.name, h.value)
		}
	}
	if t.ActiveMQ {
		dst = t.appendAsActiveMQ(dst)
	} else {
		dst = t.appendAsRabbitMQ(dst)
	}
	for name, v := range b.Headers.All() {
		dst = t.appendHeader(dst, name, v)
	}
	if !t.ActiveMQ || !t.text || bytes.IndexByte(payload, 0) >= 0 { // ActiveMQ's clients tell texts from bytes by this header
		dst = stomp.AppendNumber(dst, stomp.ContentLength, int64(len(payload)))
	}
	*t = ToSTOMP{Version: t.Version, ActiveMQ: t.ActiveMQ}
	return stomp.AppendBody(dst, payload)
}

func (t *ToSTOMP) appendAsActiveMQ(dst []byte) []byte {
	m := t.message
	dst = stomp.AppendNumber(stomp.AppendNumber(stomp.AppendNumber(dst, "expires", m.Expiry), "priority", int64(Priority(m))), "timestamp", t.created)
	if m.Durable {
		dst = append(dst, "persistent:true\n"...)
	}
	if len(t.basic.UserID) > 0 {
		dst = stomp.AppendHeader(dst, t.Version, propertyUser, t.basic.UserID)
	}
	if t.DiedIn != nil {
		dst = stomp.AppendHeader(dst, t.Version, propertyFailureCause, t.cause)
	}
	return dst
}

func (t *ToSTOMP) appendAsRabbitMQ(dst []byte) []byte {
	b := &t.basic
	if b.DeliveryMode != 0 {
		dst = stomp.AppendHeader(dst, t.Version, "persistent", strconv.FormatBool(b.DeliveryMode == basic.Persistent))
	}
	if b.Priority != 0 {
		dst = stomp.AppendNumber(dst, "priority", int64(b.Priority))
	}
	if b.Timestamp != 0 {
		dst = stomp.AppendNumber(dst, "timestamp", int64(b.Timestamp))
	}
	if len(b.Expiration) > 0 {
		dst = stomp.AppendHeader(dst, t.Version, "expiration", b.Expiration)
	}
	if len(t.MessageID) > 0 {
		dst = stomp.AppendHeader(dst, t.Version, "amqp-message-id", t.MessageID)
	}
	return dst
}

// appendHeader writes a header with a text, a number or a boolean, unless Read has taken it or it belongs to the protocol.
func (t *ToSTOMP) appendHeader(dst, name []byte, v basic.Value) []byte {
	switch string(name) {
	case "destination", "subscription", "message-id", "ack", "redelivered", "receipt", "reply-to", "browser", stomp.ContentLength,
		headerPayloadFormat, annotationKind, annotationVerbatim, headerCreation, headerSubject, headerCorrelation, headerLongID, headerAddress, headerReplyTo, annotationFailureCause:
		return dst
	case "user-id": // in RabbitMQ only the broker sets it
		if !t.ActiveMQ {
			return dst
		}
	case known.ScheduledDelay, propertyUser:
		if t.ActiveMQ {
			return dst
		}
	case headerExpiry:
		if name = []byte(propertyOriginalExpiration); t.DiedIn == nil {
			return dst
		}
	case headerGroup:
		name = []byte(propertyGroup)
	case headerSequence:
		n, _ := number(v)
		return stomp.AppendNumber(dst, propertySequence, int64(int32(n)))
	}
	switch v.Kind {
	case basic.LongString, basic.Bytes:
		return stomp.AppendHeader(dst, t.Version, name, v.Raw)
	case basic.Array, basic.Nested:
		return dst
	}
	if text := written(v); text != nil {
		return stomp.AppendHeader(dst, t.Version, name, text)
	}
	return dst
}

// asJSON returns a payload that is a value or sequences of AMQP 1.0 as JSON.
func (t *ToSTOMP) asJSON(payload []byte) (text []byte, ok bool) {
	var s frame.Message
	if string(t.basic.Type) != typeOfAMQP10 || t.message.Encoding != message.AMQP10 && !(&toAMQP10{payload: payload}).isBody() ||
		s.Scan(payload, unlimited) != nil || s.BodyType != frame.CodeValue && s.BodyType != frame.CodeSequence {
		return nil, false
	}
	if s.BodyType == frame.CodeValue {
		return appendJSON(nil, s.Sections.Body.Value()), true
	}
	text = []byte{'['}
	for section := range s.Body() {
		for v := range section.Elements() {
			text = append(appendJSON(text, v), ',')
		}
	}
	return closeJSON(text, ']'), true
}

func closeJSON(dst []byte, bracket byte) []byte {
	return append(bytes.TrimSuffix(dst, []byte{','}), bracket)
}

func appendJSON(dst []byte, v frame.Value) []byte {
	switch v.Kind() {
	case frame.KindMap:
		dst = append(dst, '{')
		entries, _ := v.Map()
		for k, e := range entries.All() {
			dst = append(appendJSON(append(appendPlainJSON(dst, MessageID(k)), ':'), e), ',')
		}
		return closeJSON(dst, '}')
	case frame.KindList, frame.KindArray:
		dst = append(dst, '[')
		elements, _ := elementsOf(v)
		for e := range elements {
			dst = append(appendJSON(dst, e), ',')
		}
		return closeJSON(dst, ']')
	case frame.KindBinary:
		b, _ := v.Bytes()
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"')
	case frame.KindTimestamp:
		return strconv.AppendInt(dst, Milliseconds(v), 10)
	}
	return appendPlainJSON(dst, Plain(v))
}

func appendPlainJSON(dst []byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil { // it is NaN or infinite
		return append(dst, "null"...)
	}
	return append(dst, text...)
}
