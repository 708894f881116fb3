package raftgroup

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A Message goes from one replica of a group to another. It has one of the pointers. Messages may be lost,
// repeated and reordered. Neither end changes one after it was sent.
type Message struct {
	Group    uint32
	From, To uint64

	Raft   *raftpb.Message
	Chunk  *Chunk
	Cursor *Cursor
	Repair *Repair
	Digest *Digest

	Keep    uint64  // with a heartbeat: the oldest entry that the leader keeps for its peers
	Applied EntryID // with a pre-vote and its response: the newest entry that the sender has applied

	// Cold means that the sender has read the data from its journal; see Store.ColdMemory. It is not on the wire.
	Cold     bool
	admitted int64 // bytes; see Store.Admit
}

// An EntryID identifies an entry on all replicas.
type EntryID struct{ Index, Term uint64 }

func (g *Group) send(to uint64, m Message) {
	if g.options.Send == nil { // a node whose peers are not configured may still have them in its log
		return
	}
	m.Group, m.From, m.To = g.id, g.options.Replica, to
	m.Cold = g.log.hasRead(&m)
	if g.resends.admit(&m) {
		g.options.Send(m)
	}
}

func (g *Group) broadcast(m Message) {
	for _, peer := range g.members.current.all() {
		if peer != g.options.Replica {
			g.send(peer, m)
		}
	}
}

func (g *Group) sendRaft(m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgSnap:
		g.sender.begin(m)
	case raftpb.MsgHeartbeat:
		g.send(m.GetTo(), Message{Raft: m, Keep: g.retention.keep})
	case raftpb.MsgPreVote, raftpb.MsgPreVoteResp:
		g.send(m.GetTo(), Message{Raft: m, Applied: EntryID{g.log.applied, g.log.term(g.log.applied)}})
	default:
		g.send(m.GetTo(), Message{Raft: m})
	}
}

// deliver delivers raft's responses to a write or to the application of entries.
func (g *Group) deliver(messages []*raftpb.Message) {
	for _, m := range messages {
		if m.GetTo() == g.options.Replica {
			g.step(m)
		} else {
			g.sendRaft(m)
		}
	}
}

// Step handles a message of another replica; Advance must follow.
func (g *Group) Step(m Message) {
	if m.admitted > 0 {
		g.memory.arrived = append(g.memory.arrived, m.admitted)
	}
	if g.failed != nil || m.To != g.options.Replica {
		return
	}
	defer g.endIfUnreadable()
	switch {
	case g.hold.waits() && (m.Raft == nil || m.Raft.GetType() == raftpb.MsgSnap): // snapshots, repairs and digests need the machine
	case m.Raft != nil:
		g.handleRaft(m)
	case m.Chunk != nil:
		g.receiver.handleChunk(m.From, m.Chunk)
	case m.Cursor != nil:
		g.sender.handleCursor(m.From, *m.Cursor)
	case m.Repair != nil:
		g.repairs.handle(m.From, m.Repair)
	case m.Digest != nil:
		g.Digests.handle(m.From, m.Digest)
	}
}

func (g *Group) handleRaft(m Message) {
	r := m.Raft
	if r.GetFrom() != m.From || !isWellFormed(r) || g.solo.on {
		return
	}
	if isFromLeader(r) && r.GetTerm() >= g.log.hard.GetTerm() {
		g.election.heardLeader()
		g.retention.keep = max(g.retention.keep, m.Keep)
	}
	if m.Applied.Index > g.log.applied && m.Applied.Index <= g.log.last {
		g.election.hint = commitHint{m.From, m.Applied}
	}
	switch {
	case r.GetType() == raftpb.MsgSnap:
		g.receiver.handleSnapshot(r)
	case r.GetType() == raftpb.MsgApp && !g.takes(r.Entries): // the leader sends them again
	case r.GetType() == raftpb.MsgHeartbeat && g.lacksAcknowledged(r):
		g.fail(fmt.Errorf("entry %d was acknowledged to the leader and is not in the log: %w", r.GetCommit(), ErrDamaged))
	case r.GetType() == raftpb.MsgReadIndex && !g.election.leading: // see askLeader
	default:
		if r.GetType() == raftpb.MsgReadIndex { // its sender waits for the commit index next
			g.AnnounceCommit()
		}
		g.notices.received(r)
		g.step(r)
	}
}

// lacksAcknowledged reports whether a heartbeat shows that the disk has lost entries: its commit index is never above those
// that the follower has acknowledged as durable.
func (g *Group) lacksAcknowledged(m *raftpb.Message) bool {
	return m.GetCommit() > g.log.last && m.GetTerm() >= g.raw.BasicStatus().GetTerm() && !bugs.AcceptOldDisks
}

// isWellFormed reports whether a correct peer could have sent a message. Raft trusts its peers: it panics for others, or
// stores their entries at the wrong index.
func isWellFormed(m *raftpb.Message) bool {
	switch t := m.GetType(); {
	case raft.IsLocalMsg(t) || t == raftpb.MsgProp || t == raftpb.MsgTransferLeader:
		return false
	case t == raftpb.MsgReadIndex:
		return m.GetTerm() == 0 && len(m.Entries) == 1
	case t == raftpb.MsgHeartbeatResp && len(m.Context) != 0 && len(m.Context) != 8: // raft's count of reads
		return false
	case t == raftpb.MsgApp && !entriesFollow(m):
		return false
	}
	return m.GetTerm() != 0 // raft takes a message without a term for its own
}

// entriesFollow reports whether the entries of a MsgApp continue the log without a gap, and their terms never decrease.
func entriesFollow(m *raftpb.Message) bool {
	index, term := m.GetIndex(), m.GetLogTerm()
	for _, e := range m.Entries {
		if e.GetIndex() != index+1 || e.GetTerm() < term {
			return false
		}
		index, term = e.GetIndex(), e.GetTerm()
	}
	return term <= m.GetTerm()
}

func isFromLeader(m *raftpb.Message) bool {
	t := m.GetType()
	return t == raftpb.MsgApp || t == raftpb.MsgHeartbeat || t == raftpb.MsgSnap
}

// takes reports whether a follower stores entries now.
func (g *Group) takes(entries []*raftpb.Entry) bool {
	bytes := 0
	for _, e := range entries {
		if e.GetType() == raftpb.EntryConfChange { // version 1, which no leader proposes and the journal cannot tell apart
			return false
		}
		bytes += len(e.Data) + journal.RecordOverhead
	}
	return bytes == 0 || g.store.hasRoom(bytes)
}

func (g *Group) step(m *raftpb.Message) {
	if g.failed != nil {
		return
	}
	if err := g.raw.Step(m); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
		g.store.logger.Debug("message was not accepted", "group", g.id, "from", m.GetFrom(), "error", err)
	}
}
