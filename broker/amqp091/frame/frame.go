// Package frame is the codec of AMQP 0-9-1 with RabbitMQ's extensions: frames, methods, field tables and content headers.
//
// It is pure: bytes in, values out, and the other way round. The methods are generated from methods.txt; the rest is
// written by hand. Decoded values alias the bytes they were read from wherever their type is a slice. It knows no
// connection and no state: package amqp091 decides which frame may come when.
//
//go:generate go run ../../../hack/amqp091methods methods.txt methods_gen.go
package frame

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// ProtocolHeader is the first thing that a client sends, and a server's answer to any other first bytes. §4.2.2
const ProtocolHeader = "AMQP\x00\x00\x09\x01"

// ProtocolHeader09 is the header of clients of AMQP 0-9. Their frames are the same as in 0-9-1.
const ProtocolHeader09 = "AMQP\x01\x01\x00\x09"

// Type is the type of a frame's payload. §4.2.3
type Type uint8

// The types of frames.
const (
	TypeMethod    Type = 1
	TypeHeader    Type = 2
	TypeBody      Type = 3
	TypeHeartbeat Type = 8
)

var typeNames = map[Type]string{TypeMethod: "method", TypeHeader: "content header", TypeBody: "content body", TypeHeartbeat: "heartbeat"}

func (t Type) String() string { return cmp.Or(typeNames[t], fmt.Sprintf("type %d", uint8(t))) }

const (
	end        = 0xCE
	headerSize = 7 // type, channel, size
	// Overhead is the size of a frame without its payload.
	Overhead = headerSize + 1
	// MinMax is the lowest frame-max that peers may agree on, and the limit before they did. §4.2.3, §1.4.2.6
	MinMax = 4096
)

// Frame is one frame. Payload aliases the bytes it was read from.
//
//	0      1         3             7                  size+7 size+8
//	+------+---------+-------------+ +------------+ +-----------+
//	| type | channel |     size    | |  payload   | | frame-end |
//	+------+---------+-------------+ +------------+ +-----------+
type Frame struct {
	Type    Type
	Channel uint16
	Payload []byte
}

// Read reads the frame that src begins with, of at most maxSize bytes with its overhead, and returns its length; zero when src
// holds only a part of it. The error is a *Error of the code FrameError.
func Read(src []byte, maxSize int) (f Frame, n int, err error) {
	if len(src) >= headerSize {
		f.Type, f.Channel = Type(src[0]), binary.BigEndian.Uint16(src[1:])
	}
	if len(src) > 0 && !known(Type(src[0])) {
		return f, 0, errorf(FrameError, "unknown frame %s", Type(src[0]))
	}
	if len(src) < headerSize {
		return f, 0, nil
	}
	size := binary.BigEndian.Uint32(src[3:])
	if uint64(size)+Overhead > uint64(maxSize) {
		return f, 0, errorf(FrameError, "frame of %d bytes is larger than the maximum of %d", uint64(size)+Overhead, maxSize)
	}
	n = int(size) + Overhead
	if len(src) < n {
		return f, 0, nil
	}
	if src[n-1] != end {
		return f, 0, errorf(FrameError, "frame ends with %#02x, not %#02x", src[n-1], end) // §4.2.3
	}
	f.Payload = src[headerSize : n-1 : n-1]
	return f, n, nil
}

// Size returns the size in bytes of the frame that src begins with, as far as src has it; at least the size of a frame's
// header. It is for making room, after Read has returned that the frame is incomplete.
func Size(src []byte) int {
	if len(src) < headerSize {
		return headerSize
	}
	return int(binary.BigEndian.Uint32(src[3:])) + Overhead
}

func known(t Type) bool {
	return t == TypeMethod || t == TypeHeader || t == TypeBody || t == TypeHeartbeat
}

// Append writes a frame.
func (f *Frame) Append(dst []byte) []byte {
	dst = appendHeader(dst, f.Type, f.Channel, len(f.Payload))
	dst = append(dst, f.Payload...)
	return append(dst, end)
}

// Of returns the payload in a frame that Append wrote.
func (f *Frame) Of(written []byte) []byte { return written[headerSize : len(written)-1] }

func appendHeader(dst []byte, t Type, channel uint16, size int) []byte {
	return append(dst, byte(t), byte(channel>>8), byte(channel), byte(size>>24), byte(size>>16), byte(size>>8), byte(size))
}

// AppendHeartbeat writes a heartbeat frame. §4.2.7
func AppendHeartbeat(dst []byte) []byte {
	return append(appendHeader(dst, TypeHeartbeat, 0, 0), end)
}

// AppendMethod writes a method frame.
func AppendMethod(dst []byte, channel uint16, m Method) []byte {
	dst, at := beginMethod(dst, channel, m.ID())
	return endFrame(m.Append(dst), at)
}

func beginMethod(dst []byte, channel uint16, id ID) (_ []byte, at int) {
	at = len(dst)
	dst = appendHeader(dst, TypeMethod, channel, 0)
	return binary.BigEndian.AppendUint32(dst, uint32(id)), at
}

// endFrame ends the frame that begins at dst[at], whose size was not known when it began.
func endFrame(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at+3:], uint32(len(dst)-at-headerSize))
	return append(dst, end)
}

// AppendDeliver writes the method frame of a basic.deliver, without the allocation that an interface would cost.
func AppendDeliver(dst []byte, channel uint16, m *BasicDeliver) []byte {
	dst, at := beginMethod(dst, channel, BasicDeliverID)
	return endFrame(m.Append(dst), at)
}

// RepeatDeliver writes a frame that AppendDeliver has written once more, with another delivery tag. That is faster than encoding it.
func RepeatDeliver(dst, deliver []byte, deliveryTag uint64) []byte {
	const consumerTagAt = headerSize + 4
	at := len(dst) + consumerTagAt + 1 + int(deliver[consumerTagAt])
	dst = append(dst, deliver...)
	binary.BigEndian.PutUint64(dst[at:], deliveryTag)
	return dst
}

// AppendAck writes the method frame of a basic.ack; see AppendDeliver.
func AppendAck(dst []byte, channel uint16, m *BasicAck) []byte {
	dst, at := beginMethod(dst, channel, BasicAckID)
	return endFrame(m.Append(dst), at)
}

// AppendPublish writes the method frame of a basic.publish; see AppendDeliver.
func AppendPublish(dst []byte, channel uint16, m *BasicPublish) []byte {
	dst, at := beginMethod(dst, channel, BasicPublishID)
	return endFrame(m.Append(dst), at)
}

// AppendContent writes the header frame and the body frames of a message; a body of no bytes has no frame. maxSize is the
// negotiated frame-max. §4.2.6
func AppendContent(dst []byte, channel uint16, p Properties, body []byte, maxSize int) []byte {
	if 0 < len(body) && len(body) <= maxSize-Overhead { // most messages, which need no loop and no indirect call
		dst = appendHeader(appendContentHeader(dst, channel, p, len(body)), TypeBody, channel, len(body))
		return append(append(dst, body...), end)
	}
	frames := 2 + len(body)/(maxSize-Overhead)
	dst = slices.Grow(dst, contentHeaderSize+len(p)+len(body)+frames*Overhead+len(NoProperties)) // frame by frame, it would take five times that
	return AppendContentFunc(dst, channel, p, body, maxSize, func(dst, part []byte) []byte { return append(dst, part...) })
}

// AppendContentFunc is AppendContent for a writer that need not copy the body: it calls appendPart for the payload of each body frame.
func AppendContentFunc(dst []byte, channel uint16, p Properties, body []byte, maxSize int, appendPart func(dst, part []byte) []byte) []byte {
	dst = appendContentHeader(dst, channel, p, len(body))
	for part := range slices.Chunk(body, maxSize-Overhead) {
		dst = append(appendPart(appendHeader(dst, TypeBody, channel, len(part)), part), end)
	}
	return dst
}

func appendContentHeader(dst []byte, channel uint16, p Properties, bodySize int) []byte {
	if len(p) == 0 {
		p = NoProperties
	}
	dst = appendHeader(dst, TypeHeader, channel, contentHeaderSize+len(p))
	dst = append(dst, byte(ClassBasic>>8), byte(ClassBasic), 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, uint64(bodySize))
	return append(append(dst, p...), end)
}
