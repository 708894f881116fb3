package wire

import (
	"encoding/binary"
	"slices"
)

// A coder encodes or decodes, so that one function lists the fields of a type for both directions. It never writes to a value that it
// encodes. A decoded value aliases the bodies, and never the head. After a failure it decodes zeros.
type coder struct {
	decoding bool
	head     []byte   // encoded so far, or still to decode
	bodies   [][]byte // likewise
	failed   bool
}

func (c *coder) fail() { c.head, c.bodies, c.failed = nil, nil, true }

func (c *coder) uvarint() uint64 {
	v, n := binary.Uvarint(c.head)
	if n <= 0 {
		c.fail()
		return 0
	}
	c.head = c.head[n:]
	return v
}

// number codes an integer as unsigned LEB128; a negative one as its two's complement in 64 bits.
func number[T ~uint8 | ~uint32 | ~uint64 | ~int | ~int32 | ~int64](c *coder, v *T) {
	if !c.decoding {
		c.head = binary.AppendUvarint(c.head, uint64(*v))
		return
	}
	n := c.uvarint()
	if *v = T(n); uint64(*v) != n {
		c.fail()
	}
}

func (c *coder) numbers(values ...*uint64) {
	for _, v := range values {
		number(c, v)
	}
}

func (c *coder) flag(v *bool) {
	var n uint8
	if *v {
		n = 1
	}
	if number(c, &n); n > 1 {
		c.fail()
	} else if c.decoding {
		*v = n == 1
	}
}

// count codes the number of elements that follow, of which each has at least one byte.
func (c *coder) count(n, limit int) int {
	if number(c, &n); c.decoding && (n < 0 || n > limit || n > len(c.head)) {
		c.fail()
		return 0
	}
	return n
}

// take returns the next bytes of the head, which has them.
func (c *coder) take(n int) (b []byte) {
	b, c.head = c.head[:n], c.head[n:]
	return b
}

const maxText = 1 << 10

func (c *coder) text(s *string) {
	if n := c.count(len(*s), maxText); c.decoding {
		*s = string(c.take(n))
	} else {
		c.head = append(c.head, *s...)
	}
}

// bytes codes a short byte string within the head.
func (c *coder) bytes(b *[]byte) {
	if n := c.count(len(*b), maxHead); !c.decoding {
		c.head = append(c.head, *b...)
	} else if n > 0 {
		*b = slices.Clone(c.take(n))
	}
}

// body codes a byte string as the next body.
func (c *coder) body(b *[]byte) {
	switch {
	case !c.decoding:
		c.bodies = append(c.bodies, *b)
	case len(c.bodies) == 0:
		c.fail()
	default:
		*b, c.bodies = c.bodies[0], c.bodies[1:]
	}
}

// block codes fields after their length, so that a later version can add others.
func (c *coder) block(fields func()) {
	if !c.decoding {
		start := len(c.head)
		fields()
		var length [binary.MaxVarintLen64]byte
		c.head = slices.Insert(c.head, start, binary.AppendUvarint(length[:0], uint64(len(c.head)-start))...)
		return
	}
	inner := c.take(c.count(0, maxHead))
	rest := c.head
	c.head = inner
	if fields(); !c.failed {
		c.head = rest
	}
}

// more reports whether a block has another field. Those of older versions end earlier.
func (c *coder) more() bool { return !c.decoding || len(c.head) > 0 }

// list codes a count and the elements.
func list[T any](c *coder, s *[]T, limit int, element func(*coder, *T)) {
	if n := c.count(len(*s), limit); c.decoding && n > 0 {
		*s = make([]T, n)
	}
	for i := range *s {
		element(c, &(*s)[i])
	}
}

// optional codes a flag, and the value as a block if there is one.
func optional[T any](c *coder, p **T, fields func(*coder, *T)) {
	present := *p != nil
	if c.flag(&present); present {
		c.block(func() { fields(c, target(c, p)) })
	}
}

// target returns the value to encode, or a new one to decode into.
func target[T any](c *coder, p **T) *T {
	if c.decoding {
		*p = new(T)
	}
	return *p
}
