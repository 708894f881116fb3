package membership

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Report is the state of a member, as its heartbeats have it. It is never changed.
type Report struct {
	Member   uint64
	Revision uint64        // of its roster
	Supports feature.Level // its program
	Replicas []Replica     // by group
	Full     bool          // its disk
	// Unfit members should lead nothing: they drain, or have a full, slow or hung disk, an ended replica, a wrong clock or no lease,
	// or are stuck.
	Unfit      bool
	Stuck      bool // one of its components makes no progress
	Unleased   bool // it has had no lease for a while
	OnlySkewed bool // it is unfit for no other reason than its clock

	// These are zero for a member of an older version.
	Writing  bool          // its disk has finished a write in the last second
	Busy     bool          // it is Writing, and much waits to be written
	Latency  time.Duration // of its last writes
	SlowDisk bool          // its disk is much slower than the disks of a quorum, so it serves no clients
}

// A Replica is the state of a member in one group.
type Replica struct {
	raftgroup.Status
	Steady []uint64 // of a leader: the peers that have kept up for a while, or within MaxLag
}

// MaxLag is how many bytes a replica may be behind its leader to count as caught up.
const MaxLag = 1 << 20

// A JoiningNode is a process without a member number that has responded at the address of a voter slot.
type JoiningNode struct {
	Address  string
	Process  uint64
	Supports feature.Level
}

// A View is one node's knowledge of its cluster.
type View struct {
	Roster       Roster
	Groups       int
	Reports      []*Report // of the members that respond, the node itself included, by number
	JoiningNodes []JoiningNode
}

func (v *View) report(member uint64) *Report {
	for _, r := range v.Reports {
		if r.Member == member {
			return r
		}
	}
	return nil
}

// replica returns a member's replica of a group; nil if the member does not respond or the replica has ended.
func (v *View) replica(member uint64, group int) *Replica {
	if r := v.report(member); r != nil && group < len(r.Replicas) && !r.Replicas[group].Failed {
		return &r.Replicas[group]
	}
	return nil
}

// Stalls reports whether a member responds, and one of its replicas waits for the disk or a processor.
func (v *View) Stalls(member uint64) bool {
	r := v.report(member)
	return r != nil && slices.ContainsFunc(r.Replicas, func(r Replica) bool { return r.Stalled })
}

// HasSlowDisk reports whether a member responds, and reports a slow disk.
func (v *View) HasSlowDisk(member uint64) bool {
	r := v.report(member)
	return r != nil && r.SlowDisk
}

// Leader returns the member that leads a group in the newest term, and its replica; nil if none does.
func (v *View) Leader(group int) (member uint64, leader *Replica) {
	for _, r := range v.Reports {
		if own := v.replica(r.Member, group); own != nil && own.Leads && (leader == nil || own.Term > leader.Term) {
			member, leader = r.Member, own
		}
	}
	return member, leader
}

// caughtUp reports whether a member responds, and has the log of a group or nearly all of it. With large entries, it keeps up.
func (v *View) caughtUp(member uint64, group int) bool {
	id, leader := v.Leader(group)
	if leader == nil || v.replica(member, group) == nil {
		return false
	}
	near := func(l raftgroup.Lag) bool { return l.Member == member && l.Bytes <= MaxLag }
	return member == id || slices.Contains(leader.Steady, member) || slices.ContainsFunc(leader.Lags, near)
}

// AllCaughtUp reports whether every member responds, and has nearly all of every group's log.
func (v *View) AllCaughtUp() bool {
	for g := range v.Groups {
		if slices.ContainsFunc(v.Roster.Members, func(m Member) bool { return !v.caughtUp(m.Number, g) }) {
			return false
		}
	}
	return true
}

func majority(voters []uint64, counts func(member uint64) bool) bool {
	n := 0
	for _, m := range voters {
		if counts(m) {
			n++
		}
	}
	return len(voters) == 0 || n > len(voters)/2
}

// quorumOf reports whether every group has a leader, and a majority of replicas that respond and count.
func (v *View) quorumOf(counts func(member uint64, r *Replica) bool) bool {
	for g := range v.Groups {
		_, leader := v.Leader(g)
		works := func(m uint64) bool { r := v.replica(m, g); return r != nil && counts(m, r) }
		if leader == nil || !majority(leader.Members.Voters, works) || !majority(leader.Members.Outgoing, works) {
			return false
		}
	}
	return true
}

// QuorumWithout reports whether every group has a leader and a majority among the members that respond, not counting one of them.
func (v *View) QuorumWithout(member uint64) bool {
	return v.quorumOf(func(m uint64, _ *Replica) bool { return m != member })
}

// ServesWithout reports whether every group has a majority without one member, of members with a lease and with room on their disks.
func (v *View) ServesWithout(member uint64) bool {
	return v.hasMajorities(func(r *Report) bool { return r.standsInFor(member) })
}

// IsFastWithout is ServesWithout for the members whose disks have a latency at most.
func (v *View) IsFastWithout(member uint64, latency time.Duration) bool {
	return v.hasMajorities(func(r *Report) bool { return r.standsInFor(member) && r.Latency > 0 && r.Latency <= latency })
}

func (r *Report) standsInFor(member uint64) bool { return r.Member != member && !r.Unleased && !r.Full }

// WaitsForWrites reports whether a group is held up only by disks that make progress: some of its replicas wait for such a disk, and
// a majority waits for nothing else. A shard proposes nothing while its disk is far behind, so a busy disk counts without a stalled replica.
func (v *View) WaitsForWrites(group int) bool {
	waits := false
	works := func(m uint64) bool {
		r := v.replica(m, group)
		if r == nil || v.report(m).Stuck || r.Stalled && !v.report(m).Writing {
			return false
		}
		waits = waits || (r.Stalled || v.report(m).Busy) && !v.report(m).SlowDisk
		return true
	}
	members := v.newestMembers(group)
	return majority(members.Voters, works) && majority(members.Outgoing, works) && waits
}

// HasQuorum reports whether every group can commit: it has a leader, and a majority of replicas that respond and are not stalled.
// A replica whose disk is only busy counts.
func (v *View) HasQuorum() bool {
	return v.quorumOf(func(m uint64, r *Replica) bool { return !r.Stalled || v.report(m).Writing })
}

// Shortage reports whether full disks leave a group without a majority that has room.
func (v *View) Shortage() bool {
	full := func(r *Report) bool { return r.Full }
	return slices.ContainsFunc(v.Reports, full) && !v.hasMajorities(func(r *Report) bool { return !r.Full })
}

// hasMajorities reports whether a majority of the voters of every group responds with a report that counts.
func (v *View) hasMajorities(counts func(*Report) bool) bool {
	responds := func(m uint64) bool { r := v.report(m); return r != nil && counts(r) }
	for g := range v.Groups {
		if m := v.newestMembers(g); !majority(m.Voters, responds) || !majority(m.Outgoing, responds) {
			return false
		}
	}
	return true
}

// agreed returns the members of a group if all its voters have them on disk. A majority is not enough: after the loss of
// a node, a voter that has older members may find no majority of those.
func (v *View) agreed(group int) (m raftgroup.Members, ok bool) {
	_, leader := v.Leader(group)
	if leader == nil {
		return m, false
	}
	return leader.Members, !slices.ContainsFunc(leader.Members.Voters, func(voter uint64) bool {
		r := v.replica(voter, group)
		return r == nil || !r.Stable || r.Applied < leader.MembersIndex || !r.Members.Equal(leader.Members)
	})
}

// Settled reports whether the wanted members are the only ones, respond, and know that they are the voters of every group.
// From then on the cluster survives the loss of any minority.
func (v *View) Settled() bool {
	voters := v.Roster.Voters()
	for g := range v.Groups {
		if m, ok := v.agreed(g); !ok || !m.Equal(raftgroup.Members{Voters: voters}) {
			return false
		}
	}
	return len(voters) == len(v.Roster.Members)
}

// Adding reports whether some group has learners.
func (v *View) Adding() bool {
	for g := range v.Groups {
		if _, leader := v.Leader(g); leader != nil && len(leader.Members.Learners) > 0 {
			return true
		}
	}
	return false
}
