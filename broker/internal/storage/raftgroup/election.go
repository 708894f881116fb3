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
	g       *Group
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

func (e *election) tick() {
	if e.g.solo.on {
		return
	}
	if e.role == raft.StateLeader {
		e.g.raw.Tick()
		if !e.leading && e.g.writes.waited >= stallTicks {
			e.resign()
		}
		return
	}
	e.g.raw.TickQuiesced() // the only way to let raft's lease of a leader end without its own campaigns
	if e.hurry > 0 {
		e.hurry--
		e.forget(e.lost) // its last messages may have come late
	}
	if e.left--; e.left <= 0 && !e.g.hold.on {
		e.campaign()
	}
}

// resign hands the leadership to the voter with the longest log. It is for a replica that its peers have elected while its disk hangs:
// it cannot apply its first entry, so it never reports that it leads, and no plan would move the leadership.
func (e *election) resign() {
	var best, longest uint64
	e.g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != e.g.options.Replica && e.g.members.current.votes(id) && p.Match > longest {
			best, longest = id, p.Match
		}
	})
	e.g.TransferLeader(best)
}

func (e *election) campaign() {
	if e.restart(); e.hurry > 0 { // the others may not know of the loss yet, or campaign in the same tick
		e.left = 2 + e.random.IntN(3)
	}
	if e.g.members.current.votes(e.g.options.Replica) {
		e.g.raw.Campaign() //nolint:errcheck // raft has no error for it
	} else {
		e.g.raw.ForgetLeader() //nolint:errcheck // likewise
	}
}

// followHint lets a replica without a leader commit the entries that a peer has applied. Members change when an entry is applied,
// so replicas that differ in a commit index may wait for each other: the one with the longest log takes itself for a learner or
// for removed, and refuses its vote to the one that campaigns. Raft takes a commit index only from a leader: it gets a heartbeat, and forgets the sender.
func (e *election) followHint() bool {
	l := &e.g.log
	if e.hint.from == 0 || e.g.Pending() { // until then raft's log is not the one on disk
		return false
	}
	h := e.hint
	e.hint = commitHint{}
	if e.leader != 0 || e.role == raft.StateCandidate || h.Index <= l.hard.GetCommit() || h.Index > l.last || l.term(h.Index) != h.Term {
		return false
	}
	e.g.step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &h.from, To: &e.g.options.Replica, Term: new(e.g.Term()), Commit: &h.Index})
	e.g.raw.ForgetLeader() //nolint:errcheck // raft has no error for it
	e.left = min(e.left, 2)
	return true
}

// changeRole handles raft's SoftState, before the entries of the same Ready are applied.
func (e *election) changeRole(s *raft.SoftState) {
	was := e.role
	e.role, e.leader = s.RaftState, s.Lead
	switch {
	case e.role == was:
	case e.role == raft.StateLeader:
		e.g.retention.floor = max(e.g.retention.keep, e.g.log.first)
		if bugs.LeadEarly {
			e.beginLeading(e.g.log.hard.GetTerm())
		}
	case was == raft.StateLeader:
		e.restart()
		e.g.members.changing = false
		e.g.sender.end(always)
		e.endLeading()
	}
}

// beginLeading makes a leader act as one once it has applied an entry of its own term: only then its state has all that
// earlier leaders committed, and the ids that they gave.
func (e *election) beginLeading(appliedTerm uint64) {
	if e.leading || e.role != raft.StateLeader || appliedTerm != e.g.log.hard.GetTerm() || e.g.failed != nil {
		return
	}
	if !e.g.members.current.votes(e.g.options.Replica) { // it has just applied its own removal
		return
	}
	e.leading = true
	if e.g.options.Leading != nil {
		e.g.options.Leading(true)
	}
}

func (e *election) endLeading() {
	if !e.leading {
		return
	}
	e.leading = false
	e.g.proposals.dropHeld(ErrNotLeading)
	if e.g.options.Leading != nil {
		e.g.options.Leading(false)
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
	if g.failed == nil && g.election.role == raft.StateLeader && !g.solo.on && slices.Contains(g.members.current.Voters, to) {
		defer g.endIfUnreadable()
		g.resends.allowAppend(to)
		g.raw.TransferLeader(to)
	}
}

// ForgetLeader tells a follower that the process of a member has ended. If that led the group, the other voters do not wait
// for an election timeout: they campaign one tick apart, in the order of their numbers.
func (g *Group) ForgetLeader(member uint64) {
	if e := &g.election; e.leader == member {
		e.lost, e.hurry = member, electionTicks
		g.election.forget(member)
	}
}

func (e *election) forget(member uint64) {
	if e.g.failed != nil || e.leader != member || e.role != raft.StateFollower {
		return
	}
	e.g.raw.ForgetLeader() //nolint:errcheck // raft has no error for it
	e.left = 1
	for _, voter := range e.g.members.current.Voters {
		if voter != member && voter < e.g.options.Replica {
			e.left++
		}
	}
}
