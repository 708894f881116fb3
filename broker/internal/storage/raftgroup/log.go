package raftgroup

import (
	"fmt"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// log is a group's log as raft reads it: the entries on this node's disk. [raft.Storage]
//
//	relocated or released │ whole, for peers │ whole, for recovery │ not applied
//	                    first          checkpoint              applied       last
type log struct {
	group     uint32
	journal   *journal.Journal
	memory    *storeMemory
	places    places
	shares    shares
	truncated truncatedRanges
	terms     []termRun // of the entries from first-1 on, oldest first

	first      uint64     // the oldest entry that raft may ask for
	checkpoint Checkpoint // the newest durable one
	applied    uint64
	last       uint64 // zero entries: first-1

	hard      *raftpb.HardState
	conf      *raftpb.ConfState // as of applied
	savedConf *raftpb.ConfState // as of the checkpoint
	confIndex uint64            // since which it holds, at the latest

	recent      []*raftpb.Entry // the newest entries without a gap, up to last: those that are not applied, and more for peers
	recentBytes int
	idleTicks   int // since the last append

	// See cold.go.
	coldReads int   // in this tick
	readBytes int64 // for peers, since the last Advance
	postponed bool  // Entries has not read the first entry that it was asked for

	wanted     uint64 // the index that a checkpoint must reach before a snapshot can be sent
	damaged    uint64 // the newest applied entry that could not be read
	unreadable error  // why an entry that is not applied could not be read

	steps atomic.Uint64 // see Group.Steps
}

// termRun is a run of entries with one term, from an index on.
type termRun struct{ from, term uint64 }

func (l *log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return l.hard, l.conf, nil
}

func (l *log) FirstIndex() (uint64, error) { return l.first, nil }
func (l *log) LastIndex() (uint64, error)  { return l.last, nil }

// Term returns the term of an entry, also of the one before the first.
func (l *log) Term(i uint64) (uint64, error) {
	if i+1 < l.first {
		return 0, raft.ErrCompacted
	}
	if i > l.last {
		return 0, raft.ErrUnavailable
	}
	return l.term(i), nil
}

// term is Term for an index from first-1 to last.
func (l *log) term(i uint64) uint64 {
	k := len(l.terms) - 1
	for l.terms[k].from > i {
		k--
	}
	return l.terms[k].term
}

// Snapshot describes the newest checkpoint; its data travel beside raft. It must have the entries that cannot be read.
func (l *log) Snapshot() (*raftpb.Snapshot, error) {
	postponed := l.postponed
	l.postponed = false
	if l.damaged > l.checkpoint.Index || postponed || l.isThrottled() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(l.checkpoint.Index), Term: new(l.checkpoint.Term), ConfState: l.savedConf}}, nil
}

// Entries returns entries. An applied one that cannot be read counts as compacted, so that peers get a snapshot in its place.
// So does an entry that must wait (cold.go). Snapshot is then unavailable, so raft sends nothing, and asks again later.
func (l *log) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	if lo < l.first || lo <= l.damaged {
		return nil, raft.ErrCompacted
	}
	if hi > l.last+1 {
		return nil, raft.ErrUnavailable
	}
	var all []*raftpb.Entry
	size := uint64(0)
	for i := lo; i < hi && (size < maxBytes || len(all) == 0); i++ {
		e, err := l.fetch(i)
		if e == nil && err == nil {
			if len(all) == 0 {
				l.postponed = true
				return nil, raft.ErrCompacted
			}
			break
		}
		if err != nil && i <= l.applied {
			l.markDamaged(i)
			return nil, raft.ErrCompacted
		} else if err != nil {
			l.unreadable = fmt.Errorf("entry %d: %w", i, asDamage(err))
			return nil, l.unreadable
		}
		if size += uint64(sizeOf(e)); size > maxBytes && len(all) > 0 {
			break
		}
		all = append(all, e)
	}
	return all, nil
}

// markDamaged asks for a checkpoint that has an applied entry which cannot be read.
func (l *log) markDamaged(index uint64) {
	l.damaged, l.wanted = max(l.damaged, index), max(l.wanted, index)
}

// sizeOf returns about how many bytes an entry has, with its term, index and type.
func sizeOf(e *raftpb.Entry) int { return len(e.Data) + 24 }

// memoryOf returns about how much memory an entry keeps alive: also its struct, its numbers, and the rest of the message that brought it.
func memoryOf(e *raftpb.Entry) int { return len(e.Data) + 192 }

// isRecent reports whether an entry up to last is in memory.
func (l *log) isRecent(i uint64) bool { return i+uint64(len(l.recent)) > l.last }

// entry returns an entry from first to last.
func (l *log) entry(i uint64) (*raftpb.Entry, error) {
	if l.isRecent(i) {
		return l.recent[i+uint64(len(l.recent))-l.last-1], nil
	}
	p := l.places.get(i)
	l.steps.Add(1)
	l.prefetch(i)
	r, err := l.journal.Read(p.position(), nil)
	if err != nil {
		return nil, err
	}
	if r.Group != l.group || r.Index != i {
		return nil, fmt.Errorf("entry %d of group %d is not at %v: %w", i, l.group, p.position(), ErrDamaged)
	}
	return decodeEntry(r)
}

// append adds entries that are durable now; from the first of them on they replace existing ones.
func (l *log) append(entries []*raftpb.Entry, at []journal.Position) {
	l.cut(entries[0].GetIndex())
	for i, e := range entries {
		l.place(e.GetIndex(), e.GetTerm(), newPlace(at[i], false))
		l.recentBytes += memoryOf(e)
	}
	l.recent, l.idleTicks = append(l.recent, entries...), 0
}

// cut removes the entries from an index on: another leader never had them.
func (l *log) cut(from uint64) {
	if from > l.last {
		return
	}
	l.truncated = append(l.truncated, l.tail(from))
	for i := l.last; i >= from; i-- {
		if n := len(l.recent); n > 0 {
			l.recentBytes -= memoryOf(l.recent[n-1])
			l.recent = l.recent[: n-1 : n-1]
		}
		if x := l.shares[l.places.get(i).segment()]; x != nil {
			x.newest = min(x.newest, from-1)
		}
		l.places.set(i, gone)
	}
	for l.terms[len(l.terms)-1].from >= from {
		l.terms = l.terms[:len(l.terms)-1]
	}
	l.last = from - 1
}

// tail returns the places of the entries from an index to the last one.
func (l *log) tail(from uint64) truncatedRange {
	return truncatedRange{l.places.get(from), l.places.get(l.last)}
}

// place records the place of the entry after the last one.
func (l *log) place(index, term uint64, p place) {
	l.locate(index, p)
	l.last = index
	if l.terms[len(l.terms)-1].term != term {
		l.terms = append(l.terms, termRun{from: index, term: term})
	}
}

// locate records the place of an entry.
func (l *log) locate(index uint64, p place) {
	l.places.set(index, p)
	l.shares.add(index, p)
}

// trimRecent drops applied entries from memory.
func (l *log) trimRecent(forPeers bool) {
	limit := l.recentLimit()
	for len(l.recent) > 0 && l.recent[0].GetIndex() <= l.applied && (!forPeers || l.recentBytes > limit) {
		l.recentBytes -= memoryOf(l.recent[0])
		l.recent[0] = nil
		l.recent = l.recent[1:]
	}
	if len(l.recent) == 0 {
		l.recent = nil
	}
}

// compact drops the entries before an index; a durable checkpoint has them.
func (l *log) compact(first uint64) {
	l.first = max(l.first, first)
	for len(l.terms) > 1 && l.terms[1].from < l.first {
		l.terms = l.terms[1:]
	}
}

// reset makes the log one without entries that begins at a checkpoint. Earlier entries keep their places.
func (l *log) reset(c savedCheckpoint) {
	l.checkpoint, l.savedConf, l.first, l.applied, l.last = c.Checkpoint, c.conf, c.Index+1, c.Index, c.Index
	l.terms = []termRun{{from: c.Index, term: c.Term}}
	l.recent, l.recentBytes = nil, 0
}

// bytesAfter returns about how many bytes the entries after an index have. For entries that have left memory it counts
// the segments that they lie in.
func (l *log) bytesAfter(index uint64) (n int64) {
	if index >= l.last {
		return 0
	}
	if behind := l.last - index; behind <= uint64(len(l.recent)) {
		for _, e := range l.recent[uint64(len(l.recent))-behind:] {
			n += int64(sizeOf(e))
		}
		return n
	}
	for _, x := range l.shares {
		if x.last > index {
			n += l.journal.SegmentBytes()
		}
	}
	return max(n, maxRecent)
}

// record returns the journal's record of an entry.
func record(group uint32, e *raftpb.Entry) journal.Record {
	r := journal.Record{Type: journal.Entry, Group: group, Term: e.GetTerm(), Index: e.GetIndex(), Data: e.Data}
	if e.GetType() != raftpb.EntryNormal {
		r.Type = journal.Membership
	}
	return r
}

// isEntry reports whether records of a type are whole entries.
func isEntry(t journal.Type) bool { return t == journal.Entry || t == journal.Membership }

// decodeEntry is the reverse of record; the entry aliases the record's data.
func decodeEntry(r journal.Record) (*raftpb.Entry, error) {
	if !isEntry(r.Type) {
		return nil, fmt.Errorf("record of type %d is not an entry: %w", r.Type, ErrDamaged)
	}
	e := &raftpb.Entry{Term: &r.Term, Index: &r.Index, Data: r.Data}
	if r.Type == journal.Membership {
		e.Type = raftpb.EntryConfChangeV2.Enum()
	}
	return e, nil
}
