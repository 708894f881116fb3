package raftgroup

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

// retention is how much log a group keeps for peers, beyond what its own recovery needs. Followers keep as much as
// their leader, so that they can lead.
type retention struct {
	g     *Group
	keep  uint64 // the oldest entry that a peer needs, as far as the leader knows
	floor uint64 // of a leader: no peer needed an older entry when it was elected

	ticks    int
	relieved []uint64 // see tickRelief
}

// compact drops the entries that the checkpoint has and no peer needs.
func (r *retention) compact() {
	first := r.g.log.checkpoint.Index + 1
	switch {
	case !r.g.HasPeers():
		r.g.log.compact(first)
		return
	case bugs.NoCompaction:
		return
	case r.g.election.role == raft.StateLeader:
		r.keep = r.neededByPeers()
	}
	if keep := max(r.keep, r.g.log.first, r.g.log.damaged+1); keep < first && r.affords(keep) {
		first = keep
	}
	r.g.log.compact(first)
}

// neededByPeers returns the oldest entry that a leader can and should send to a peer. A peer that needs older ones gets a snapshot.
func (r *retention) neededByPeers() uint64 {
	oldest := r.g.log.applied + 1
	consider := func(index uint64) {
		if index >= r.g.log.first && index < oldest && r.affords(index) {
			oldest = index
		}
	}
	r.g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			consider(p.PendingSnapshot + 1)
		} else if !r.relieves(id) {
			consider(max(p.Match+1, r.floor))
		}
	})
	return oldest
}

// affords reports whether the journal can keep its segments from that of an entry on for a peer's sake.
func (r *retention) affords(index uint64) bool {
	j := r.g.store.journal
	held := int64(j.End().Segment-r.g.log.places.get(index).segment()) * j.SegmentBytes()
	return held <= 0 || held <= r.g.store.maxLag && j.CheckSpace() == nil
}
