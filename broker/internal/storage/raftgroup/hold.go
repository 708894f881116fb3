package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// A hold keeps committed entries from a machine that cannot take them for a while. Raft limits their size.
type hold struct {
	on      bool
	applies []*raftpb.Message // oldest first
}

// HoldEntries keeps the group from using its machine until ReleaseEntries. Meanwhile it stores entries, answers heartbeats and votes,
// but it drops all other messages and does not campaign. It is for a follower.
func (g *Group) HoldEntries() { g.hold.on = true }

// ReleaseEntries ends HoldEntries; Advance must follow.
func (g *Group) ReleaseEntries() { g.hold.on = false }

// waits reports whether a MsgStorageApply must wait.
func (h *hold) waits() bool { return h.on || len(h.applies) > 0 }

// resumeApplies applies the oldest entries that were held, and reports whether there were any.
func (g *Group) resumeApplies() bool {
	h := &g.hold
	if h.on || len(h.applies) == 0 {
		return false
	}
	m := h.applies[0]
	h.applies[0] = nil
	h.applies = h.applies[1:]
	g.apply(m)
	return true
}
