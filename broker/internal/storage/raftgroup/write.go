package raftgroup

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// writes are a group's appends to the journal.
type writes struct {
	g          *Group
	flight     []*Write           // under way, oldest first
	hard       hardState          // the newest that was handed to the journal
	committed  uint64             // the commit index that a start would find
	durability journal.Durability // the strongest that the proposals since the last append need
	waited     int                // ticks since the oldest write under way became the oldest
}

// Write is an append that the journal has finished.
type Write struct {
	records []journal.Record
	entries []*raftpb.Entry             // of the last records
	commit  uint64                      // of its hard state; zero if it has none
	onDone  func(at []journal.Position) // of a write without entries; may be nil
	after   []*raftpb.Message           // to deliver after the write
	counted int64                       // bytes; see countWrite
	at      []journal.Position
	err     error
}

// append hands a MsgStorageAppend to the journal. One without data to write waits only for the writes before it.
func (ws *writes) append(m *raftpb.Message) {
	if m.Term != nil {
		if m.GetVote() != ws.g.log.hard.GetVote() {
			ws.g.election.heardLeader() // the candidate has a whole timeout to win
		}
		ws.g.log.hard = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	if m.Snapshot != nil {
		if err := ws.g.receiver.storeSnapshot(m.Snapshot); err != nil {
			ws.g.fail(err)
			return
		}
	}
	ws.writeInPieces(m.Entries)
	if !ws.g.Pending() {
		ws.g.deliver(m.Responses)
		return
	}
	last := ws.flight[len(ws.flight)-1]
	last.after = append(last.after, m.Responses...)
}

// writeInPieces hands entries to the journal, in pieces that fit into a segment, and the hard state if it has changed.
func (ws *writes) writeInPieces(entries []*raftpb.Entry) {
	for len(entries) > 0 || ws.mustWriteHardState() {
		n := ws.fit(len(entries), func(i int) []byte { return entries[i].Data })
		ws.writeEntries(entries[:n])
		entries = entries[n:]
	}
	ws.durability = journal.None
}

// fit returns how many of n records go into one append.
func (ws *writes) fit(n int, data func(int) []byte) int {
	size, maxBytes := 0, ws.g.store.journal.MaxAppend()/2
	for i := range n {
		if size += len(data(i)) + journal.RecordOverhead; size > maxBytes && i > 0 {
			return i
		}
	}
	return n
}

// writeEntries writes entries behind the hard state. A commit index is not worth a write of its own: it comes with the next one.
// A group without peers does not need it at all.
func (ws *writes) writeEntries(entries []*raftpb.Entry) {
	w, d := &Write{entries: entries, records: make([]journal.Record, 0, len(entries)+1)}, ws.durability
	commit := ws.g.log.hard.GetCommit()
	if len(entries) > 0 && !bugs.CommitAhead {
		// A torn write may keep the hard state alone. Its commit index must not cover entries that these were to overwrite.
		commit = min(commit, entries[0].GetIndex()-1)
	}
	if ws.mustWriteHardState() || ws.g.HasPeers() && commit > ws.hard.commit {
		ws.addHardState(w, commit)
		d = journal.Always
	}
	for _, e := range entries {
		if ws.g.HasPeers() || len(e.Data) == 0 { // a peer must never have an entry that a crash takes from the leader
			d = journal.Always
		}
		w.records = append(w.records, record(ws.g.id, e))
	}
	ws.write(w, d)
}

// mustWriteHardState reports whether a term, a vote or the commit index of a membership change is not written yet.
func (ws *writes) mustWriteHardState() bool {
	h, was := ws.g.log.hard, &ws.hard
	return h.GetTerm() != was.term || h.GetVote() != was.vote ||
		ws.g.members.index > max(was.commit, ws.g.log.checkpoint.Index) && !bugs.ForgetMembers
}

func (ws *writes) addHardState(w *Write, commit uint64) {
	h := hardState{term: ws.g.log.hard.GetTerm(), vote: ws.g.log.hard.GetVote(), commit: max(commit, ws.hard.commit)}
	ws.hard, w.commit = h, h.commit
	w.records = append(w.records, h.record(ws.g.id))
}

func (ws *writes) write(w *Write, d journal.Durability) {
	ws.flight = append(ws.flight, w)
	ws.g.gauge.startTiming(w.entries)
	ws.g.countWrite(w)
	if bugs.ApplyEarly && len(w.entries) > 0 {
		d = journal.None
	}
	ws.g.store.journal.AppendAs(d, w.records, func(at []journal.Position, err error) {
		w.at, w.err = slices.Clone(at), err
		ws.g.options.Notify(w)
	})
}

// HandleWritten handles the journal's report of an append, in the order of appends; Advance must follow.
func (g *Group) HandleWritten(w *Write) {
	ws := &g.writes
	ws.flight[0] = nil
	ws.flight, ws.waited = ws.flight[1:], 0
	g.store.memory.arrived.For(w.counted).Add(-w.counted)
	if w.err != nil {
		g.fail(w.err)
	}
	if g.failed != nil {
		return
	}
	defer g.endIfUnreadable()
	ws.committed = max(ws.committed, w.commit)
	switch at := w.at[len(w.at)-len(w.entries):]; {
	case w.onDone != nil:
		w.onDone(w.at)
	case len(w.entries) > 0:
		g.log.append(w.entries, at)
		if bugs.ConfirmAlone && !g.solo.on {
			g.applyUncommitted(w.entries)
		}
	}
	g.deliver(w.after)
}

// Pending reports whether appends are under way.
func (g *Group) Pending() bool { return len(g.writes.flight) > 0 }

// hardState is a HardState record: it has the term as its own, the commit index as its index, and the vote as its data.
type hardState struct{ term, vote, commit uint64 }

func (h hardState) record(group uint32) journal.Record {
	return journal.Record{Type: journal.HardState, Group: group, Term: h.term, Index: h.commit, Data: binary.AppendUvarint(nil, h.vote)}
}

func decodeHardState(r journal.Record) (hardState, error) {
	in := codec.NewReader(r.Data, ErrDamaged)
	vote := in.Uvarint()
	if in.Err() != nil || in.More() {
		return hardState{}, fmt.Errorf("hard state: %w", ErrDamaged)
	}
	return hardState{term: r.Term, vote: vote, commit: r.Index}, nil
}
