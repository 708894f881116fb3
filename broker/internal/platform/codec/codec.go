// Package codec has the fields from which the broker's stored formats and its messages between nodes are made: numbers in LEB128,
// and texts and lists behind their lengths.
//
// With a Codec, one function describes a format for both writing and reading. Paths that every message takes append their fields
// directly, and read them with a Reader.
package codec

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// A Codec either writes fields or reads them. Writing changes no field; after an error, reading gives zeros. The zero value writes.
type Codec struct {
	Out   []byte // written so far
	In    Reader
	reads bool
}

// Reading returns a codec that reads data. Its error is malformed if a field is missing or out of range.
func Reading(data []byte, malformed error) Codec {
	return Codec{In: NewReader(data, malformed), reads: true}
}

// Reads reports whether the codec reads.
func (c *Codec) Reads() bool { return c.reads }

// Err returns the first error of reading.
func (c *Codec) Err() error { return c.In.err }

// Require refuses the input as malformed unless a condition holds. It does nothing while writing.
func (c *Codec) Require(holds bool) { c.In.Require(holds || !c.reads) }

// Integer is the constraint of Number.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Number codes an integer in unsigned LEB128, and a negative integer as its two's complement in 64 bits. It refuses a number
// that does not fit the type.
func Number[T Integer](c *Codec, v *T) {
	if !c.reads {
		c.Out = binary.AppendUvarint(c.Out, uint64(*v))
		return
	}
	n := c.In.Uvarint()
	if *v = T(n); uint64(*v) != n {
		*v = 0
		c.Require(false)
	}
}

// Numbers is Number for several integers of one type.
func Numbers[T Integer](c *Codec, all ...*T) {
	for _, v := range all {
		Number(c, v)
	}
}

// Signed codes an integer in zigzag encoding.
func Signed[T ~int64](c *Codec, v *T) {
	if c.reads {
		*v = T(c.In.Varint())
	} else {
		c.Out = binary.AppendVarint(c.Out, int64(*v))
	}
}

// Byte codes one byte as it is.
func Byte[T ~uint8](c *Codec, v *T) {
	if c.reads {
		*v = T(c.In.Byte())
	} else {
		c.Out = append(c.Out, byte(*v))
	}
}

// Flags codes booleans as the bits of a number, the first as the lowest. It returns that number, whose further bits it ignores.
func (c *Codec) Flags(all ...*bool) (bits uint32) {
	for i, set := range all {
		if !c.reads && *set {
			bits |= 1 << i
		}
	}
	if Number(c, &bits); c.reads {
		for i, set := range all {
			*set = bits&(1<<i) != 0
		}
	}
	return bits
}

// Bool codes a boolean as 0 or 1, and refuses other numbers.
func (c *Codec) Bool(v *bool) { c.Require(c.Flags(v) <= 1) }

// Array codes bytes whose number is part of the format.
func (c *Codec) Array(v []byte) {
	if c.reads {
		copy(v, c.In.Take(len(v)))
	} else {
		c.Out = append(c.Out, v...)
	}
}

// Bytes codes bytes behind their length. Reading returns a copy, or nil if there are none.
func (c *Codec) Bytes(v *[]byte) {
	if !c.reads {
		c.Out = AppendText(c.Out, *v)
	} else if *v = bytes.Clone(c.In.Bytes()); len(*v) == 0 {
		*v = nil
	}
}

// Text codes a string behind its length.
func (c *Codec) Text(v *string) {
	if c.reads {
		*v = c.In.Text()
	} else {
		c.Out = AppendText(c.Out, *v)
	}
}

// Block codes fields behind their length. Reading skips the fields that a later version has added at the end.
func (c *Codec) Block(fields func()) {
	if !c.reads {
		start := len(c.Out)
		fields()
		var length [binary.MaxVarintLen64]byte
		c.Out = slices.Insert(c.Out, start, binary.AppendUvarint(length[:0], uint64(len(c.Out)-start))...)
		return
	}
	inner := c.In.Bytes()
	rest := c.In.rest
	c.In.rest = inner
	fields()
	c.In.Resume(rest, nil)
}

// Unlimited is the limit of a list that only the length of the input bounds.
const Unlimited = math.MaxInt

// maxPrepared is for how many elements a list gets room before they are read.
const maxPrepared = 1024

// List codes a count and the elements, each of which takes a byte at least. Reading refuses more than limit elements, and reuses
// the memory of the slice.
func List[T any](c *Codec, v *[]T, limit int, element func(*T)) {
	if !c.reads {
		c.Out = binary.AppendUvarint(c.Out, uint64(len(*v)))
		for i := range *v {
			element(&(*v)[i])
		}
		return
	}
	n := c.In.Count(1)
	c.Require(n <= limit)
	*v = slices.Grow((*v)[:0], min(n, maxPrepared))
	readElements(c, v, func() bool { return len(*v) < n }, element)
}

// Tail is List without the count: the elements end with the input.
func Tail[T any](c *Codec, v *[]T, limit int, element func(*T)) {
	if !c.reads {
		for i := range *v {
			element(&(*v)[i])
		}
		return
	}
	readElements(c, v, func() bool { return c.In.More() && len(*v) < limit }, element)
	c.Require(!c.In.More())
}

func readElements[T any](c *Codec, v *[]T, more func() bool, element func(*T)) {
	for c.Err() == nil && more() {
		var zero T
		*v = append(*v, zero)
		element(&(*v)[len(*v)-1])
	}
}

// AppendNumbers appends numbers in unsigned LEB128.
func AppendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendText appends a text behind its length.
func AppendText[T ~string | ~[]byte](dst []byte, text T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}
