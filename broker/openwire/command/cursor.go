package command

import (
	"encoding/binary"
	"fmt"
	"math"
)

// A cursor reads fields, and keeps its first error. After an error it returns zeros.
type cursor struct {
	src     []byte
	version Version
	err     error
}

func (c *cursor) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
	}
	c.src = nil
}

func (c *cursor) take(n int) []byte {
	if n < 0 || n > len(c.src) {
		c.fail("it ends within a field")
		return nil
	}
	b := c.src[:n:n]
	c.src = c.src[n:]
	return b
}

func (c *cursor) byte() byte {
	if b := c.take(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

func (c *cursor) bool() bool { return c.byte() != 0 }

func (c *cursor) uint16() uint16 {
	if b := c.take(2); len(b) == 2 {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (c *cursor) int32() int32 {
	if b := c.take(4); len(b) == 4 {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (c *cursor) int64() int64 {
	if b := c.take(8); len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// text reads a string; nil is null.
func (c *cursor) text() []byte {
	if !c.bool() {
		return nil
	}
	return c.take(int(c.uint16()))
}

// bytes reads an array of bytes; nil is null.
func (c *cursor) bytes() []byte {
	if !c.bool() {
		return nil
	}
	return c.take(int(c.int32()))
}

// nested reads the type of a nested structure, which must be within a range; zero is null.
func (c *cursor) nested(first, last Type) Type {
	if !c.bool() {
		return 0
	}
	t := Type(c.byte())
	if t < first || t > last {
		c.fail("it has a structure of type %d in the place of type %d", t, first)
		return 0
	}
	return t
}

// null reads a nested structure that only brokers send to each other.
func (c *cursor) null(name string) {
	if c.bool() {
		c.fail("it has a %s, which is for networks of brokers", name)
	}
}

// skipIDs passes over an array of ids.
func (c *cursor) skipIDs() {
	if !c.bool() {
		return
	}
	for n := c.uint16(); n > 0 && c.err == nil; n-- {
		c.id()
	}
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendInt32(dst []byte, v int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }
func appendInt64(dst []byte, v int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(v)) }

// appendText writes a string that is in modified UTF-8 already. Nil, and a string that is too long, become null.
func appendText(dst, text []byte) []byte {
	if text == nil || len(text) > math.MaxUint16 {
		return append(dst, 0)
	}
	return append(binary.BigEndian.AppendUint16(append(dst, 1), uint16(len(text))), text...)
}

func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	return append(appendInt32(append(dst, 1), int32(len(b))), b...)
}

// appendNested begins a nested structure; type zero is null, which has no fields.
func appendNested(dst []byte, t Type) []byte {
	if t == 0 {
		return append(dst, 0)
	}
	return append(dst, 1, byte(t))
}
