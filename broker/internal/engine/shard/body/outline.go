package body

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// An Allowance is the memory for outlines that all readers of a node share: about eight bytes for a message. Beyond it, readers drop
// outlines at random, since a backlog is read in rounds, in which the oldest outline is the next to be needed.
type Allowance struct {
	Limit func() int64 // in bytes; set before the first read
	used  atomic.Int64
}

// guaranteed is the fraction of the limit that a reader keeps, whatever the others have.
const guaranteed = 64

// outlines holds one reader's outlines.
type outlines struct {
	shared  *Allowance
	byIndex map[uint64]*raftgroup.Outline // nil while there are none
	bytes   int64
	last    run
}

// A run is the parts of an entry that were read last.
type run struct {
	of         *raftgroup.Outline
	first, end int
	data       []byte
}

// maxRun is the largest number of bytes that are read for the sake of the next messages.
const maxRun = 64 << 10

// boundaries returns the offsets at which the records with messages or documents begin and end in an entry.
func boundaries(entry []byte) (offsets []uint32) {
	var in record.Reader
	err := in.Reset(entry)
	for err == nil && in.More() {
		var rec record.Record
		at := in.Offset()
		rec, err = in.Next()
		switch rec.(type) {
		case *record.Enqueue, *record.Retain, *record.Delay, *record.KeepWill, *record.Document:
			if len(offsets) == 0 || offsets[len(offsets)-1] != at {
				offsets = append(offsets, at)
			}
			offsets = append(offsets, in.Offset())
		}
	}
	if err != nil {
		return nil
	}
	return offsets
}

// read returns the record of a reference. It returns false if the entry must be read whole.
func (all *outlines) read(g *raftgroup.Group, ref queue.Ref) ([]byte, bool) {
	o := all.byIndex[ref.Index]
	if o == nil {
		return nil, false
	}
	part, ok := o.Find(ref.At)
	if !ok || !g.Entries.Describes(o, ref.Index) || all.last.reach(g, o, part) != nil {
		all.remove(ref.Index)
		return nil, false
	}
	return all.last.data[o.Distance(all.last.first, part):o.Distance(all.last.first, part+1)], true
}

// reach makes the run one that has a part. As long as parts are wanted in their order, each run has twice the bytes of the one before.
func (r *run) reach(g *raftgroup.Group, o *raftgroup.Outline, part int) error {
	if r.of == o && part >= r.first && part < r.end {
		return nil
	}
	end := part + 1
	for r.of == o && part == r.end && end < o.Len() && o.Distance(part, end+1) <= min(2*len(r.data), maxRun) {
		end++
	}
	data, err := g.Entries.ReadParts(o, part, end)
	if err == nil {
		*r = run{of: o, first: part, end: end, data: data}
	}
	return err
}

// add adds the outline of an entry, which may be nil.
func (all *outlines) add(index uint64, o *raftgroup.Outline) {
	if all.remove(index); o == nil {
		return
	}
	limit := all.shared.Limit()
	for other := range all.byIndex {
		if all.shared.used.Load()+o.Bytes() <= limit || all.bytes <= limit/guaranteed {
			break
		}
		all.remove(other)
	}
	if all.byIndex == nil {
		all.byIndex = make(map[uint64]*raftgroup.Outline)
	}
	all.byIndex[index] = o
	all.count(o.Bytes())
}

func (all *outlines) remove(index uint64) {
	o := all.byIndex[index]
	if o == nil {
		return
	}
	all.count(-o.Bytes())
	if delete(all.byIndex, index); len(all.byIndex) == 0 {
		all.byIndex = nil // it may have been large
	}
}

func (all *outlines) count(bytes int64) {
	all.bytes += bytes
	all.shared.used.Add(bytes)
}

func (all *outlines) reset() {
	all.count(-all.bytes)
	all.byIndex, all.last = nil, run{}
}

// end drops the last run, and outlines of entries that were released or moved: it looks at random ones until it finds one that is valid.
func (all *outlines) end(g *raftgroup.Group) {
	all.last = run{}
	for index, o := range all.byIndex {
		if g.Entries.Describes(o, index) {
			return
		}
		all.remove(index)
	}
}
