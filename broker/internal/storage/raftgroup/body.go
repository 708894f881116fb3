package raftgroup

import (
	"errors"
	"fmt"
	"math"
)

// Bodies describes the pieces of applied entries that a machine needs: the bodies of its messages stay in the log.
type Bodies struct {
	// Each calls fn for every reference to a piece of the entries from first to last, with the bytes that AddLive counts for it.
	Each func(first, last uint64, fn func(index uint64, at uint32, bytes int64))
	// Length returns the length of the piece at the start of data. Any goroutine may call it.
	Length func(data []byte) (int, error)
	// Repaired is called when an entry that Read could not read has come from a peer. It may be nil.
	Repaired func(index uint64)
}

func (g *Group) eachBody(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
	if g.options.Bodies.Each != nil {
		g.options.Bodies.Each(first, last, fn)
	}
}

// AddLive records that the machine needs bytes (negative: no longer needs them) of an entry, beyond the next checkpoint.
func (g *Group) AddLive(index uint64, bytes int64) {
	if p := g.log.places.get(index); p != gone {
		g.log.shares[p.segment()].live += bytes
	}
}

// ResetLive forgets all calls of AddLive, for a machine that replaces its state.
func (g *Group) ResetLive() {
	for _, x := range g.log.shares {
		x.live = 0
	}
}

// Audit compares the live bytes that the group counts for each segment with those of the machine's references.
func (g *Group) Audit() error {
	live := make(map[uint64]int64)
	g.eachBody(0, math.MaxUint64, func(index uint64, _ uint32, bytes int64) { live[g.log.places.get(index).segment()] += bytes })
	var errs []error
	for segment, x := range g.log.shares {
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
func (g *Group) Read(index uint64) (Body, error) {
	p := g.log.places.get(index)
	if p == gone {
		return Body{}, fmt.Errorf("group %d: entry %d: %w", g.id, index, ErrReleased)
	}
	if g.ahead == nil {
		g.ahead = g.store.journal.NewReadAhead()
	}
	g.CountStep()
	r, err := g.ahead.Read(p.position())
	if err == nil && (r.Group != g.id || r.Index != index) {
		err = fmt.Errorf("group %d: entry %d is not at %v: %w", g.id, index, p.position(), ErrDamaged)
	}
	if err != nil {
		g.beginRepair(index, err)
		return Body{}, err
	}
	return Body{data: r.Data, place: p}, nil
}

// EndRead ends a series of calls of Read: it frees the memory of data read ahead.
func (g *Group) EndRead() {
	if g.ahead != nil {
		g.ahead.Done()
	}
}

// Follows reports whether the journal has an entry behind one of another group, both at their original positions.
func (g *Group) Follows(index uint64, other *Group, otherIndex uint64) bool {
	return g.log.places.get(index).position().Compare(other.log.places.get(otherIndex).position()) > 0
}
