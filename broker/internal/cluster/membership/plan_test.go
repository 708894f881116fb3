package membership_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

var learning = raftgroup.Members{Voters: []uint64{1}, Learners: []uint64{2, 3}}

func TestNextStep(t *testing.T) {
	type steps [groups]membership.Step
	one, three := voters(1), voters(1, 2, 3)
	learn, grow, shrink := membership.Step{Members: learning}, membership.Step{Members: three}, membership.Step{Members: one}
	for _, c := range []struct {
		name   string
		now    raftgroup.Members
		wanted []uint64
		change func(*view)
		want   steps
	}{
		{"nothing to do", three, three.Voters, nil, steps{}},
		{"learners come to two groups at a time", one, three.Voters, nil, steps{learn, learn}},
		{"the next group follows one that has caught up", one, three.Voters, func(v *view) { v.set(0, 1, learning) }, steps{1: learn, 2: learn}},
		{"silent nodes are not added", one, three.Voters, func(v *view) { v.silence(2, 3) }, steps{}},
		{"every voter slot needs a member", one, three.Voters, func(v *view) { v.Roster.Wanted[2].Member = 0 }, steps{}},
		{"unwanted learners are removed", learning, one.Voters, nil, steps{shrink, shrink, shrink, shrink}},
		{"group 0 grows first, by all voters at once", learning, three.Voters, nil, steps{grow}},
		{"the other groups follow", learning, three.Voters, func(v *view) { v.set(0, 1, three) }, steps{1: grow, grow, grow}},
		{"a later leader continues", learning, three.Voters, func(v *view) { v.set(0, 3, three) }, steps{1: grow, grow, grow}},
		{"a learner lags in one group", learning, three.Voters, func(v *view) { v.lag(3, 2) }, steps{}},
		{"a learner has only just caught up", learning, three.Voters, func(v *view) { v.leader(3).Steady = []uint64{2} }, steps{}},
		{"a change is under way", learning, three.Voters, func(v *view) { v.leader(0).Stable = false }, steps{}},
		{"a group has no leader", learning, three.Voters, func(v *view) { v.leader(2).Leads = false }, steps{}},
		{"another node has a newer roster", learning, three.Voters, func(v *view) { v.of(2).Revision++ }, steps{}},
		{"group 0 does not shrink first", three, one.Voters, nil, steps{1: shrink, shrink, shrink}},
		{"group 0 shrinks last", one, one.Voters, func(v *view) { v.set(0, 1, three) }, steps{shrink}},
		{"a leader hands over before it is removed", one, one.Voters, func(v *view) { v.set(2, 3, three) }, steps{2: {TransferTo: 1}}},
		{"the remaining voter lags", one, one.Voters, func(v *view) { v.set(2, 3, three); v.lag(2, 1) }, steps{}},
	} {
		v := newView(3, c.now, c.wanted...)
		if c.change != nil {
			c.change(v)
		}
		for g, want := range c.want {
			if got := v.NextStep(g); !got.Members.Equal(want.Members) || got.TransferTo != want.TransferTo {
				t.Errorf("%s: group %d: %+v, want %+v", c.name, g, got, want)
			}
		}
	}
}

func TestMemberIsRemovedWhenNoVoterCanAskIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*view)
		want   bool
	}{
		{"all voters have the change on disk", func(*view) {}, true},
		{"the member is silent", func(v *view) { v.silence(4) }, true},
		{"a group still has it", func(v *view) { v.set(3, 1, voters(1, 2, 3, 4)) }, false},
		{"a voter is still writing", func(v *view) { v.of(2).Replicas[3].Stable = false }, false},
		{"a voter has not applied the change", func(v *view) { v.of(2).Replicas[3].Applied-- }, false},
		{"a voter is silent", func(v *view) { v.silence(2) }, false},
	} {
		v := newView(4, voters(1, 2, 3), 1, 2, 3)
		c.change(v)
		if r, ok := v.NextRoster(); ok != c.want || r.Removed(4) != c.want {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
}

func TestJoiningNodeGetsANewNumber(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*view)
		want   bool
	}{
		{"the slot's member is silent", func(v *view) { v.silence(3) }, true},
		{"the slot's member responds", func(*view) {}, false},
		{"the others have no quorum", func(v *view) { v.silence(2, 3) }, false},
		{"its version is too old", func(v *view) { v.silence(3); v.JoiningNodes[0].Supports = feature.Base }, false},
		{"it has another address", func(v *view) { v.silence(3); v.JoiningNodes[0].Address = "other" }, false},
		{"it has a number", func(v *view) { v.silence(3); v.Roster.Members[2].Process = 77 }, false},
	} {
		v := newView(3, voters(1, 2, 3), 1, 2, 3)
		v.JoiningNodes = []membership.JoiningNode{{Address: "a3", Process: 77, Supports: feature.Oldest}}
		c.change(v)
		r, ok := v.NextRoster()
		if m, _ := r.Member(4); ok != c.want || ok && (m.Process != 77 || r.Wanted[2].Member != 4 || r.Next != 5) {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
}

func TestLevelRisesToTheOldestWithoutALostMember(t *testing.T) {
	v := newView(3, voters(1, 2, 3), 1, 2, 3)
	v.Reports = v.Reports[:2]
	v.Roster.Level, v.Roster.WantedLevel = feature.Claims, feature.Supported
	r, _ := v.NextRoster()
	if r.Level != feature.Oldest || r.WantedLevel != feature.Supported {
		t.Errorf("level %d, and %d is wanted", r.Level, r.WantedLevel)
	}
}

func TestLevelRisesWhenAllMembersSupportIt(t *testing.T) {
	const next = feature.Oldest + 1
	v := newView(3, voters(1, 2, 3), 1, 2, 3)
	v.Roster = v.Roster.WantLevel(next)
	for _, report := range v.Reports {
		if _, ok := v.NextRoster(); ok {
			t.Fatalf("it rises without member %d", report.Member)
		}
		report.Supports = next
	}
	if r, _ := v.NextRoster(); r.Level != next {
		t.Errorf("level %d", r.Level)
	}
}
