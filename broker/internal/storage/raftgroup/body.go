package raftgroup

import (
	"errors"
	"fmt"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Bodies describes the pieces of applied entries that a machine needs: the bodies of its messages stay in the log.
type Bodies struct {
	// Each calls fn for every reference to a piece of the entries from first to last, with the bytes that AddLive counts for it.
	Each func(first, last uint64, fn func(index uint64, at uint32, bytes int64))
	// Length returns the length of the piece at the start of data. Any goroutine may call it.
	Length func(data []byte) (int, error)
	// Unordered returns how many references Each has to visit whatever entries it is asked for. It may be nil.
	Unordered func() int
	// Repaired is called when an entry that Read could not read has come from a peer. It may be nil.
	Repaired func(index uint64)
}

// Entries are the applied entries of a group as the store of its machine's bodies: it counts, reads and moves their live pieces.
type Entries struct {
	g     *Group
	ahead *journal.ReadAhead // of Read; nil before the first
}

func (es *Entries) eachBody(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
	if es.g.options.Bodies.Each != nil {
		es.g.options.Bodies.Each(first, last, fn)
	}
}

// AddLive records that the machine needs bytes (negative: no longer needs them) of an entry, beyond the next checkpoint.
func (es *Entries) AddLive(index uint64, bytes int64) {
	p := es.g.log.places.get(index)
	if p == gone {
		return
	}
	es.g.log.shares[p.segment()].live += bytes
	es.g.store.countBacklog(p.segment(), bytes)
}

// ResetLive forgets all calls of AddLive, for a machine that replaces its state.
func (es *Entries) ResetLive() {
	for _, x := range es.g.log.shares {
		x.live = 0
	}
}

// Audit compares the live bytes that the group counts for each segment with those of the machine's references.
func (es *Entries) Audit() error {
	live := make(map[uint64]int64)
	es.eachBody(0, math.MaxUint64, func(index uint64, _ uint32, bytes int64) { live[es.g.log.places.get(index).segment()] += bytes })
	var errs []error
	for segment, x := range es.g.log.shares {
		if x.live != live[segment] {
			errs = append(errs, fmt.Errorf("the group counts %d live bytes in segment %d and has %d", x.live, segment, live[segment]))
		}
	}
	return errors.Join(errs...)
}

// Body is an entry read from the journal, or its live pieces.
type Body struct {
	data  []byte
	place place
}

// Size returns how many bytes were read.
func (b Body) Size() int { return len(b.data) }

// At returns the data from an offset of the whole entry on. They alias the body, which stays as it is.
func (b Body) At(at uint32) ([]byte, error) {
	if b.place.moved() {
		return findMoved(b.data, at)
	}
	if int64(at) >= int64(len(b.data)) {
		return nil, fmt.Errorf("an entry of %d bytes has nothing at %d: %w", len(b.data), at, ErrDamaged)
	}
	return b.data[at:], nil
}

// Read reads an applied entry, or its live pieces. If that fails, a group with peers begins to repair the entry.
func (es *Entries) Read(index uint64) (Body, error) {
	p := es.g.log.places.get(index)
	if p == gone {
		return Body{}, fmt.Errorf("group %d: entry %d: %w", es.g.id, index, ErrReleased)
	}
	if es.ahead == nil {
		es.ahead = es.g.store.journal.NewReadAhead()
	}
	es.g.CountStep()
	r, err := es.ahead.Read(p.position())
	if err == nil && (r.Group != es.g.id || r.Index != index) {
		err = fmt.Errorf("group %d: entry %d is not at %v: %w", es.g.id, index, p.position(), ErrDamaged)
	}
	if err != nil {
		es.g.repairs.begin(index, err)
		return Body{}, err
	}
	return Body{data: r.Data, place: p}, nil
}

// EndRead ends a series of calls of Read: it frees the memory of data read ahead.
func (es *Entries) EndRead() {
	if es.ahead != nil {
		es.ahead.Done()
	}
}

// Follows reports whether the journal has an entry behind one of another group, both at their original positions.
func (es *Entries) Follows(index uint64, other *Group, otherIndex uint64) bool {
	return es.g.log.places.get(index).position().Compare(other.log.places.get(otherIndex).position()) > 0
}
