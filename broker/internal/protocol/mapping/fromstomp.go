package mapping

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
	stomp "github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// FromSTOMP converts a SEND frame to a message in the encoding of AMQP 0-9-1. The caller sets the exported fields for each frame.
type FromSTOMP struct {
	// ActiveMQ selects ActiveMQ's meaning of the headers on which it differs from RabbitMQ.
	ActiveMQ  bool
	Now       int64  // in milliseconds since 1970
	MessageID []byte // for a message that names none; it may be empty
	// ReplyTo is the address for replies in AMQP 1.0, or else ReplyQueue the property reply-to as it is. Both may be empty.
	ReplyTo    string
	ReplyQueue []byte

	basic   basic.Basic
	headers basic.Table
	expiry  int64
	created int64
	kind    []byte // the header amq-msg-type
	sized   bool
}

// Append appends the message's properties, and sets the fields of the message and its attributes. These alias the result and the frame.
func (s *FromSTOMP) Append(dst []byte, f *stomp.Frame, m *message.Message, a *AttributesAMQP091) ([]byte, error) {
	at := len(dst)
	s.basic, s.headers, s.expiry, s.created, s.kind, s.sized = basic.Basic{MessageID: s.MessageID, ReplyTo: s.ReplyQueue}, dst, 0, 0, nil, false
	if s.ActiveMQ {
		s.basic.Priority, s.created = frame.DefaultPriority, s.Now
	}
	if err := eachFirst(f.Headers, s.header); err != nil {
		return dst, err
	}
	if s.ActiveMQ {
		s.completeForActiveMQ(f.Body)
	}
	if s.ReplyTo != "" {
		e := toAMQP091{headers: s.headers, left: math.MaxInt}
		e.address(s.ReplyTo)
		s.headers, s.basic.ReplyTo = e.headers, e.basic.ReplyTo
	}
	b := &s.basic
	b.Headers = s.headers[at:]
	at = len(s.headers)
	dst = b.Append(s.headers)
	*m = message.Message{Priority: b.Priority, Expiry: s.expiry, Properties: dst[at:], Payload: f.Body}
	if b.DeliveryMode == basic.Persistent {
		m.Durable, m.QoS = true, 1
	}
	a.Summary = basic.Summary{Headers: b.Headers, CorrelationID: b.CorrelationID, MessageID: b.MessageID, Timestamp: b.Timestamp, UserID: b.UserID}
	*s = FromSTOMP{}
	return dst, nil
}

// eachFirst calls fn for the first header of each name.
func eachFirst(headers []stomp.Header, fn func(name, value []byte) error) error {
	const few = 16
	var seen map[string]bool
	if len(headers) > few {
		seen = make(map[string]bool, len(headers))
	}
	for i, h := range headers {
		repeated := seen[string(h.Name)]
		if seen != nil {
			seen[string(h.Name)] = true
		}
		for k := 0; seen == nil && k < i && !repeated; k++ {
			repeated = bytes.Equal(headers[k].Name, h.Name)
		}
		if !repeated {
			if err := fn(h.Name, h.Value); err != nil {
				return fmt.Errorf("header %.80s: %w", h.Name, err)
			}
		}
	}
	return nil
}

var errLong = fmt.Errorf("it has more than %d bytes", maxShort)

func (s *FromSTOMP) header(name, value []byte) (err error) {
	if field := s.shortField(name); field != nil {
		return s.short(field, name, value)
	}
	var n int64
	switch string(name) {
	case "destination", "receipt", "transaction", "reply-to", "subscription", "message-id", "ack", "redelivered", "destination-type":
	case stomp.ContentLength:
		s.sized = true
	case "amq-msg-type":
		s.kind = value
	case "persistent":
		if s.basic.DeliveryMode = 1; string(value) == "true" {
			s.basic.DeliveryMode = basic.Persistent
		}
	case "priority":
		n, err = numberUpTo(value, math.MaxUint8)
		s.basic.Priority = uint8(n)
	case "timestamp":
		n, err = numberUpTo(value, math.MaxInt64)
		s.basic.Timestamp, s.created = uint64(n), n
	case "expires":
		if !s.ActiveMQ {
			return s.user(name, value)
		}
		if n, err = numberUpTo(value, math.MaxInt64); n > 0 {
			s.expiry, s.headers = n, s.headers.WithInt(headerExpiry, n)
			s.basic.Expiration = strconv.AppendInt(nil, min(max(n-s.Now, 0), object.MaxMillis), 10)
		}
	case "expiration":
		if s.ActiveMQ {
			return s.user(name, value)
		}
		n, err = numberUpTo(value, object.MaxMillis)
		s.expiry, s.basic.Expiration = s.Now+n, value
	default:
		return s.user(name, value)
	}
	return err
}

// shortField returns the property that a header with a text is; nil for none.
func (s *FromSTOMP) shortField(name []byte) *[]byte {
	switch b := &s.basic; string(name) {
	case "content-type":
		return &b.ContentType
	case "content-encoding":
		return &b.ContentEncoding
	case "correlation-id":
		return &b.CorrelationID
	case "amqp-message-id":
		return &b.MessageID
	case "type":
		return &b.Type
	case "user-id":
		return &b.UserID
	case "app-id":
		return &b.AppID
	}
	return nil
}

func (s *FromSTOMP) short(field *[]byte, name, value []byte) error {
	switch {
	case field == &s.basic.UserID && s.ActiveMQ: // it is any property there
		return s.user(name, value)
	case len(value) <= maxShort:
		*field = value
	case field == &s.basic.CorrelationID:
		s.headers = s.headers.WithText([]byte(headerCorrelation), value)
	default:
		return errLong
	}
	return nil
}

func (s *FromSTOMP) user(name, value []byte) error {
	switch {
	case len(name) > maxShort:
		return errLong
	case s.ActiveMQ && string(name) == propertyUser:
		return nil
	case s.ActiveMQ && string(name) == propertyGroup:
		name = []byte(headerGroup)
	case s.ActiveMQ && string(name) == propertySequence:
		if n, err := strconv.ParseInt(string(value), 10, 32); err == nil {
			s.headers = s.headers.WithInt(headerSequence, int64(uint32(n)))
			return nil
		}
	}
	s.headers = s.headers.WithText(name, value)
	return nil
}

// completeForActiveMQ adds what a consumer of JMS would get from ActiveMQ: milliseconds, a JMSType, and a text unless the frame has a length.
func (s *FromSTOMP) completeForActiveMQ(body []byte) {
	if s.basic.Timestamp = uint64(s.created / 1000); s.created%1000 != 0 {
		s.headers = s.headers.WithInt(headerCreation, s.created)
	}
	if len(s.basic.Type) > 0 {
		s.headers = s.headers.WithText([]byte(headerSubject), s.basic.Type)
	}
	if (string(s.kind) == "text" || !s.sized && string(s.kind) != "bytes") && utf8.Valid(body) {
		s.headers = s.headers.With(headerPayloadFormat, int8(1))
	}
}

func numberUpTo(text []byte, most int64) (int64, error) {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || n < 0 || n > most {
		return 0, fmt.Errorf("%.40q is no number from 0 to %d", text, most)
	}
	return n, nil
}
