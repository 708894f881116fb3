package shardrpc

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

var errMalformed = errors.New("a message between a shard and its client is malformed")

// A coder is a codec that also codes times and messages.
type coder struct {
	codec.Codec
	// ahead is by how many milliseconds the writer's clock is ahead of the reader's.
	ahead int64
	owned int             // the size of the input, if messages may keep it; see replication.PeerMessage.IsBorrowed
	last  message.Message // read last: the next message may share its strings

	deliveries uint64 // of the runs so far
}

func reading(data []byte, ahead int64) coder {
	c := coder{Codec: codec.Reading(data, errMalformed), ahead: ahead}
	if len(data) >= budget.Large {
		c.owned = len(data)
	}
	return c
}

// grow makes room for n more bytes of output, in pooled memory.
func (c *coder) grow(n int) {
	if cap(c.Out)-len(c.Out) >= n {
		return
	}
	old := c.Out
	if c.Out = append(*pool.GetBytes(len(old) + max(n, len(old))), old...); old != nil {
		pool.PutBytes(new(old))
	}
}

func number[T codec.Integer](c *coder, v *T) { codec.Number(&c.Codec, v) }

func numbers[T codec.Integer](c *coder, all ...*T) { codec.Numbers(&c.Codec, all...) }

// time codes milliseconds since 1970, and converts them to the reader's clock. Zero is never.
func (c *coder) time(v *int64) {
	if number(c, v); c.Reads() {
		*v = message.LocalTime(*v, c.ahead)
	}
}

func list[T any](c *coder, v *[]T, element func(*coder, *T)) {
	codec.List(&c.Codec, v, codec.Unlimited, func(e *T) { element(c, e) })
}

// message writes a message, or reads one into last. That aliases the input, and owns it if it fills most of a large one.
func (c *coder) message(m *message.Message) {
	if c.Reads() {
		c.last.ReadFromPeer(&c.In, c.ahead)
		c.last.Owned = c.owned > 0 && 2*c.last.Size() > c.owned
	} else {
		c.Out = m.AppendForPeer(c.Out)
	}
}

// resume continues behind the fields that another package has decoded. Its error becomes errMalformed.
func (c *coder) resume(rest []byte, err error) {
	c.Require(err == nil)
	c.In.Resume(rest, nil)
}
