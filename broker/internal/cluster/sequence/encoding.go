package sequence

import (
	"encoding/binary"
	"errors"
)

// All numbers are unsigned LEB128. The kind of a record is the caller's.
//
//	watermark   member | process | last | received | count | count × (request | token | reason)
//	fence       member | lease
//	watermarks  count | count × (watermark | fenced lease)

var errMalformed = errors.New("a watermark or a fence is malformed")

// Append appends the record.
func (w *Watermark) Append(dst []byte) []byte {
	dst = appendNumbers(dst, w.Member, w.Process, w.Last, w.Received, uint64(len(w.Refusals)))
	for _, r := range w.Refusals {
		dst = appendNumbers(dst, r.Request, r.Token, r.Reason)
	}
	return dst
}

// Decode reads a record from the start of src, and returns the rest. It reuses the memory of the refusals.
func (w *Watermark) Decode(src []byte) (rest []byte, err error) {
	c := cursor{rest: src}
	w.read(&c)
	return c.rest, c.err
}

func (w *Watermark) read(c *cursor) {
	*w = Watermark{Origin: Origin{c.number(), c.number()}, Last: c.number(), Received: c.number(), Refusals: w.Refusals[:0]}
	for n, previous := c.number(), uint64(0); n > 0 && c.err == nil; n-- {
		r := Refusal{c.number(), c.number(), c.number()}
		c.require(previous <= r.Request && r.Request <= w.Last)
		w.Refusals, previous = append(w.Refusals, r), r.Request
	}
}

// Append appends the record.
func (f *Fence) Append(dst []byte) []byte { return appendNumbers(dst, f.Member, f.Lease) }

// Decode reads a record from the start of src, and returns the rest.
func (f *Fence) Decode(src []byte) (rest []byte, err error) {
	c := cursor{rest: src}
	*f = Fence{c.number(), c.number()}
	return c.rest, c.err
}

// Append appends the state for a checkpoint. Replicas that have applied the same records append the same bytes.
func (ws *Watermarks) Append(dst []byte) []byte {
	dst = appendNumbers(dst, uint64(len(ws.members)))
	for _, m := range ws.members {
		dst = appendNumbers(m.Append(dst), m.fence)
	}
	return dst
}

// Decode replaces the state by that at the start of src, and returns the rest.
func (ws *Watermarks) Decode(src []byte) (rest []byte, err error) {
	c := cursor{rest: src}
	ws.members = nil
	for n := c.number(); n > 0 && c.err == nil; n-- {
		var m member
		m.read(&c)
		m.fence = c.number()
		c.require(ws.find(m.Member) == nil)
		ws.members = append(ws.members, m)
	}
	return c.rest, c.err
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// cursor reads zeros after its first error.
type cursor struct {
	rest []byte
	err  error
}

func (c *cursor) number() uint64 {
	v, n := binary.Uvarint(c.rest)
	if c.require(n > 0); c.err == nil {
		c.rest = c.rest[n:]
	}
	return v
}

func (c *cursor) require(holds bool) {
	if !holds {
		c.rest, c.err = nil, errMalformed
	}
}
