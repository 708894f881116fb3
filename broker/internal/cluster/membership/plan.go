package membership

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// NextRoster returns the roster that the leader of group 0 should propose, if there is one.
func (v *View) NextRoster() (Roster, bool) {
	for _, next := range [...]func() (Roster, bool){v.fillVoterSlot, v.removeMember, v.raiseLevel} {
		if r, ok := next(); ok {
			return r, true
		}
	}
	return Roster{}, false
}

// fillVoterSlot gives a voter slot whose member does not respond to an earlier member of its name that does, or to a joining node. That sets
// its old data aside when it gets its number, so the other members must have a quorum.
func (v *View) fillVoterSlot() (Roster, bool) {
	for i, slot := range v.Roster.Wanted {
		if v.report(slot.Member) != nil {
			continue
		}
		for _, m := range v.Roster.Members {
			if m.Name == slot.Name && v.report(m.Number) != nil {
				r := v.Roster.next()
				r.Wanted[i].Member = m.Number
				return r, true
			}
		}
		if a, ok := v.joiningNode(slot); ok && v.QuorumWithout(slot.Member) {
			r := v.Roster.next()
			r.Members = append(r.Members, Member{Number: r.Next, Name: slot.Name, Address: slot.Address, Process: a.Process})
			r.Wanted[i].Member = r.Next
			r.Next++
			return r, true
		}
	}
	return Roster{}, false
}

// joiningNode returns the process that asks for a voter slot and has no number yet. A number is given to one process, so a copy of an empty
// directory cannot take the same number again.
func (v *View) joiningNode(slot VoterSlot) (JoiningNode, bool) {
	for _, a := range v.JoiningNodes {
		numbered := slices.ContainsFunc(v.Roster.Members, func(m Member) bool { return m.Process == a.Process })
		if a.Address == slot.Address && !numbered && a.Supports >= v.Roster.LeastSupport() {
			return a, true
		}
	}
	return JoiningNode{}, false
}

func (v *View) removeMember() (Roster, bool) {
	for i, m := range v.Roster.Members {
		if !v.Roster.hasSlot(m.Number) && v.isOut(m.Number) {
			r := v.Roster.next()
			r.Members = slices.Delete(r.Members, i, i+1)
			return r, true
		}
	}
	return Roster{}, false
}

// isOut reports whether no group can ask a member for a vote any more.
func (v *View) isOut(member uint64) bool {
	for g := range v.Groups {
		if m, ok := v.agreed(g); !ok || m.Has(member) {
			return false
		}
	}
	return true
}

// raiseLevel raises the feature level when every member has said that it supports the wanted one. The rise to feature.Oldest waits
// for no member: those that lack it are refused anyway, so the majority that commits the roster has it.
func (v *View) raiseLevel() (Roster, bool) {
	if v.Roster.Revision > 0 && v.Roster.Level < feature.Oldest {
		r := v.Roster.WantLevel(feature.Oldest)
		r.Level = feature.Oldest
		return r, true
	}
	lacks := func(m Member) bool {
		r := v.report(m.Number)
		return r == nil || r.Supports < v.Roster.WantedLevel
	}
	if v.Roster.Level >= v.Roster.WantedLevel || slices.ContainsFunc(v.Roster.Members, lacks) {
		return Roster{}, false
	}
	r := v.Roster.next()
	r.Level = r.WantedLevel
	return r, true
}

// A Step is work for the leader of a group. The zero Step is none.
type Step struct {
	Members    raftgroup.Members // the next ones, if they have voters
	TransferTo uint64            // the next leader, if not zero
}

// NextStep returns the step that brings a group closer to the wanted voters. There is none while another node has a newer roster.
func (v *View) NextStep(group int) Step {
	voters := v.Roster.Voters()
	id, leader := v.Leader(group)
	outdated := slices.ContainsFunc(v.Reports, func(r *Report) bool { return r.Revision > v.Roster.Revision })
	if len(voters) == 0 || leader == nil || !leader.Stable || outdated {
		return Step{}
	}
	now := leader.Members
	if learners := v.learners(group, now, voters); !slices.Equal(learners, now.Learners) {
		return Step{Members: raftgroup.Members{Voters: now.Voters, Learners: learners}}
	}
	if slices.Equal(now.Voters, voters) || !v.readyToVote(group, voters) || !v.hasTurn(group, now, voters) {
		return Step{}
	}
	if !slices.Contains(voters, id) { // the change should not end in an election
		if to := v.successor(group, v.leaderships()); to != 0 {
			return Step{TransferTo: to}
		}
	}
	return Step{Members: raftgroup.Members{Voters: voters}}
}

// maxCopying is how many groups bring new learners up to date at once.
const maxCopying = 2

// learners returns the learners that a group should have now.
func (v *View) learners(group int, now raftgroup.Members, voters []uint64) []uint64 {
	copying := 0
	for g := range group {
		_, l := v.Leader(g)
		if l == nil || slices.ContainsFunc(voters, func(m uint64) bool { return !slices.Contains(l.Members.Voters, m) && !v.caughtUp(m, g) }) {
			copying++
		}
	}
	return slices.DeleteFunc(slices.Clone(voters), func(m uint64) bool {
		return slices.Contains(now.Voters, m) || !now.Has(m) && (copying >= maxCopying || v.report(m) == nil)
	})
}

// readyToVote reports whether the new voters are steady learners in all groups, and a majority of all wanted ones could commit in this one.
func (v *View) readyToVote(group int, voters []uint64) bool {
	for g := range v.Groups {
		_, l := v.Leader(g)
		if l == nil {
			return false
		}
		for _, m := range voters {
			if !slices.Contains(l.Members.Voters, m) && !(slices.Contains(l.Steady, m) && v.caughtUp(m, g)) {
				return false
			}
		}
	}
	return majority(voters, func(m uint64) bool { return v.caughtUp(m, group) })
}

// hasTurn reports whether a group may change its voters. Group 0 is the first to grow and the last to shrink: a node needs the
// catalogue as long as it has a replica of a shard. Every group has a leader.
func (v *View) hasTurn(group int, now raftgroup.Members, voters []uint64) bool {
	shrinks := func(m raftgroup.Members) bool {
		return slices.ContainsFunc(m.Voters, func(voter uint64) bool { return !slices.Contains(voters, voter) })
	}
	done := func(g int) bool {
		_, l := v.Leader(g)
		return l.Stable && slices.Equal(l.Members.Voters, voters)
	}
	if group != 0 {
		_, first := v.Leader(0)
		return done(0) || shrinks(first.Members)
	}
	for g := 1; g < v.Groups && shrinks(now); g++ {
		if !done(g) {
			return false
		}
	}
	return true
}
