package raftgroup

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A void is a part of the journal, both ends included, in which all whole entries of a group were overwritten by those of a later
// leader, or replaced by a snapshot.
//
// A start finds overwritten entries by the ones that replace them. But the journal releases segments in any order, so those may be
// gone once a checkpoint has them. Each Checkpoint record therefore lists the voids. Releasing segments in order instead would let
// one long-lived message hold back every later segment in which a log was cut.
type void struct{ first, last place }

type voids []void

func (vs voids) contain(p place) bool {
	return slices.ContainsFunc(vs, func(v void) bool { return v.first <= p && p <= v.last })
}

// remaining returns the voids of which the journal still has a segment.
func (vs voids) remaining(j *journal.Journal) voids {
	return slices.DeleteFunc(slices.Clone(vs), func(v void) bool { return !j.HasAny(v.first.segment(), v.last.segment()) })
}

// append writes each void as its first place and the distance to its last, in unsigned LEB128.
func (vs voids) append(dst []byte) []byte {
	for _, v := range vs {
		dst = codec.AppendNumbers(dst, uint64(v.first), uint64(v.last-v.first))
	}
	return dst
}

var errVoids = fmt.Errorf("list of overwritten entries: %w", ErrDamaged)

func decodeVoids(src []byte) (vs voids, err error) {
	r := codec.NewReader(src, errVoids)
	for r.More() {
		first, length := r.Uvarint(), r.Uvarint()
		vs = append(vs, void{place(first), place(first + length)})
	}
	return vs, r.Err()
}
