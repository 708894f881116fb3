package raftgroup

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// genesis is the index and the term of the empty state that the first voters of a group begin with. Later replicas begin
// before it, so that raft sends them a snapshot.
const genesis = 1

// restoreLog builds the log from the journal's records.
func (g *Group) restoreLog() error {
	saved, err := g.Checkpoints.find()
	if err != nil {
		return err
	}
	l := &g.log
	l.reset(saved)
	l.truncated = saved.truncated
	g.members.set(saved.conf, saved.Index)
	if r, ok := g.store.journal.State(journal.HardState, g.id); ok {
		if g.writes.hard, err = decodeHardState(r); err != nil {
			return err
		}
	}
	if err := l.findEntries(g.store.found[g.id]); err != nil {
		return err
	}
	h := g.writes.hard
	g.writes.committed = max(h.commit, saved.Index)
	l.hard = &raftpb.HardState{Term: &h.term, Vote: &h.vote, Commit: new(max(min(h.commit, l.last), l.provenChange(g.store.found[g.id])))}
	return nil
}

// find returns the group's Checkpoint record. A first voter writes the empty one.
func (cs *Checkpoints) find() (savedCheckpoint, error) {
	if r, ok := cs.g.store.journal.State(journal.Checkpoint, cs.g.id); ok {
		return decodeCheckpoint(r)
	}
	saved := savedCheckpoint{conf: &raftpb.ConfState{Voters: cs.g.options.Voters}}
	if len(cs.g.options.Voters) == 0 {
		return saved, nil
	}
	saved.Index, saved.Term = genesis, genesis
	return saved, cs.g.store.journal.AppendNow(saved.record(cs.g.id))
}

func (cs *Checkpoints) restoreMachine() error {
	return cs.read(cs.g.log.checkpoint, func(r *CheckpointReader) error { return cs.g.machine.Restore(cs.g, r) })
}

// findEntries adds the journal's records to the log. Entries that the checkpoint covers may have live data; among
// the others there must be no gap, and a later one replaces the entries that followed its predecessor.
func (l *log) findEntries(all []found) error {
	var stray truncatedRange         // entries behind a gap: the rest of an overwritten tail, if an entry follows that fits
	terms := make(map[uint64]uint64) // of whole entries that the checkpoint covers, if peers may need them
	for _, f := range all {
		p := newPlace(f.at, !isEntry(f.kind))
		switch {
		case p.moved():
			l.findPieces(f, p)
			continue
		case l.truncated.contain(p):
			continue
		case f.index > l.last+1:
			if stray.last = p; stray.first == gone {
				stray.first = p
			}
			continue
		case stray.first != gone:
			l.truncated, stray = append(l.truncated, stray), truncatedRange{}
		}
		l.cut(max(f.index, l.first))
		if f.index > l.checkpoint.Index {
			l.place(f.index, f.term, p)
			continue
		}
		if l.shares.add(f.index, p); !l.places.get(f.index).moved() {
			l.places.set(f.index, p)
		}
		if len(l.conf.GetVoters())+len(l.conf.GetLearners()) > 1 {
			terms[f.index] = f.term
		}
	}
	if stray.first != gone {
		return fmt.Errorf("entry %d is missing: %w", l.last+1, ErrDamaged)
	}
	if err := l.checkTerms(); err != nil {
		return err
	}
	l.findOlder(terms)
	return nil
}

// provenChange returns the index of the last membership change that another one follows in the log; zero for none. It is committed
// whatever the hard state says, since a leader proposes a change only when it has applied the one before. And it must be applied before the
// replica campaigns: members that are two changes old may have a majority that shares no voter with the present one.
func (l *log) provenChange(all []found) uint64 {
	var proven, last uint64
	for _, f := range all {
		if f.kind == journal.Membership && f.index > l.checkpoint.Index && l.places.get(f.index).position() == f.at {
			proven, last = last, f.index
		}
	}
	return proven
}

// findPieces adds a record with pieces of an entry. It counts if the checkpoint has the entry. Received pieces lack the bodies
// that were settled before their snapshot, so they also need a checkpoint that is as new as that.
func (l *log) findPieces(f found, p place) {
	needs := f.index
	if f.kind == journal.Received {
		needs = f.term
	}
	if needs <= l.checkpoint.Index || bugs.CountPiecesEarly {
		l.locate(f.index, p)
	}
}

// checkTerms verifies that the terms of the log never decrease.
func (l *log) checkTerms() error {
	for i := 1; i < len(l.terms); i++ {
		if run := l.terms[i]; run.term < l.terms[i-1].term {
			return fmt.Errorf("entry %d has term %d behind one of term %d: %w", run.from, run.term, l.terms[i-1].term, ErrDamaged)
		}
	}
	return nil
}

// findOlder extends the log to the whole entries before the checkpoint, for peers. The oldest one only gives the term before the first.
func (l *log) findOlder(terms map[uint64]uint64) {
	for before := l.first - 1; before > genesis && terms[before] != 0 && !l.places.get(before).moved(); before-- {
		term := terms[before-1]
		if before-1 == genesis {
			term = genesis
		}
		switch term {
		case 0:
			return
		case l.terms[0].term:
			l.terms[0].from--
		default:
			l.terms = append([]termRun{{from: before - 1, term: term}}, l.terms...)
		}
		l.first = before
	}
}

// replayTo returns up to which entry Replay may apply: the last one known to be committed.
func (g *Group) replayTo() uint64 {
	if g.members.soleVoter() {
		return g.log.last
	}
	return g.log.hard.GetCommit()
}

// Recover applies the committed entries after the checkpoint, entry by entry: for a group with few entries.
func (g *Group) Recover() error {
	for g.log.applied < g.replayTo() {
		e, err := g.log.entry(g.log.applied + 1)
		if err == nil {
			err = g.applyEntry(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replay applies an entry of the journal, if it is the next one.
func (g *Group) replay(r journal.Record, at journal.Position) error {
	if r.Index != g.log.applied+1 || r.Index > g.replayTo() || g.log.places.get(r.Index) != newPlace(at, false) {
		return nil
	}
	e, err := decodeEntry(r)
	if err != nil {
		return err
	}
	return g.applyEntry(e)
}

// Reread reads the checkpoint, unless it is empty, and the applied entries after it once more. A deposed leader builds from them the
// state that follows from the log alone. An error ends the replica.
func (g *Group) Reread(restore func(*CheckpointReader) error, apply func(Entry)) error {
	err := g.Checkpoints.read(g.log.checkpoint, restore)
	for i := g.log.checkpoint.Index + 1; err == nil && i <= g.log.applied; i++ {
		var e *raftpb.Entry
		if e, err = g.log.entry(i); err == nil && e.GetType() == raftpb.EntryNormal && len(e.Data) > 0 {
			apply(Entry{Index: i, Term: e.GetTerm(), Data: e.Data})
		}
	}
	if err != nil {
		err = fmt.Errorf("group %d: read the log again: %w", g.id, asDamage(err))
		g.fail(err)
	}
	return err
}
