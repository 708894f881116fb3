package raftgroup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Move is an entry of which only pieces are alive, on its way to another segment.
type Move struct {
	Index  uint64
	pieces []uint32 // their offsets in the whole entry, rising
	from   place
	to     place
	size   int64 // of its new record
}

// maxMoveBytes is about how many bytes are moved at once.
const maxMoveBytes = 1 << 20

// moveBytes is maxMoveBytes, or more for a machine whose references take long to visit: each move visits them three times.
func (es *Entries) moveBytes() int64 {
	const bytesPerReference, segmentShare = 32, 8
	unordered := es.g.options.Bodies.Unordered
	if unordered == nil {
		return maxMoveBytes
	}
	return max(maxMoveBytes, min(bytesPerReference*int64(unordered()), es.g.store.journal.SegmentBytes()/segmentShare))
}

// LiveIn returns entries of a segment that the machine still needs, some of them at a time. They are for Relocate.
func (es *Entries) LiveIn(segment uint64) []Move {
	x := es.g.log.shares[segment]
	if x == nil || x.live == 0 || es.Segment(segment).Pinned {
		return nil
	}
	chosen, size, limit := make(map[uint64]bool), int64(0), es.moveBytes()
	es.eachBody(x.first, x.last, func(index uint64, _ uint32, bytes int64) {
		if size < limit && es.g.log.places.get(index).segment() == segment {
			chosen[index] = true
			size += bytes
		}
	})
	return es.live(x.first, x.last, func(index uint64) bool { return chosen[index] })
}

// live returns the chosen entries from first to last that have live pieces, each with all of them, in the order of the log.
func (es *Entries) live(first, last uint64, chosen func(index uint64) bool) []Move {
	pieces := make(map[uint64][]uint32)
	es.eachBody(first, last, func(index uint64, at uint32, _ int64) {
		if chosen(index) {
			pieces[index] = append(pieces[index], at)
		}
	})
	moves := make([]Move, 0, len(pieces))
	for index, at := range pieces {
		slices.Sort(at)
		moves = append(moves, Move{Index: index, pieces: slices.Compact(at), from: es.g.log.places.get(index)}) // queues that share a body name it more than once
	}
	slices.SortFunc(moves, func(a, b Move) int { return cmp.Compare(a.Index, b.Index) })
	return moves
}

func always[T any](T) bool { return true }

// A ReadError is the error of an entry that Relocate could not read.
type ReadError struct {
	Index uint64
	Err   error
}

func (e *ReadError) Error() string { return fmt.Sprintf("entry %d: %v", e.Index, e.Err) }
func (e *ReadError) Unwrap() error { return e.Err }

// Relocate copies the live pieces of entries to the end of the log and calls done when that is durable, by the journal's
// goroutine, or when it failed. It is not called by the group's owner, which passes the moves to ApplyMoves afterwards.
func (es *Entries) Relocate(moves []Move, done func(error)) {
	records := make([]journal.Record, len(moves))
	for i := range moves {
		m := &moves[i]
		es.g.CountStep()
		r, err := es.g.store.journal.Read(m.from.position(), nil)
		if err == nil {
			r.Data, err = packPieces(Body{data: r.Data, place: m.from}, m.pieces, es.g.options.Bodies.Length)
		}
		if err != nil {
			done(&ReadError{m.Index, err})
			return
		}
		records[i] = journal.Record{Type: journal.Relocation, Group: es.g.id, Index: m.Index, Data: r.Data}
		m.size = int64(len(r.Data)) + journal.RecordOverhead
	}
	es.g.store.journal.Append(records, func(at []journal.Position, err error) {
		for i := range at {
			moves[i].to = newPlace(at[i], true)
		}
		done(err)
	})
}

// ApplyMoves records the new places of entries.
func (es *Entries) ApplyMoves(moves []Move) {
	live := make(map[uint64]int64, len(moves))
	for i := range moves {
		live[moves[i].Index] = 0
	}
	es.eachBody(moves[0].Index, moves[len(moves)-1].Index, func(index uint64, _ uint32, bytes int64) {
		if _, moved := live[index]; moved {
			live[index] += bytes
		}
	})
	for _, m := range moves {
		if es.g.log.places.get(m.Index) == m.from {
			es.AddLive(m.Index, -live[m.Index])
			es.g.log.locate(m.Index, m.to)
			es.AddLive(m.Index, live[m.Index])
			x := es.g.log.shares[m.to.segment()]
			x.movedLive, x.movedSize = x.movedLive+live[m.Index], x.movedSize+m.size
		}
	}
}
