package shardrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

var errMalformed = errors.New("a message between a shard and its client is malformed")

// A codec writes fields or reads them, so that one function describes a format in both directions. Writing changes no field. After
// an error, reading gives zeros.
type codec struct {
	data  []byte // written so far, or left to read
	reads bool
	err   error
	// ahead is by how many milliseconds the writer's clock is ahead of the reader's.
	ahead int64
	last  message.Message // read last: the next one may share its strings

	deliveries uint64 // of the runs so far
}

func (c *codec) grow(n int) { c.data = slices.Grow(c.data, n) }

func (c *codec) require(holds bool) {
	if !holds && c.reads {
		c.data, c.err = nil, errMalformed
	}
}

type integer interface {
	~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// number codes integers as unsigned LEB128, negative ones in two's complement.
func number[T integer](c *codec, v *T) {
	if !c.reads {
		c.data = binary.AppendUvarint(c.data, uint64(*v))
		return
	}
	u, n := binary.Uvarint(c.data)
	if c.require(n > 0 && uint64(T(u)) == u); c.err != nil {
		*v = 0
		return
	}
	*v, c.data = T(u), c.data[n:]
}

func numbers[T integer](c *codec, all ...*T) {
	for _, v := range all {
		number(c, v)
	}
}

// time codes milliseconds since 1970, and converts them to the reader's clock. Zero is never.
func (c *codec) time(v *int64) {
	if number(c, v); c.reads {
		*v = c.convert(*v)
	}
}

func (c *codec) convert(t int64) int64 {
	if converted := t - c.ahead; t != 0 && converted > 0 {
		return converted
	}
	return t
}

// flags codes booleans as the bits of a number, the first as the lowest.
func (c *codec) flags(all ...*bool) {
	var bits uint32
	for i, set := range all {
		if *set {
			bits |= 1 << i
		}
	}
	if number(c, &bits); c.reads {
		for i, set := range all {
			*set = bits&(1<<i) != 0
		}
	}
}

// length codes how many elements follow. Each takes a byte at least.
func (c *codec) length(n int) int {
	number(c, &n)
	if c.require(n >= 0 && n <= len(c.data)); c.err != nil {
		return 0
	}
	return n
}

// alias codes bytes. Those that were read alias the input, and are nil if there are none.
func (c *codec) alias(v *[]byte) {
	switch n := c.length(len(*v)); {
	case !c.reads:
		c.data = append(c.data, *v...)
	case n == 0:
		*v = nil
	default:
		*v, c.data = c.data[:n:n], c.data[n:]
	}
}

func (c *codec) bytes(v *[]byte) {
	if c.alias(v); c.reads {
		*v = bytes.Clone(*v)
	}
}

func (c *codec) text(v *string) {
	if n := c.length(len(*v)); c.reads {
		*v, c.data = string(c.data[:n]), c.data[n:]
	} else {
		c.data = append(c.data, *v...)
	}
}

// maxPrepared is for how many elements a list gets room before they are read.
const maxPrepared = 1024

// list codes a slice. Reading reuses its memory.
func list[T any](c *codec, v *[]T, element func(*codec, *T)) {
	n := c.length(len(*v))
	if !c.reads {
		for i := range *v {
			element(c, &(*v)[i])
		}
		return
	}
	*v = slices.Grow((*v)[:0], min(n, maxPrepared))
	for i := 0; i < n && c.err == nil; i++ {
		var zero T
		*v = append(*v, zero)
		element(c, &(*v)[i])
	}
}

// message writes a message, or reads one into last. That aliases the input.
func (c *codec) message(m *message.Message) {
	if !c.reads {
		c.data = binary.AppendUvarint(m.Append(c.data), m.Origin)
		return
	}
	rest, err := c.last.Decode(c.data)
	c.data = rest
	c.require(err == nil)
	number(c, &c.last.Origin)
	c.last.Expiry = c.convert(c.last.Expiry)
}
