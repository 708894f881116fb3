package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Raft tells followers of each new commit index at once, by an append without entries, which they answer. That doubles the messages of
// a busy group, whose next append has the index anyway. So does the next heartbeat.

// maxNotices is how many such appends a group with LazyCommit sends in a tick.
const maxNotices = 4

// notices decides which appends without entries are sent.
type notices struct {
	sent int // in this tick
	// probes is set until the next Ready when a peer has answered a heartbeat or rejected an append. An append without entries may
	// then ask how far its log is, and must be sent.
	probes  bool
	skipped []*raftpb.Message // the last append to each peer, if it was not sent
}

func (n *notices) received(m *raftpb.Message) {
	n.probes = n.probes || m.GetType() != raftpb.MsgAppResp || m.GetReject()
}

// skips reports whether a message of raft need not be sent.
func (n *notices) skips(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	n.skipped = slices.DeleteFunc(n.skipped, func(old *raftpb.Message) bool { return old.GetTo() == m.GetTo() })
	if len(m.Entries) > 0 || n.probes {
		return false
	}
	if n.sent++; n.sent <= maxNotices {
		return false
	}
	n.skipped = append(n.skipped, m)
	return true
}

// AnnounceCommit tells the followers of a group with LazyCommit the commit index now, unless they were told.
func (g *Group) AnnounceCommit() {
	for _, m := range g.notices.skipped {
		if g.election.leading && m.GetTerm() == g.Term() {
			g.sendRaft(m)
		}
	}
	g.notices.skipped = nil
}
