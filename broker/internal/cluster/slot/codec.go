package slot

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A layout must fit into an invitation, because a new member makes its shards before it has a log. So no table is stored.
// The tables follow from their numbers of shards, so Initial and Grow are part of the format. An encoded layout is
//
//	shards uvarint | for each later table: shards uvarint, revision uvarint

// Append appends the encoded layout.
func (l *Layout) Append(dst []byte) []byte {
	dst = codec.AppendNumbers(dst, uint64(l.tables[0].count()))
	for _, t := range l.tables[1:] {
		dst = codec.AppendNumbers(dst, uint64(t.count()), t.after)
	}
	return dst
}

var errInvalid = errors.New("slot tables are invalid")

// Decode is the reverse of Append.
func Decode(src []byte) (l *Layout, err error) {
	r := codec.NewReader(src, errInvalid)
	first := r.AtMost(MaxShards)
	if first == 0 {
		return nil, errInvalid
	}
	for l = Initial(int(first)); r.More(); {
		shards, after := r.Uvarint(), r.Uvarint()
		if r.Err() != nil {
			return nil, errInvalid
		}
		if l, err = l.Grow(int(min(shards, MaxShards+1)), after); err != nil {
			return nil, fmt.Errorf("%w: %w", errInvalid, err)
		}
	}
	return l, nil
}

// Code codes a layout behind its length. A nil layout has no bytes.
func Code(c *codec.Codec, l **Layout) {
	var encoded []byte
	if *l != nil {
		encoded = (*l).Append(nil)
	}
	if c.Bytes(&encoded); c.Reads() && len(encoded) > 0 {
		var err error
		*l, err = Decode(encoded)
		c.Require(err == nil)
	}
}
