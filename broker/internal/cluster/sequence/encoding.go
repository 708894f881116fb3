package sequence

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// All numbers are unsigned LEB128. The kind of a record is the caller's.
//
//	watermark   member | process | last | received | count | count × (request | token | reason)
//	fence       member | lease
//	watermarks  count | count × (watermark | fenced lease)
//
// While a tenure has outlasted a fence, the count of the watermarks is raised by withTenures, and each one ends with: tenure | away.

const withTenures = 1 << 16

var errMalformed = errors.New("a watermark or a fence is malformed")

// Append appends the record.
func (w *Watermark) Append(dst []byte) []byte {
	dst = codec.AppendNumbers(dst, w.Member, w.Process, w.Last, w.Received, uint64(len(w.Refusals)))
	for _, r := range w.Refusals {
		dst = codec.AppendNumbers(dst, r.Request, r.Token, r.Reason)
	}
	return dst
}

// Decode reads a record from the start of src, and returns the rest. It reuses the memory of the refusals.
func (w *Watermark) Decode(src []byte) (rest []byte, err error) {
	c := codec.NewReader(src, errMalformed)
	w.read(&c)
	return c.Rest(), c.Err()
}

func (w *Watermark) read(c *codec.Reader) {
	*w = Watermark{Origin: Origin{c.Uvarint(), c.Uvarint()}, Last: c.Uvarint(), Received: c.Uvarint(), Refusals: w.Refusals[:0]}
	for n, previous := c.Uvarint(), uint64(0); n > 0 && c.Err() == nil; n-- {
		r := Refusal{c.Uvarint(), c.Uvarint(), c.Uvarint()}
		c.Require(previous <= r.Request && r.Request <= w.Last)
		w.Refusals, previous = append(w.Refusals, r), r.Request
	}
}

// Append appends the record.
func (f *Fence) Append(dst []byte) []byte { return codec.AppendNumbers(dst, f.Member, f.Lease) }

// Decode reads a record from the start of src, and returns the rest.
func (f *Fence) Decode(src []byte) (rest []byte, err error) {
	c := codec.NewReader(src, errMalformed)
	*f = Fence{c.Uvarint(), c.Uvarint()}
	return c.Rest(), c.Err()
}

// Append appends the state for a checkpoint. Replicas that have applied the same records append the same bytes.
func (ws *Watermarks) Append(dst []byte) []byte {
	count := uint64(len(ws.members))
	if slices.ContainsFunc(ws.members, func(m member) bool { return m.kept != 0 }) {
		count |= withTenures
	}
	dst = codec.AppendNumbers(dst, count)
	for _, m := range ws.members {
		dst = codec.AppendNumbers(m.Append(dst), m.fence)
		switch {
		case m.away:
			dst = codec.AppendNumbers(dst, m.kept, 1)
		case count&withTenures != 0:
			dst = codec.AppendNumbers(dst, m.kept, 0)
		}
	}
	return dst
}

// Decode replaces the state by the state at the start of src, and returns the rest.
func (ws *Watermarks) Decode(src []byte) (rest []byte, err error) {
	c := codec.NewReader(src, errMalformed)
	ws.members = nil
	count := c.Uvarint()
	for n := count &^ withTenures; n > 0 && c.Err() == nil; n-- {
		var m member
		m.read(&c)
		m.fence = c.Uvarint()
		if count&withTenures != 0 {
			m.kept, m.away = c.Uvarint(), c.AtMost(1) == 1
			c.Require(m.kept != 0 || !m.away)
		}
		c.Require(ws.find(m.Member) == nil)
		ws.members = append(ws.members, m)
	}
	return c.Rest(), c.Err()
}
