package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"math/bits"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// carried are the newest HardState and Checkpoint records of each group and the newest Node and Free records. The first
// commit of each segment repeats them, so that older segments are not needed for them. It belongs to the journal's goroutine.
type carried struct {
	records map[carryKey]Record
	due     bool // the current segment does not have them yet
	bytes   int  // of all of them as they are stored
	free    int  // of the data of the Free record
}

type carryKey struct {
	kind  Type
	group uint32
}

func (t Type) carried() bool { return t == HardState || t == Checkpoint || t == Node || t == Free }

// keep remembers a record that is written or was found, if it is one to carry; its data are copied.
func (c *carried) keep(r *Record) {
	if !r.Type.carried() {
		return
	}
	if c.records == nil {
		c.records = make(map[carryKey]Record)
	}
	key := carryKey{r.Type, r.Group}
	if old, ok := c.records[key]; ok {
		c.bytes -= recordHeader + len(old.Data)
	}
	k := *r
	k.Data = slices.Clone(r.Data)
	c.records[key] = k
	c.bytes += recordHeader + len(k.Data)
	if r.Type == Free {
		c.free = len(k.Data)
	}
}

// list returns the records in an order that does not depend on the map.
func (c *carried) list() []Record {
	return slices.SortedFunc(maps.Values(c.records), func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Group, b.Group))
	})
}

// size returns how many bytes they take in a new segment, footer included.
func (c *carried) size() int64 { return int64(c.bytes) + int64(len(c.records))*maxIndexed }

// State returns the newest record of a type (HardState, Checkpoint, Node) and group that Open found; its data must not be
// changed. It may be called before the first Append.
func (j *Journal) State(t Type, group uint32) (Record, bool) {
	r, ok := j.writer.carried.records[carryKey{t, group}]
	return r, ok
}

// freed are released segments that are not the oldest ones: a set that a Free record holds as rising differences.
type freed map[uint64]bool

func (f freed) append(dst []byte) []byte {
	last := uint64(0)
	for _, n := range slices.Sorted(maps.Keys(f)) {
		dst = binary.AppendUvarint(dst, n-last)
		last = n
	}
	return dst
}

var errFree = errors.New("the list of released segments cannot be read")

func decodeFreed(data []byte) (freed, error) {
	f := make(freed)
	c := codec.NewReader(data, errFree)
	for last := uint64(0); c.More(); {
		step := c.Uvarint()
		if step == 0 || last+step < last {
			return nil, errFree
		}
		last += step
		f[last] = true
	}
	return f, nil
}

// freeRecord records that segments are no longer needed and returns the Free record. Segments released at the old end
// move the oldest segment, the others are gaps.
func (w *writer) freeRecord(segments []uint64) Record {
	for _, n := range segments {
		if n >= w.releasing && n < w.current.sequence {
			w.gaps[n] = true
		}
	}
	for w.gaps[w.releasing] {
		delete(w.gaps, w.releasing)
		w.releasing++
	}
	return Record{Type: Free, Data: w.gaps.append(nil)}
}

// releaseSize returns the maximum size of the record that releases a number of further segments. Each adds a
// difference to the list, which is no larger than the number of a segment.
func (w *writer) releaseSize(further int) int {
	const bitsPerByte = 7 // of unsigned LEB128
	return recordHeader + w.carried.free + further*(bits.Len64(w.current.sequence)/bitsPerByte+1)
}

// reserve returns how many bytes of the current segment are kept for releases.
func (w *writer) reserve() int64 { return ownCommits * int64(batchRecord+w.releaseSize(1)+maxIndexed) }
