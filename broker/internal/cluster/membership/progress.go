package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A State is the stage of a node in a membership change.
type State string

// The states.
const (
	Waiting State = "waiting" // wanted, but without a member number
	Copying State = "copying" // wanted, and not yet a voter of every group
	Voter   State = "voter"   // wanted, and a voter of every group
	Leaving State = "leaving" // a member that is not wanted any more
)

// Progress is the standing of a wanted node or a member.
type Progress struct {
	VoterSlot
	State    State
	Responds bool
	Full     bool // its disk
	SlowDisk bool
	Stuck    bool
	Leads    []int // groups
	// CaughtUp counts the groups whose log the member has, or nearly so. LagBytes is what it lacks of the logs that it receives.
	CaughtUp int
	LagBytes int64
}

// Progress returns that of the wanted nodes, followed by that of the members that leave.
func (v *View) Progress() []Progress {
	var all []Progress
	for _, slot := range v.Roster.Wanted {
		all = append(all, v.progress(slot))
	}
	for _, m := range v.Roster.Members {
		if !v.Roster.hasSlot(m.Number) {
			p := v.progress(VoterSlot{Name: m.Name, Address: m.Address, Member: m.Number})
			p.State = Leaving
			all = append(all, p)
		}
	}
	return all
}

// ProgressByName returns the progress of one member for each name. During a replacement two members have the same name: the wanted one
// stands for it as soon as it has a number.
func (v *View) ProgressByName() (all []Progress) {
	for _, p := range v.Progress() {
		if p.State != Waiting && !slices.ContainsFunc(all, func(q Progress) bool { return q.Name == p.Name }) {
			all = append(all, p)
		}
	}
	return all
}

// ProgressOf returns that of a member; the zero value if the roster lacks it.
func (v *View) ProgressOf(member uint64) Progress {
	for _, p := range v.Progress() {
		if p.Member == member {
			return p
		}
	}
	return Progress{}
}

// A Census counts members and groups.
type Census struct {
	Members, Responding, Full, SlowDisks int
	Leaderless                           int // groups
}

// Census returns the counts of the members in the roster.
func (v *View) Census() Census {
	c := Census{Members: len(v.Roster.Members)}
	for _, m := range v.Roster.Members {
		if r := v.report(m.Number); r != nil {
			if c.Responding++; r.Full {
				c.Full++
			}
			if r.SlowDisk {
				c.SlowDisks++
			}
		}
	}
	for g := range v.Groups {
		if _, leader := v.Leader(g); leader == nil {
			c.Leaderless++
		}
	}
	return c
}

func (v *View) progress(slot VoterSlot) Progress {
	if slot.Member == 0 {
		return Progress{VoterSlot: slot, State: Waiting}
	}
	p := Progress{VoterSlot: slot, State: Voter}
	if r := v.report(slot.Member); r != nil {
		p.Responds, p.Full, p.SlowDisk, p.Stuck = true, r.Full, r.SlowDisk, r.Stuck
	}
	for g := range v.Groups {
		if !slices.Contains(v.newestMembers(g).Voters, slot.Member) {
			p.State = Copying
		}
		if v.caughtUp(slot.Member, g) {
			p.CaughtUp++
		}
		id, leader := v.Leader(g)
		if leader == nil {
			continue
		}
		if id == slot.Member {
			p.Leads = append(p.Leads, g)
		}
		for _, l := range leader.Lags {
			if l.Member == slot.Member && l.Bytes != raftgroup.Unreachable {
				p.LagBytes += l.Bytes
			}
		}
	}
	return p
}

// newestMembers returns the members of a group as the most advanced replica has them. It needs no leader.
func (v *View) newestMembers(group int) (m raftgroup.Members) {
	var applied uint64
	for _, r := range v.Reports {
		if own := v.replica(r.Member, group); own != nil && own.Applied >= applied {
			m, applied = own.Members, own.Applied
		}
	}
	return m
}

// CheckWish returns an error if the cluster could not reach the wanted nodes with the members that respond now.
func (v *View) CheckWish(slots []VoterSlot) error {
	wanted, err := v.Roster.Want(slots)
	if err != nil {
		return err
	}
	var absent []string
	for _, slot := range wanted.Wanted {
		if slot.Member != 0 && !v.responds(slot.Name) {
			absent = append(absent, slot.Name)
		}
		for _, m := range v.Roster.Members {
			if m.Address == slot.Address && m.Name != slot.Name && v.report(m.Number) != nil {
				return fmt.Errorf("%s is the address of member %q: keep that name, or give %q another address", m.Address, m.Name, slot.Name)
			}
		}
	}
	if len(absent) > len(slots)/2 {
		return errors.New("the new members would have no quorum, for lack of a response from " + strings.Join(absent, ", ") + ": keep members that respond")
	}
	return nil
}

// responds reports whether a member of a name does.
func (v *View) responds(name string) bool {
	return slices.ContainsFunc(v.Roster.Members, func(m Member) bool { return m.Name == name && v.report(m.Number) != nil })
}

// Needs reports whether a group has other voters than a member, and no quorum without it. Members that are stuck, and
// replicas that are stalled, do not count.
func (v *View) Needs(member uint64) bool {
	counts := func(group int) func(uint64) bool {
		return func(m uint64) bool {
			r := v.replica(m, group)
			return m != member && r != nil && !r.Stalled && !v.report(m).Stuck
		}
	}
	for g := range v.Groups {
		m := v.newestMembers(g)
		for _, voters := range [...][]uint64{m.Voters, m.Outgoing} {
			if len(voters) > 1 && slices.Contains(voters, member) && !majority(voters, counts(g)) {
				return true
			}
		}
	}
	return false
}

// MajorityResponds reports whether most voters of every group respond. Members that still copy the data do not count.
func (v *View) MajorityResponds() bool { return v.hasMajorities(func(*Report) bool { return true }) }

// CanHandOver reports whether a member leads a group that another voter could take over.
func (v *View) CanHandOver(member uint64) bool {
	for g := range v.Groups {
		takes := func(m uint64) bool { r := v.report(m); return m != member && r != nil && !r.Unfit }
		if id, leader := v.Leader(g); id == member && slices.ContainsFunc(leader.Members.Voters, takes) {
			return true
		}
	}
	return false
}
