package slot

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// An encoded layout is
//
//	number of slots uvarint | table…
//	table: revision uvarint | for each slot, its shard u8

// Append appends the encoded layout.
func (l *Layout) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(l.current().shards)))
	for _, t := range l.tables {
		dst = append(binary.AppendUvarint(dst, t.after), t.shards...)
	}
	return dst
}

var errInvalid = errors.New("slot table is invalid")

// Decode is the reverse of Append. The layout does not alias src.
func Decode(src []byte) (*Layout, error) {
	slots, n := binary.Uvarint(src)
	if n <= 0 || slots < minSlots || n == len(src) {
		return nil, errInvalid
	}
	l := new(Layout)
	for src = src[n:]; len(src) > 0; src = src[slots:] {
		after, n := binary.Uvarint(src)
		if n <= 0 || uint64(len(src)-n) < slots {
			return nil, errInvalid
		}
		src = src[n:]
		t := table{after: after, shards: bytes.Clone(src[:slots])}
		if len(l.tables) > 0 && (t.count() <= l.Shards() || after < l.current().after) {
			return nil, errInvalid
		}
		l.tables = append(l.tables, t)
	}
	return l, nil
}
