package membership_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func TestProgress(t *testing.T) {
	v := newView(4, raftgroup.Members{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}, 1, 2, 4)
	v.Roster.Wanted = append(v.Roster.Wanted, slot(5))
	v.lag(1, 4)
	v.silence(2)
	var got []string
	for _, p := range v.Progress() {
		got = append(got, fmt.Sprint(p.Member, " ", p.State, " ", p.Responds, p.Leads, p.CaughtUp, p.LagBytes))
	}
	want := "1 voter true [0 1 2 3] 4 0; 2 voter false [] 0 0; 4 copying true [] 3 1048577; 0 waiting false [] 0 0; 3 leaving true [] 4 0"
	if got := strings.Join(got, "; "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestReplacedMemberHasNoName(t *testing.T) {
	v := newView(4, voters(1, 2, 3), 1, 2, 4)
	v.Roster.Members[2].Name = slot(4).Name
	v.Roster.Wanted = append(v.Roster.Wanted, slot(5))
	var got []uint64
	for _, p := range v.ProgressByName() {
		got = append(got, p.Member)
	}
	if fmt.Sprint(got) != "[1 2 4]" {
		t.Errorf("the members are %v, want 1, 2 and 4", got)
	}
}

func TestWishNeedsAQuorum(t *testing.T) {
	v := newView(5, voters(1, 2, 3, 4, 5), 1, 2, 3, 4, 5)
	v.silence(4, 5)
	renamed := func(m uint64) membership.VoterSlot {
		return membership.VoterSlot{Name: "new", Address: slot(m).Address}
	}
	for _, c := range []struct {
		slots   []membership.VoterSlot
		allowed bool
	}{
		{[]membership.VoterSlot{slot(1), slot(2), slot(4)}, true},
		{[]membership.VoterSlot{slot(1), slot(4), slot(5)}, false},
		{[]membership.VoterSlot{slot(4)}, false},
		{[]membership.VoterSlot{slot(1), slot(6), slot(7)}, true},
		{[]membership.VoterSlot{slot(1), slot(2), renamed(4)}, true},
		{[]membership.VoterSlot{slot(1), slot(2), renamed(3)}, false},
	} {
		if err := v.CheckWish(c.slots); (err == nil) != c.allowed {
			t.Errorf("%v: %v", c.slots, err)
		}
	}
}

func TestMajorityCountsOnlyVoters(t *testing.T) {
	v := newView(5, voters(1, 2, 3), 1, 2, 3, 4, 5) // two still copy
	if v.silence(3); !v.MajorityResponds() {
		t.Error("two of three voters are no majority")
	}
	if v.silence(2); v.MajorityResponds() {
		t.Error("one of three voters is a majority")
	}
	v = newView(3, voters(1), 1, 2, 3)
	v.silence(2)
	if v.silence(3); !v.MajorityResponds() {
		t.Error("the only voter is no majority")
	}
}

func TestStopOfAMember(t *testing.T) {
	if v := newView(1, voters(1), 1); v.Needs(1) || v.CanHandOver(1) {
		t.Error("a sole member must wait")
	}
	v := newView(3, voters(1, 2, 3), 1, 2, 3)
	if v.Needs(1) || !v.CanHandOver(1) || v.CanHandOver(2) {
		t.Error("one of three is needed, or hands over what it does not lead")
	}
	if v.of(3).Stuck = true; !v.Needs(1) || v.Needs(3) {
		t.Error("a stuck member counts towards the quorum")
	}
	if v.of(3).Stuck, v.of(3).Replicas[0].Stalled = false, true; !v.Needs(1) || v.Needs(3) || !v.Stalls(3) || v.Stalls(1) {
		t.Error("a stalled replica counts towards the quorum")
	}
	v.silence(3)
	if v.of(2).Unfit = true; !v.Needs(1) || v.CanHandOver(1) {
		t.Error("one of two is not needed, or hands over to a member that stops as well")
	}
}
