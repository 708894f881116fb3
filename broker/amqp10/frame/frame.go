// Package frame is the codec of AMQP 1.0: protocol headers, frames, performatives, the type system, and the sections of a
// message.
//
// It is pure: bytes in, values out, and the other way round; no limits but those passed in. Decoded values alias the bytes
// they were read from wherever their type is a slice; strings are copies. It knows no connection and no state: package
// amqp10 decides which frame may come when.
//
// Clauses are cited as AMQP 1.0 with the part and the section of the OASIS standard: 2 §2.3.1 is part 2, transport.
package frame

import (
	"encoding/binary"
	"math"
)

// Type is the type of a frame, which determines how its body is read. 2 §2.3.1
type Type uint8

// The types of frames.
const (
	TypeAMQP Type = 0
	TypeSASL Type = 1
)

func (t Type) String() string { return nameOf(uint8(t), "type %d", "AMQP", "SASL") }

const (
	headerSize = 8
	wordSize   = 4 // unit of the data offset
	leastWords = headerSize / wordSize
	// MinMax is the lowest max-frame-size that a peer may have, the limit before open, and the most for SASL. 2 §2.3.1, 5
	// §5.3.1
	MinMax = 512
	// Unlimited is the max-frame-size of a peer that names none. 2 §2.7.1
	Unlimited = math.MaxUint32
)

// Frame is one frame. Body aliases the bytes it was read from. An AMQP frame without a body is a heartbeat. 2 §2.4.5
//
//	0      4      5      6         8                      4*doff         size
//	+------+------+------+---------+----------------------+--------------+
//	| size | doff | type | channel | extended header      | body         |
//	+------+------+------+---------+----------------------+--------------+
//
// The extended header is skipped. Bytes 6 and 7 mean nothing in a SASL frame.
type Frame struct {
	Type    Type
	Channel uint16
	Body    []byte
}

// Read reads the frame that src begins with, of at most maxSize bytes, and returns its length; zero when src holds only a part
// of it. Bytes that cannot begin a frame are refused at once. The error is a *Fault with FramingError.
func Read(src []byte, maxSize int) (f Frame, n int, err error) {
	if len(src) < wordSize {
		return f, 0, nil
	}
	size := binary.BigEndian.Uint32(src)
	switch {
	case size < headerSize:
		return f, 0, framingError("frame of %d bytes is shorter than its header", size)
	case uint64(size) > uint64(maxSize):
		return f, 0, framingError("frame of %d bytes is larger than the maximum of %d", size, maxSize)
	case len(src) > 4 && src[4] < leastWords:
		return f, 0, framingError("frame's data offset is %d, less than %d", src[4], leastWords)
	case len(src) > 4 && uint32(src[4])*wordSize > size:
		return f, 0, framingError("frame's data offset is %d, behind its %d bytes", src[4], size)
	case len(src) > 5 && Type(src[5]) > TypeSASL:
		return f, 0, framingError("unknown frame %s", Type(src[5]))
	case uint64(len(src)) < uint64(size):
		return f, 0, nil
	}
	n = int(size)
	f.Type, f.Body = Type(src[5]), src[int(src[4])*wordSize:n:n]
	switch {
	case f.Type == TypeAMQP:
		f.Channel = binary.BigEndian.Uint16(src[6:])
	case len(f.Body) == 0:
		return f, 0, framingError("SASL frame is empty") // 5 §5.3.1
	}
	return f, n, nil
}

func framingError(format string, args ...any) *Fault {
	return faultf(ScopeConnection, FramingError, format, args...)
}

// Size returns the size in bytes of the frame that src begins with, as far as src has it; at least the size of a frame's
// header. It is for making room, after Read has returned that the frame is incomplete.
func Size(src []byte) int {
	if len(src) < wordSize {
		return headerSize
	}
	return max(headerSize, int(binary.BigEndian.Uint32(src)))
}

// Append writes a frame.
func (f *Frame) Append(dst []byte) []byte {
	dst, at := beginFrame(dst, f.Type, f.Channel)
	return endFrame(append(dst, f.Body...), at)
}

// AppendHeartbeat writes an empty frame. 2 §2.4.5
func AppendHeartbeat(dst []byte) []byte {
	dst, at := beginFrame(dst, TypeAMQP, 0)
	return endFrame(dst, at)
}

func beginFrame(dst []byte, t Type, channel uint16) (_ []byte, at int) {
	return append(dst, 0, 0, 0, 0, leastWords, byte(t), byte(channel>>8), byte(channel)), len(dst)
}

// endFrame ends the frame that begins at dst[at], whose size was not known when it began.
func endFrame(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at))
	return dst
}

// limited ends a frame as endFrame does, unless it has more than maxSize bytes: then dst is as before, and the error a
// *Fault with FrameSizeTooSmall.
func limited(dst []byte, at, maxSize int, what Descriptor) ([]byte, error) {
	if size := len(dst) - at; size > maxSize {
		return dst[:at], faultf(what.scope(), FrameSizeTooSmall, "%s needs a frame of %d bytes, the maximum is %d", what, size, maxSize)
	}
	return endFrame(dst, at), nil
}

// AppendFrame writes a frame with a performative, of at most maxSize bytes, the peer's limit. If it would be larger, dst comes
// back as it was, with a *Fault of FrameSizeTooSmall.
func AppendFrame(dst []byte, channel uint16, p Performative, maxSize int) ([]byte, error) {
	d := p.Descriptor()
	dst, at := beginFrame(dst, d.frameType(), channel)
	return limited(p.Append(dst), at, maxSize, d)
}

// AppendFlow writes a frame as AppendFrame does, without the allocation that an interface would cost.
func AppendFlow(dst []byte, channel uint16, p *Flow, maxSize int) ([]byte, error) {
	dst, at := beginFrame(dst, TypeAMQP, channel)
	return limited(p.Append(dst), at, maxSize, CodeFlow)
}

// AppendDisposition writes a frame; see AppendFlow.
func AppendDisposition(dst []byte, channel uint16, p *Disposition, maxSize int) ([]byte, error) {
	dst, at := beginFrame(dst, TypeAMQP, channel)
	return limited(p.Append(dst), at, maxSize, CodeDisposition)
}

// AppendTransfer writes a frame with as much of a delivery as fits in maxSize bytes, and returns how many bytes of the message
// that is. The message is head, the sections that are written anew for this delivery, followed by p.Payload. If some of it
// is left, More is set in the frame, whatever p has; the frames that follow need no field of p but the handle. 2 §2.6.14.
// An error is one of AppendFrame.
func AppendTransfer(dst []byte, channel uint16, p *Transfer, head []byte, maxSize int) (_ []byte, n int, err error) {
	size := len(head) + len(p.Payload)
	dst, at := beginFrame(dst, TypeAMQP, channel)
	body := len(dst)
	dst = p.appendFields(dst, p.More)
	if len(dst)-at+size > maxSize && !p.More {
		dst = p.appendFields(dst[:body], true)
	}
	n = min(size, maxSize-(len(dst)-at))
	if n < 0 || n == 0 && size > 0 {
		return dst[:at], 0, faultf(ScopeSession, FrameSizeTooSmall, "transfer needs a frame of more than %d bytes", maxSize)
	}
	fromHead := min(n, len(head))
	dst = append(dst, head[:fromHead]...)
	dst = append(dst, p.Payload[:n-fromHead]...)
	return endFrame(dst, at), n, nil
}
