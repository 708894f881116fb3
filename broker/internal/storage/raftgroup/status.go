package raftgroup

import (
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Status is the state of a replica as other nodes need it to plan membership changes and leaderships.
type Status struct {
	Term    uint64
	Leads   bool
	Applied uint64

	Members      Members
	MembersIndex uint64 // since which entry the members hold, at the latest
	// Stable means that no change of the members is under way, and that a start would find these.
	Stable bool

	Lags    []Lag // of a leader's peers
	Stalled bool  // a write has waited for the disk for a second
	Failed  bool  // the replica has ended
}

// Lag is how far a peer is behind its leader.
type Lag struct {
	Member uint64
	Bytes  int64 // Unreachable while the peer takes no entries
}

// Unreachable is the lag of a peer that does not respond, or needs a snapshot.
const Unreachable = math.MaxInt64

// stallTicks is how long a write may take before the disk counts as hung.
const stallTicks = 10

// Status returns the state of the replica as of the last Advance.
func (g *Group) Status() Status {
	m := &g.members
	writing := g.writes.committed < m.index && m.index <= g.writes.hard.commit // the commit index of the newest change
	s := Status{
		Term: g.Term(), Leads: g.election.leading, Applied: g.log.applied, Members: m.current, MembersIndex: m.index,
		Stable:  !m.changing && len(m.current.Outgoing) == 0 && !g.writes.mustWriteHardState() && !writing,
		Stalled: g.writes.waited >= stallTicks, Failed: g.failed != nil,
	}
	if !s.Leads || m.alone {
		return s
	}
	g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		case id == g.options.Replica:
		case p.State == tracker.StateReplicate:
			s.Lags = append(s.Lags, Lag{id, g.log.bytesAfter(p.Match)})
		default:
			s.Lags = append(s.Lags, Lag{id, Unreachable})
		}
	})
	return s
}

// followTicks is for how long a peer may lack a committed entry, and still keep up.
const followTicks = 20

// recentCommits has the commit indexes of the last ticks.
type recentCommits struct {
	indexes [followTicks]uint64
	oldest  int // the position of the earliest one
}

func (c *recentCommits) tick(commit uint64) {
	c.indexes[c.oldest] = commit
	c.oldest = (c.oldest + 1) % followTicks
}

// Followers returns the peers of a leader that keep up, however large the entries are. Such a peer has what was committed two seconds
// ago, apart from one entry that it may still be writing.
func (g *Group) Followers() (members []uint64) {
	if !g.election.leading || g.members.alone {
		return nil
	}
	due := g.commits.indexes[g.commits.oldest]
	g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != g.options.Replica && p.State == tracker.StateReplicate && due != 0 && p.Match+1 >= due {
			members = append(members, id)
		}
	})
	return members
}
