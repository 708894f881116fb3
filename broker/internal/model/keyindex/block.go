package keyindex

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A block has entries in the order of their keys. Numbers are unsigned LEB128.
//
//	entry   bytes in common with the key before | further bytes of the key, after their count | index | at | share | expires
type block struct {
	first   string // the first key, which is a part of data
	data    string
	expires int64 // the earliest time of its entries; zero for none
}

// newBlock returns a block whose entries the caller passes to note.
func newBlock(data string) block {
	c := cursor{rest: data}
	c.number(0)
	return block{first: c.text(), data: data}
}

func (b *block) note(e Entry) {
	if e.Expires != 0 && (b.expires == 0 || e.Expires < b.expires) {
		b.expires = e.Expires
	}
}

func appendItems(dst []byte, items []item) []byte {
	var before []byte
	for i := range items {
		it, common := &items[i], 0
		for common < min(len(before), len(it.key)) && before[common] == it.key[common] {
			common++
		}
		dst = codec.AppendText(codec.AppendNumbers(dst, uint64(common)), it.key[common:])
		dst = appendEntry(dst, it.Entry)
		before = it.key
	}
	return dst
}

func appendEntry(dst []byte, e Entry) []byte {
	return codec.AppendNumbers(dst, e.Ref.Index, uint64(e.Ref.At), uint64(e.Ref.Share), uint64(e.Expires))
}

// A cursor reads the entries of a block. Unlike a codec.Reader it reads a string, which saves a copy of the block.
type cursor struct {
	rest      string
	key       []byte
	entry     Entry
	fromEntry int // the bytes of the block behind the key
	malformed bool
}

// next reads an entry, and reports whether there was one.
func (c *cursor) next() bool {
	if c.rest == "" {
		return false
	}
	common := c.number(uint64(len(c.key)))
	c.key = append(c.key[:common], c.text()...)
	c.fromEntry = len(c.rest)
	c.entry.Ref.Index = c.number(math.MaxUint64)
	c.entry.Ref.At = uint32(c.number(math.MaxUint32))
	c.entry.Ref.Share = uint32(c.number(math.MaxUint32))
	c.entry.Expires = int64(c.number(math.MaxInt64))
	return !c.malformed
}

func (c *cursor) number(limit uint64) (n uint64) {
	for shift := 0; c.rest != "" && shift < 64; shift += 7 {
		b := c.rest[0]
		c.rest, n = c.rest[1:], n|uint64(b&0x7f)<<shift
		if b < 0x80 && n <= limit {
			return n
		} else if b < 0x80 {
			break
		}
	}
	c.rest, c.malformed = "", true
	return 0
}

func (c *cursor) text() (s string) {
	n := c.number(math.MaxInt32)
	if n > uint64(len(c.rest)) {
		c.rest, c.malformed = "", true
		return ""
	}
	s, c.rest = c.rest[:n], c.rest[n:]
	return s
}
