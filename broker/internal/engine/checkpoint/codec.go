package checkpoint

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A codec either writes fields or reads them, so that one function describes a section for both directions. Numbers are
// unsigned LEB128; texts, blocks and lists have their length before them.
type codec struct {
	w       *raftgroup.CheckpointWriter // nil while reading
	r       *raftgroup.CheckpointReader // nil while writing
	invalid error                       // of the first block that could not be decoded
}

// err returns the first error of reading.
func (c *codec) err() error { return cmp.Or(c.r.Err(), c.invalid) }

// sorted returns the section of a list that is written in an order.
func sorted[T any](all *[]T, element func(*codec, *T), compare func(a, b T) int) section {
	return func(c *codec) {
		slices.SortFunc(*all, compare)
		list(c, all, element)
	}
}

func list[T any](c *codec, all *[]T, element func(*codec, *T)) {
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

func number[T int | int64 | uint16 | uint32 | uint64](c *codec, n *T) {
	if c.w != nil {
		c.w.Uvarint(uint64(*n))
		return
	}
	*n = T(c.r.Uvarint())
}

func text[T ~string](c *codec, s *T) {
	if c.w != nil {
		c.w.Text(string(*s))
		return
	}
	*s = T(c.r.Text())
}

func (c *codec) block(b *[]byte) {
	if c.w != nil {
		c.w.Block(*b)
		return
	}
	*b = c.r.Block()
}

func (c *codec) transaction(id *record.TransactionID) {
	if c.w != nil {
		c.w.Bytes(id[:])
		return
	}
	copy(id[:], c.r.Bytes(len(id)))
}

func (c *codec) level(level *feature.Level) {
	if c.w != nil {
		c.w.Uvarint(uint64(*level))
		return
	}
	parsed, err := feature.Parse(c.r.Uvarint())
	*level, c.invalid = parsed, cmp.Or(c.invalid, err)
}

func (c *codec) watermarks(ws *sequence.Watermarks) {
	if c.w != nil {
		c.w.Block(ws.Append(nil))
		return
	}
	_, err := ws.Decode(c.r.Block())
	c.invalid = cmp.Or(c.invalid, err)
}

func (c *codec) items(items *[]queue.Item) {
	if c.w != nil {
		c.w.Block(queue.EncodeItems(*items))
		return
	}
	decoded, err := queue.DecodeItems(c.r.Block())
	*items, c.invalid = decoded, cmp.Or(c.invalid, err)
}

func (c *codec) blocks(q *Queue) {
	if c.w != nil {
		q.Items.Blocks(c.w.Block)
		c.w.Uvarint(0) // an empty block ends them
		return
	}
	for b := c.r.Block(); len(b) > 0; b = c.r.Block() {
		q.Blocks = append(q.Blocks, b)
	}
}
