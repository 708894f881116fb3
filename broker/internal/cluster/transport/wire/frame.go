package wire

import "encoding/binary"

// A frame carries a part of a message, or a fragment of one. The parts are the bodies in their order, and then the head.
//
//	length u24 | type u8 | class u8 | rest u32 | length bytes
//
// Rest is how many bytes of the part follow in later frames of the class.
const headerBytes = 9

// The types of frames. The values are on the wire.
const (
	framePing = iota
	frameBody
	frameHead
)

const (
	maxFrame  = 256 << 10 // bytes after the header
	maxHead   = 8 << 20
	maxBodies = 1 << 18
)

// MaxMessage returns how many bytes the bodies of a message may have. An entry is smaller than a segment; a peer message may have
// others beside one that is as large.
func MaxMessage(segmentBytes int64) int64 { return segmentBytes + 64<<20 }

type header struct {
	length int
	kind   uint8
	class  Class
	rest   uint32
}

func (h header) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.length)<<8|uint32(h.kind))
	return binary.BigEndian.AppendUint32(append(dst, byte(h.class)), h.rest)
}

func parseHeader(b []byte) header {
	return header{length: int(binary.BigEndian.Uint32(b) >> 8), kind: b[3], class: Class(b[4]), rest: binary.BigEndian.Uint32(b[5:])}
}

// AppendPing appends a frame that only shows that the connection works.
func AppendPing(dst []byte) []byte { return header{kind: framePing}.append(dst) }
