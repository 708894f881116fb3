package wire

import "github.com/turnstone-mq/turnstone/broker/internal/platform/codec"

// A coder is a codec for the head of a message that also codes its bodies. A decoded value aliases the bodies, and never the head.
type coder struct {
	codec.Codec
	bodies [][]byte // encoded so far, or still to decode
}

func number[T codec.Integer](c *coder, v *T) { codec.Number(&c.Codec, v) }

func (c *coder) numbers(all ...*uint64) { codec.Numbers(&c.Codec, all...) }

const maxText = 1 << 10

func (c *coder) text(s *string) {
	c.Text(s)
	c.Require(len(*s) <= maxText)
}

// body codes a byte string as the next body.
func (c *coder) body(b *[]byte) {
	switch {
	case !c.Reads():
		c.bodies = append(c.bodies, *b)
	case len(c.bodies) == 0:
		c.Require(false)
	default:
		*b, c.bodies = c.bodies[0], c.bodies[1:]
	}
}

// more reports whether a block has another field. The blocks of older versions end earlier.
func (c *coder) more() bool { return !c.Reads() || c.In.More() }

func list[T any](c *coder, s *[]T, limit int, element func(*coder, *T)) {
	codec.List(&c.Codec, s, limit, func(e *T) { element(c, e) })
}

// optional codes a flag, and the value as a block if there is one.
func optional[T any](c *coder, p **T, fields func(*coder, *T)) {
	present := *p != nil
	if c.Bool(&present); present {
		c.Block(func() { fields(c, target(c, p)) })
	}
}

// target returns the value to encode, or a new one to decode into.
func target[T any](c *coder, p **T) *T {
	if c.Reads() {
		*p = new(T)
	}
	return *p
}
