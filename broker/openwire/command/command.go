// Package command reads and writes the commands of OpenWire, the protocol of ActiveMQ's clients, in the simple ("loose") encoding without
// a cache. A broker chooses that encoding in its WireFormatInfo. The package has no I/O.
//
//	size u32 | type u8 | command id i32 | response required u8 | fields
//
// Fields have a fixed order and no names; later versions of the protocol add some. A string, an array or a nested structure begins with a
// byte that is zero for null. A nested structure continues with its type. Strings are in Java's modified UTF-8, and the structs of this
// package keep them so: see AppendUTF8.
//
// Decoded values alias their input. Nothing is ever made from a class name: an exception is read as two strings, and the body of an object
// message stays bytes.
package command

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A Type tells commands and nested structures apart.
type Type uint8

// The types.
const (
	TypeWireFormatInfo         Type = 1
	TypeBrokerInfo             Type = 2
	TypeConnectionInfo         Type = 3
	TypeSessionInfo            Type = 4
	TypeConsumerInfo           Type = 5
	TypeProducerInfo           Type = 6
	TypeTransactionInfo        Type = 7
	TypeDestinationInfo        Type = 8
	TypeRemoveSubscriptionInfo Type = 9
	TypeKeepAliveInfo          Type = 10
	TypeShutdownInfo           Type = 11
	TypeRemoveInfo             Type = 12
	TypeControlCommand         Type = 14
	TypeFlushCommand           Type = 15
	TypeConnectionError        Type = 16
	TypeConsumerControl        Type = 17
	TypeConnectionControl      Type = 18
	TypeProducerAck            Type = 19
	TypeMessagePull            Type = 20
	TypeMessageDispatch        Type = 21
	TypeMessageAck             Type = 22
	TypeMessage                Type = 23
	TypeBytesMessage           Type = 24
	TypeMapMessage             Type = 25
	TypeObjectMessage          Type = 26
	TypeStreamMessage          Type = 27
	TypeTextMessage            Type = 28
	TypeBlobMessage            Type = 29
	TypeResponse               Type = 30
	TypeExceptionResponse      Type = 31

	TypeQueue              Type = 100
	TypeTopic              Type = 101
	TypeTemporaryQueue     Type = 102
	TypeTemporaryTopic     Type = 103
	TypeMessageID          Type = 110
	TypeLocalTransactionID Type = 111
	TypeXATransactionID    Type = 112
	TypeConnectionID       Type = 120
	TypeSessionID          Type = 121
	TypeConsumerID         Type = 122
	TypeProducerID         Type = 123
	TypeBrokerID           Type = 124
)

// IsMessage reports whether the type is one of the messages.
func (t Type) IsMessage() bool { return t >= TypeMessage && t <= TypeBlobMessage }

// A Version of the protocol determines which fields there are. Both peers use the lower of their versions.
type Version int32

// The versions that the package knows. ActiveMQ 5.4 has the oldest, and 5.12 and later have the newest.
const (
	OldestVersion Version = 6
	NewestVersion Version = 12
)

// ErrMalformed is in the error for a command that cannot be read.
var ErrMalformed = errors.New("command is malformed")

// ErrTooLarge is in the error for a command above the limit of Read.
var ErrTooLarge = errors.New("command is too large")

const sizeBytes = 4

// A Command is a frame whose fields are not decoded yet.
type Command struct {
	Type             Type
	ID               int32
	ResponseRequired bool
	Fields           []byte
}

// Size returns the size of the frame that src begins with, as far as src tells it.
func Size(src []byte) int {
	if len(src) < sizeBytes {
		return sizeBytes
	}
	return sizeBytes + int(min(binary.BigEndian.Uint32(src), 1<<31-1-sizeBytes))
}

// Read reads the frame that src begins with, and returns its size; zero if it is incomplete.
func Read(src []byte, maxSize int) (c Command, n int, err error) {
	switch n = Size(src); {
	case n > maxSize:
		return c, 0, fmt.Errorf("%w: it has %d bytes, and may have %d", ErrTooLarge, n, maxSize)
	case n > len(src):
		return c, 0, nil
	}
	in := cursor{src: src[sizeBytes:n]}
	if c.Type = Type(in.byte()); c.Type != TypeWireFormatInfo {
		c.ID, c.ResponseRequired = in.int32(), in.bool()
	}
	c.Fields = in.src
	return c, n, in.err
}

// begin begins a command that needs no response. End follows with the offset.
func begin(dst []byte, t Type) (_ []byte, at int) {
	return append(dst, 0, 0, 0, 0, byte(t), 0, 0, 0, 0, 0), len(dst)
}

// end fills in the size of the bytes that follow an offset.
func end(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-sizeBytes))
	return dst
}

// AppendKeepAlive writes a KeepAliveInfo, which has no fields.
func AppendKeepAlive(dst []byte) []byte { return end(begin(dst, TypeKeepAliveInfo)) }
