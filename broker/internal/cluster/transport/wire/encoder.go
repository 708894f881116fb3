package wire

import (
	"fmt"
	"io"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

// An Encoder turns the messages of one class into frames, one at a time, so that those of other classes can go between them.
type Encoder struct {
	class      Class
	maxMessage int64

	coder  coder
	busy   bool
	part   int // the index of the body that is next; that after the last one stands for the head
	offset int // in that part
	header [headerBytes]byte
}

// NewEncoder returns an encoder for messages up to a size; see MaxMessage.
func NewEncoder(class Class, maxMessage int64) *Encoder {
	return &Encoder{class: class, maxMessage: maxMessage}
}

// Busy reports whether frames of a message are still to be written.
func (e *Encoder) Busy() bool { return e.busy }

// Begin takes the next message, unless the receiver would refuse its size. The encoder must not be busy.
func (e *Encoder) Begin(m *replication.Message) error {
	c := &e.coder
	c.encode(m)
	var size int64
	for _, b := range c.bodies {
		size += int64(len(b))
	}
	if size > e.maxMessage || len(c.bodies) > maxBodies || len(c.Out) > maxHead {
		clear(c.bodies)
		return fmt.Errorf("a message of %d bytes in %d parts is too large", size+int64(len(c.Out)), len(c.bodies)+1)
	}
	e.busy, e.part, e.offset = true, 0, 0
	return nil
}

// WriteFrame writes the next frame, with at most limit bytes after its header, and returns its size. The encoder must be busy.
func (e *Encoder) WriteFrame(w io.Writer, limit int) (int, error) {
	h, part := header{kind: frameHead, class: e.class}, e.coder.Out
	if e.part < len(e.coder.bodies) {
		h.kind, part = frameBody, e.coder.bodies[e.part]
	}
	part = part[e.offset:]
	h.length = min(len(part), limit, maxFrame)
	h.rest = uint32(len(part) - h.length)
	switch {
	case h.rest > 0:
		e.offset += h.length
	case h.kind == frameBody:
		e.coder.bodies[e.part] = nil
		e.part, e.offset = e.part+1, 0
	default:
		e.busy = false
	}
	if _, err := w.Write(h.append(e.header[:0])); err != nil {
		return 0, err
	}
	_, err := w.Write(part[:h.length])
	return headerBytes + h.length, err
}
