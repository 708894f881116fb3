package raftgroup

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A truncatedRange is a part of the journal, both ends included, in which all whole entries of a group were overwritten by a later
// leader, or replaced by a snapshot.
//
// A start recognizes overwritten entries by their replacements. But the journal releases segments in any order, so the replacements may be
// gone once a checkpoint covers them. Each Checkpoint record therefore lists the truncated ranges. Releasing segments in order instead would let
// one long-lived message hold back every later segment in which a log was cut.
type truncatedRange struct{ first, last place }

type truncatedRanges []truncatedRange

func (ranges truncatedRanges) contain(p place) bool {
	return slices.ContainsFunc(ranges, func(v truncatedRange) bool { return v.first <= p && p <= v.last })
}

// remaining returns the truncated ranges of which the journal still has a segment.
func (ranges truncatedRanges) remaining(j *journal.Journal) truncatedRanges {
	return slices.DeleteFunc(slices.Clone(ranges), func(v truncatedRange) bool { return !j.HasAny(v.first.segment(), v.last.segment()) })
}

// append writes each truncated range as its first place and the distance to its last, in unsigned LEB128.
func (ranges truncatedRanges) append(dst []byte) []byte {
	for _, v := range ranges {
		dst = codec.AppendNumbers(dst, uint64(v.first), uint64(v.last-v.first))
	}
	return dst
}

var errTruncated = fmt.Errorf("list of overwritten entries: %w", ErrDamaged)

func decodeTruncated(src []byte) (ranges truncatedRanges, err error) {
	r := codec.NewReader(src, errTruncated)
	for r.More() {
		first, length := r.Uvarint(), r.Uvarint()
		ranges = append(ranges, truncatedRange{place(first), place(first + length)})
	}
	return ranges, r.Err()
}
