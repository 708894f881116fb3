package wire

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// The versions of the format that this program speaks.
const (
	MinVersion = 1
	MaxVersion = 1
)

const (
	magic    = "TURNPEER"
	maxHello = 8 << 10
)

// A Hello is the first thing that each end of a connection sends. All versions can read it.
type Hello struct {
	MinVersion, MaxVersion uint64
	Address                string // that the sender advertises
	Dialled                string // the address at which the sender expects the receiver; empty from the end that accepted
	Instance               uint64 // random; another one for each start
	Program                string // its version
	SegmentBytes           int64
}

func (c *coder) hello(h *Hello) {
	c.numbers(&h.MinVersion, &h.MaxVersion)
	c.text(&h.Address)
	c.text(&h.Dialled)
	number(c, &h.Instance)
	c.text(&h.Program)
	number(c, &h.SegmentBytes)
}

// Append appends the encoded hello.
func (h Hello) Append(dst []byte) []byte {
	var c coder
	c.hello(&h)
	return append(binary.BigEndian.AppendUint16(append(dst, magic...), uint16(len(c.Out))), c.Out...)
}

// ReadHello reads a hello, and nothing after it.
func ReadHello(r io.Reader) (h Hello, err error) {
	var start [len(magic) + 2]byte
	if _, err := io.ReadFull(r, start[:]); err != nil {
		return h, err
	}
	length := binary.BigEndian.Uint16(start[len(magic):])
	if string(start[:len(magic)]) != magic || length > maxHello {
		return h, fmt.Errorf("%w: the other end does not begin like a peer", ErrMalformed)
	}
	head := make([]byte, length)
	if _, err := io.ReadFull(r, head); err != nil {
		return h, err
	}
	c := coder{Codec: codec.Reading(head, ErrMalformed)}
	if c.hello(&h); c.Err() != nil || h.Address == "" {
		return Hello{}, fmt.Errorf("%w: the hello lacks a field", ErrMalformed)
	}
	return h, nil
}
