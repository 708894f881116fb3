package command

import (
	"bytes"
	"strconv"
)

// An ID names a connection, a session, a consumer, a producer or a broker. The zero value is null.
type ID struct {
	Type       Type
	Connection []byte // or the name of a broker
	Session    int64
	Value      int64 // of a consumer or a producer
}

func (c *cursor) id() (id ID) {
	if id.Type = c.nested(TypeConnectionID, TypeBrokerID); id.Type == 0 {
		return id
	}
	id.Connection = c.text()
	switch id.Type {
	case TypeSessionID:
		id.Session = c.int64()
	case TypeConsumerID:
		id.Session, id.Value = c.int64(), c.int64()
	case TypeProducerID:
		id.Value, id.Session = c.int64(), c.int64()
	}
	return id
}

func (id *ID) append(dst []byte) []byte {
	if dst = appendNested(dst, id.Type); id.Type == 0 {
		return dst
	}
	dst = appendText(dst, id.Connection)
	switch id.Type {
	case TypeSessionID:
		dst = appendInt64(dst, id.Session)
	case TypeConsumerID:
		dst = appendInt64(appendInt64(dst, id.Session), id.Value)
	case TypeProducerID:
		dst = appendInt64(appendInt64(dst, id.Value), id.Session)
	}
	return dst
}

// A MessageID names a message by its producer and its number there. The zero value is null.
type MessageID struct {
	Text     []byte // replaces the JMSMessageID that follows from Producer and Sequence; from version 10 on
	Producer ID
	Sequence int64
	// BrokerSequence is the broker's own number, which the client repeats when it refers to the message.
	BrokerSequence int64
}

func (c *cursor) messageID() (id MessageID) {
	if c.nested(TypeMessageID, TypeMessageID) == 0 {
		return id
	}
	if c.version >= 10 {
		id.Text = c.text()
	}
	id.Producer, id.Sequence, id.BrokerSequence = c.id(), c.int64(), c.int64()
	return id
}

func (id *MessageID) append(dst []byte, v Version) []byte {
	if id.Producer.Type == 0 {
		return appendNested(dst, 0)
	}
	if dst = appendNested(dst, TypeMessageID); v >= 10 {
		dst = appendText(dst, id.Text)
	}
	return appendInt64(appendInt64(id.Producer.append(dst), id.Sequence), id.BrokerSequence)
}

// AppendText appends the JMSMessageID: the connection, the session, the producer and the sequence, with colons between them.
func (id *MessageID) AppendText(dst []byte) []byte {
	if id.Text != nil {
		return append(dst, id.Text...)
	}
	dst = append(dst, id.Producer.Connection...)
	for _, n := range [...]int64{id.Producer.Session, id.Producer.Value, id.Sequence} {
		dst = strconv.AppendInt(append(dst, ':'), n, 10)
	}
	return dst
}

// ParseMessageID is the reverse of MessageID.AppendText. It returns false for a text that no producer of OpenWire has made.
func ParseMessageID(text []byte) (id MessageID, ok bool) {
	for _, n := range [...]*int64{&id.Sequence, &id.Producer.Value, &id.Producer.Session} {
		colon := bytes.LastIndexByte(text, ':')
		if *n, ok = parseCanonical(text[colon+1:]); !ok || colon < 0 {
			return MessageID{}, false
		}
		text = text[:colon]
	}
	if !bytes.HasPrefix(text, []byte("ID:")) {
		return MessageID{}, false
	}
	id.Producer.Type, id.Producer.Connection = TypeProducerID, text
	return id, true
}

// parseCanonical reads a number that is not negative, and has no needless zeros.
func parseCanonical(digits []byte) (n int64, ok bool) {
	const maxDigits = 18
	if len(digits) == 0 || len(digits) > maxDigits || len(digits) > 1 && digits[0] == '0' {
		return 0, false
	}
	for _, d := range digits {
		if d < '0' || d > '9' {
			return 0, false
		}
		n = 10*n + int64(d-'0')
	}
	return n, true
}

// A TransactionID names a local transaction within its connection. Of an XA transaction it keeps only the type. The zero value is null.
type TransactionID struct {
	Type  Type
	Value int64
}

func (c *cursor) transactionID() (id TransactionID) {
	switch id.Type = c.nested(TypeLocalTransactionID, TypeXATransactionID); id.Type {
	case TypeLocalTransactionID:
		id.Value = c.int64()
		c.id()
	case TypeXATransactionID:
		c.int32() // the format
		c.bytes() // the global id
		c.bytes() // the branch
	}
	return id
}

func (id TransactionID) append(dst []byte) []byte {
	switch dst = appendNested(dst, id.Type); id.Type {
	case TypeLocalTransactionID:
		dst = appendNested(appendInt64(dst, id.Value), 0)
	case TypeXATransactionID:
		dst = appendBytes(appendBytes(appendInt32(dst, 0), nil), nil)
	}
	return dst
}

// A Destination is a queue or a topic, which may be temporary. The zero value is null.
type Destination struct {
	Type Type
	Name []byte
}

func (c *cursor) destination() (d Destination) {
	if d.Type = c.nested(TypeQueue, TypeTemporaryTopic); d.Type != 0 {
		d.Name = c.text()
	}
	return d
}

func (d Destination) append(dst []byte) []byte {
	if dst = appendNested(dst, d.Type); d.Type == 0 {
		return dst
	}
	return appendText(dst, d.Name)
}
