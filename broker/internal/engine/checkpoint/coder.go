package checkpoint

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A coder is like a codec.Codec, but streams a file, which may be too large for memory. Numbers are unsigned LEB128; texts, blocks
// and lists have their length before them.
type coder struct {
	w       *raftgroup.CheckpointWriter // nil while reading
	r       *raftgroup.CheckpointReader // nil while writing
	invalid error                       // of the first block that could not be decoded
}

// err returns the first error of reading.
func (c *coder) err() error { return cmp.Or(c.r.Err(), c.invalid) }

// sorted returns the section of a list that is written in an order.
func sorted[T any](all *[]T, element func(*coder, *T), compare func(a, b T) int) section {
	return func(c *coder) {
		slices.SortFunc(*all, compare)
		list(c, all, element)
	}
}

func list[T any](c *coder, all *[]T, element func(*coder, *T)) {
	if c.w != nil {
		c.w.Uvarint(uint64(len(*all)))
		for i := range *all {
			element(c, &(*all)[i])
		}
		return
	}
	var zero T
	for n := c.r.Uvarint(); n > 0 && c.err() == nil; n-- {
		*all = append(*all, zero)
		element(c, &(*all)[len(*all)-1])
	}
}

// number codes integers of one type.
func number[T codec.Integer](c *coder, all ...*T) {
	for _, n := range all {
		if c.w != nil {
			c.w.Uvarint(uint64(*n))
		} else {
			*n = T(c.r.Uvarint())
		}
	}
}

func text[T ~string](c *coder, s *T) {
	if c.w != nil {
		c.w.Text(string(*s))
		return
	}
	*s = T(c.r.Text())
}

func (c *coder) block(b *[]byte) {
	if c.w != nil {
		c.w.Block(*b)
		return
	}
	*b = c.r.Block()
}

func (c *coder) transaction(id *record.TransactionID) { c.array(id[:]) }

// array codes bytes whose number is part of the format.
func (c *coder) array(b []byte) {
	if c.w != nil {
		c.w.Bytes(b)
		return
	}
	copy(b, c.r.Bytes(len(b)))
}

func (c *coder) level(level *feature.Level) {
	if c.w != nil {
		c.w.Uvarint(uint64(*level))
		return
	}
	parsed, err := feature.Parse(c.r.Uvarint())
	*level, c.invalid = parsed, cmp.Or(c.invalid, err)
}

func (c *coder) watermarks(ws *sequence.Watermarks) {
	if c.w != nil {
		c.w.Block(ws.Append(nil))
		return
	}
	_, err := ws.Decode(c.r.Block())
	c.invalid = cmp.Or(c.invalid, err)
}

func (c *coder) items(items *[]queue.Item) {
	if c.w != nil {
		c.w.Block(queue.EncodeItems(*items))
		return
	}
	decoded, err := queue.DecodeItems(c.r.Block())
	*items, c.invalid = decoded, cmp.Or(c.invalid, err)
}

func (c *coder) blocks(q *Queue) {
	if c.w != nil {
		q.Items.Blocks(c.w.Block)
		c.w.Uvarint(0) // an empty block ends them
		return
	}
	for b := c.r.Block(); len(b) > 0; b = c.r.Block() {
		q.Blocks = append(q.Blocks, b)
	}
}
