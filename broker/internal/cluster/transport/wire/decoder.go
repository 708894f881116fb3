package wire

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

const (
	// maxAhead is how much memory a part gets on the word of its first frame. A larger one grows as its bytes arrive.
	maxAhead = 2 << 20
	growth   = 8

	// The sizes of the bodies in the class PeerMessages that are read into pooled memory.
	minPooled = 256
	maxPooled = 512 << 10
)

// A Decoder reads frames, and puts messages together.
type Decoder struct {
	r          *bufio.Reader
	maxMessage int64
	classes    [Classes]assembly
	coder      coder
	lent       *[]byte // the pooled memory of the last message; may be nil
}

// An assembly is the part of a message that has arrived.
type assembly struct {
	bodies [][]byte
	size   int64   // of the bodies, including the rest of one that has begun
	part   []byte  // that has begun
	last   header  // the previous frame
	spare  []byte  // memory for the next head
	pooled *[]byte // the memory of the first body, if it is from the pool
}

// NewDecoder returns a decoder of messages up to a size; see MaxMessage.
func NewDecoder(r io.Reader, maxMessage int64) *Decoder {
	return &Decoder{r: bufio.NewReader(r), maxMessage: maxMessage}
}

// Next returns the next message. It belongs to the caller, but borrowed data is valid only until the next call.
// Next skips frames and messages that this version does not know. The decoder cannot be used after an error.
func (d *Decoder) Next() (replication.Message, error) {
	if d.lent != nil {
		pool.PutBytes(d.lent)
		d.lent = nil
	}
	for {
		a, err := d.readFrame()
		if err != nil {
			return replication.Message{}, err
		}
		if a == nil {
			continue
		}
		m, known, err := d.coder.decode(a.part, a.bodies)
		if p := m.PeerMessage; p != nil && a.pooled != nil {
			if d.lent = a.pooled; !p.IsBorrowed() { // the head names the service only after the body
				p.Data = bytes.Clone(p.Data)
			}
		}
		clear(a.bodies)
		*a = assembly{bodies: a.bodies[:0], spare: a.part[:0]}
		if known || err != nil {
			return m, err
		}
	}
}

// readFrame reads a frame, and returns the assembly that it completes, if any.
func (d *Decoder) readFrame() (*assembly, error) {
	b, err := d.r.Peek(headerBytes)
	if err != nil {
		return nil, err
	}
	h := parseHeader(b)
	if h.length > maxFrame {
		return nil, fmt.Errorf("%w: a frame has %d bytes", ErrMalformed, h.length)
	}
	if h.kind != frameBody && h.kind != frameHead || h.class >= Classes {
		_, err := d.r.Discard(headerBytes + h.length)
		return nil, err
	}
	_, _ = d.r.Discard(headerBytes) // they are in the buffer
	a := &d.classes[h.class]
	if err := a.admit(h, d.maxMessage); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(d.r, a.extend(h)); err != nil || h.rest > 0 {
		return nil, err
	}
	if h.kind == frameHead {
		return a, nil
	}
	a.bodies, a.part = append(a.bodies, a.part), nil
	return nil, nil
}

// admit checks that a frame continues the part that has begun, or begins one within the limits.
func (a *assembly) admit(h header, maxMessage int64) error {
	last, size := a.last, int64(h.length)+int64(h.rest)
	a.last = h
	switch {
	case last.rest > 0:
		if h.kind != last.kind || size != int64(last.rest) {
			return fmt.Errorf("%w: a frame does not continue the previous one", ErrMalformed)
		}
	case h.kind == frameHead:
		if a.part = a.spare; size > maxHead {
			return fmt.Errorf("%w: the head of a message has %d bytes", ErrMalformed, size)
		}
	default:
		if a.size += size; a.size > maxMessage || len(a.bodies) == maxBodies {
			return fmt.Errorf("%w: a message has more than %d bytes or %d bodies", ErrMalformed, maxMessage, maxBodies)
		}
		if h.class == PeerMessages && len(a.bodies) == 0 && size >= minPooled && size <= maxPooled {
			a.pooled = pool.GetBytes(int(size))
			*a.pooled, a.part = (*a.pooled)[:size], (*a.pooled)[:0:size]
		}
	}
	return nil
}

// extend returns the place of a frame's bytes at the end of the part. A complete body has no spare capacity.
func (a *assembly) extend(h header) []byte {
	start := len(a.part)
	end := start + h.length
	if end > cap(a.part) {
		capacity := min(int64(end)+int64(h.rest), max(maxAhead, growth*int64(end)))
		a.part = append(collector.Bytes(int(capacity)), a.part...)
	}
	a.part = a.part[:end]
	return a.part[start:]
}
