package slot

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A layout must fit into an invitation, because a new member makes its shards before it has a log. So no table is stored.
// The tables follow from their numbers of shards, so Initial and Grow are part of the format. An encoded layout is
//
//	shards uvarint | for each later table: shards uvarint, revision uvarint

// Append appends the encoded layout.
func (l *Layout) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(l.tables[0].count()))
	for _, t := range l.tables[1:] {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.count())), t.after)
	}
	return dst
}

var errInvalid = errors.New("slot tables are invalid")

// Decode is the reverse of Append.
func Decode(src []byte) (l *Layout, err error) {
	var numbers []uint64
	for len(src) > 0 {
		number, n := binary.Uvarint(src)
		if n <= 0 {
			return nil, errInvalid
		}
		numbers, src = append(numbers, number), src[n:]
	}
	if len(numbers)%2 == 0 || numbers[0] < 1 || numbers[0] > MaxShards {
		return nil, errInvalid
	}
	l = Initial(int(numbers[0]))
	for rest := numbers[1:]; len(rest) > 0; rest = rest[2:] {
		if l, err = l.Grow(int(min(rest[0], MaxShards+1)), rest[1]); err != nil {
			return nil, fmt.Errorf("%w: %w", errInvalid, err)
		}
	}
	return l, nil
}
