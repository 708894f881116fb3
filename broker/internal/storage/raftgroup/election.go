package raftgroup

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

// TickInterval is the time between two calls of Tick.
const TickInterval = 100 * time.Millisecond

// Followers consider a leader lost after electionTicks to twice as many.
const (
	electionTicks  = 10
	heartbeatTicks = 1
)

// election is the role of a replica. The election timer is here and not in raft, which draws its timeouts from a
// source that cannot be seeded and cannot shorten them when a leader's process is known to have ended.
type election struct {
	role    raft.StateType // as of the last Ready
	leader  uint64         // likewise; zero for none
	leading bool           // see GroupOptions.Leading
	timeout int            // ticks without a leader before a campaign
	left    int            // of them
	random  *rand.Rand
	hint    commitHint // zero for none
	lost    uint64     // the last leader whose process has ended
	hurry   int        // ticks for which campaigns follow each other quickly, since that happened
}

// commitHint is an entry that a peer has applied.
type commitHint struct {
	from uint64
	EntryID
}

func (e *election) restart() {
	e.timeout = electionTicks + e.random.IntN(electionTicks)
	e.left = e.timeout
}

func (e *election) heardLeader() { e.left = e.timeout }

func (g *Group) tickElection() {
	e := &g.election
	if e.role == raft.StateLeader {
		g.raw.Tick()
		if !e.leading && g.writes.waited >= stallTicks {
			g.resign()
		}
		return
	}
	g.raw.TickQuiesced() // the only way to let raft's lease of a leader end without its own campaigns
	if e.hurry > 0 {
		e.hurry--
		g.forget(e.lost) // its last messages may have come late
	}
	if e.left--; e.left <= 0 && !g.hold.on {
		g.campaign()
	}
}

// resign hands the leadership to the voter with the longest log. It is for a replica that its peers have elected while its disk hangs:
// it cannot apply its first entry, so it never reports that it leads, and no plan would move the leadership.
func (g *Group) resign() {
	var best, longest uint64
	g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != g.options.Replica && g.members.current.votes(id) && p.Match > longest {
			best, longest = id, p.Match
		}
	})
	g.TransferLeader(best)
}

func (g *Group) campaign() {
	e := &g.election
	if e.restart(); e.hurry > 0 { // the others may not know of the loss yet, or campaign in the same tick
		e.left = 2 + e.random.IntN(3)
	}
	if g.members.current.votes(g.options.Replica) {
		g.raw.Campaign() //nolint:errcheck // raft has no error for it
	} else {
		g.raw.ForgetLeader() //nolint:errcheck // likewise
	}
}

// followHint lets a replica without a leader commit the entries that a peer has applied. Members change when an entry is applied,
// so replicas that differ in a commit index may wait for each other: the one with the longest log takes itself for a learner or
// for removed, and refuses its vote to the one that campaigns. Raft takes a commit index only from a leader: it gets a heartbeat, and forgets the sender.
func (g *Group) followHint() bool {
	e, l := &g.election, &g.log
	if e.hint.from == 0 || g.Pending() { // until then raft's log is not the one on disk
		return false
	}
	h := e.hint
	e.hint = commitHint{}
	if e.leader != 0 || e.role == raft.StateCandidate || h.Index <= l.hard.GetCommit() || h.Index > l.last || l.term(h.Index) != h.Term {
		return false
	}
	g.step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &h.from, To: &g.options.Replica, Term: new(g.Term()), Commit: &h.Index})
	g.raw.ForgetLeader() //nolint:errcheck // raft has no error for it
	e.left = min(e.left, 2)
	return true
}

// changeRole handles raft's SoftState, before the entries of the same Ready are applied.
func (g *Group) changeRole(s *raft.SoftState) {
	e := &g.election
	was := e.role
	e.role, e.leader = s.RaftState, s.Lead
	switch {
	case e.role == was:
	case e.role == raft.StateLeader:
		g.retention.floor = max(g.retention.keep, g.log.first)
		if bugs.LeadEarly {
			g.beginLeading(g.log.hard.GetTerm())
		}
	case was == raft.StateLeader:
		e.restart()
		g.members.changing = false
		g.endOutgoing(func(*outgoing) bool { return true })
		g.endLeading()
	}
}

// beginLeading makes a leader act as one once it has applied an entry of its own term: only then its state has all that
// earlier leaders committed, and the ids that they gave.
func (g *Group) beginLeading(appliedTerm uint64) {
	e := &g.election
	if e.leading || e.role != raft.StateLeader || appliedTerm != g.log.hard.GetTerm() || g.failed != nil {
		return
	}
	if !g.members.current.votes(g.options.Replica) { // it has just applied its own removal
		return
	}
	e.leading = true
	if g.options.Leading != nil {
		g.options.Leading(true)
	}
}

func (g *Group) endLeading() {
	if !g.election.leading {
		return
	}
	g.election.leading = false
	g.dropHeld(ErrNotLeading)
	if g.options.Leading != nil {
		g.options.Leading(false)
	}
}

// IsLeader reports whether this replica leads, as GroupOptions.Leading was told.
func (g *Group) IsLeader() bool { return g.election.leading }

// Term returns the replica's term as of the last Advance.
func (g *Group) Term() uint64 { return g.log.hard.GetTerm() }

// Leader returns the leader that the replica has last heard of; zero for none.
func (g *Group) Leader() uint64 { return g.election.leader }

// TransferLeader hands the leadership to another voter. Proposals are held until that has succeeded, or has failed
// after an election timeout.
func (g *Group) TransferLeader(to uint64) {
	if g.failed == nil && g.election.role == raft.StateLeader && slices.Contains(g.members.current.Voters, to) {
		defer g.endIfUnreadable()
		g.raw.TransferLeader(to)
	}
}

// ForgetLeader tells a follower that the process of a member has ended. If that led the group, the other voters do not wait
// for an election timeout: they campaign one tick apart, in the order of their numbers.
func (g *Group) ForgetLeader(member uint64) {
	if e := &g.election; e.leader == member {
		e.lost, e.hurry = member, electionTicks
		g.forget(member)
	}
}

func (g *Group) forget(member uint64) {
	if g.failed != nil || g.election.leader != member || g.election.role != raft.StateFollower {
		return
	}
	g.raw.ForgetLeader() //nolint:errcheck // raft has no error for it
	g.election.left = 1
	for _, voter := range g.members.current.Voters {
		if voter != member && voter < g.options.Replica {
			g.election.left++
		}
	}
}
