package raftgroup

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

// retention is how much log a group keeps for peers, beyond what its own recovery needs. Followers keep as much as
// their leader, so that they can lead.
type retention struct {
	keep  uint64 // the oldest entry that a peer needs, as far as the leader knows
	floor uint64 // of a leader: no peer needed an older entry when it was elected

	ticks    int
	relieved []uint64 // see tickRelief
}

// compact drops the entries that the checkpoint has and no peer needs.
func (g *Group) compact() {
	first := g.log.checkpoint.Index + 1
	switch {
	case !g.HasPeers():
		g.log.compact(first)
		return
	case bugs.NoCompaction:
		return
	case g.election.role == raft.StateLeader:
		g.retention.keep = g.neededByPeers()
	}
	if keep := max(g.retention.keep, g.log.first, g.log.damaged+1); keep < first && g.affords(keep) {
		first = keep
	}
	g.log.compact(first)
}

// neededByPeers returns the oldest entry that a leader can and should send to a peer. A peer that needs older ones gets a snapshot.
func (g *Group) neededByPeers() uint64 {
	oldest := g.log.applied + 1
	consider := func(index uint64) {
		if index >= g.log.first && index < oldest && g.affords(index) {
			oldest = index
		}
	}
	g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			consider(p.PendingSnapshot + 1)
		} else if !g.relieves(id) {
			consider(max(p.Match+1, g.retention.floor))
		}
	})
	return oldest
}

// affords reports whether the journal can keep its segments from that of an entry on for a peer's sake.
func (g *Group) affords(index uint64) bool {
	j := g.store.journal
	held := int64(j.End().Segment-g.log.places.get(index).segment()) * j.SegmentBytes()
	return held <= 0 || held <= g.store.maxLag && j.CheckSpace() == nil
}
