package membership_test

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const groups = 4

// view builds a View whose members all respond and have caught up.
type view struct{ membership.View }

// newView returns a view of the members from 1 to n. Member 1 leads all groups, which have the same members.
func newView(n uint64, now raftgroup.Members, wanted ...uint64) *view {
	v := &view{membership.View{Groups: groups, Roster: membership.Roster{Revision: 1, Next: n + 1}}}
	v.Roster.Level, v.Roster.WantedLevel = feature.Oldest, feature.Oldest
	for m := uint64(1); m <= n; m++ {
		s := slot(m)
		v.Roster.Members = append(v.Roster.Members, membership.Member{Number: m, Name: s.Name, Address: s.Address})
		v.Reports = append(v.Reports, &membership.Report{Member: m, Revision: 1, Supports: feature.Oldest, Replicas: make([]membership.Replica, groups)})
		if s.Member = m; slices.Contains(wanted, m) {
			v.Roster.Wanted = append(v.Roster.Wanted, s)
		}
	}
	for g := range groups {
		v.set(g, 1, now)
	}
	return v
}

func voters(members ...uint64) raftgroup.Members { return raftgroup.Members{Voters: members} }

// set gives a group a leader and members.
func (v *view) set(group int, leader uint64, m raftgroup.Members) {
	for _, r := range v.Reports {
		own := membership.Replica{Status: raftgroup.Status{Term: 1, Leads: r.Member == leader, Applied: 9, Members: m, MembersIndex: 9, Stable: true}}
		for _, peer := range slices.Concat(m.Voters, m.Learners) {
			if own.Leads && peer != leader {
				own.Lags, own.Steady = append(own.Lags, raftgroup.Lag{Member: peer}), append(own.Steady, peer)
			}
		}
		r.Replicas[group] = own
	}
}

func (v *view) of(member uint64) *membership.Report {
	return v.Reports[slices.IndexFunc(v.Reports, func(r *membership.Report) bool { return r.Member == member })]
}

func (v *view) leader(group int) *membership.Replica {
	_, leader := v.Leader(group)
	return leader
}

func (v *view) silence(members ...uint64) {
	v.Reports = slices.DeleteFunc(v.Reports, func(r *membership.Report) bool { return slices.Contains(members, r.Member) })
}

func (v *view) lag(group int, member uint64) {
	lags := v.leader(group).Lags
	lags[slices.IndexFunc(lags, func(l raftgroup.Lag) bool { return l.Member == member })].Bytes = membership.MaxLag + 1
	v.leader(group).Steady = slices.DeleteFunc(v.leader(group).Steady, func(m uint64) bool { return m == member })
}

func TestShortage(t *testing.T) {
	for _, c := range []struct {
		name         string
		members      raftgroup.Members
		full, silent []uint64
		want         bool
	}{
		{"silent majority", voters(1, 2, 3), nil, []uint64{2, 3}, false},
		{"full minority", voters(1, 2, 3), []uint64{3}, nil, false},
		{"full majority", voters(1, 2, 3), []uint64{2, 3}, nil, true},
		{"one full and one silent", voters(1, 2, 3), []uint64{2}, []uint64{3}, true},
		{"one full and no leader", voters(1, 2, 3), []uint64{2}, []uint64{1}, true},
		{"full learners", learning, []uint64{2, 3}, nil, false},
		{"full outgoing majority", raftgroup.Members{Voters: []uint64{1}, Outgoing: []uint64{1, 2, 3}}, []uint64{2, 3}, nil, true},
	} {
		v := newView(3, c.members, 1, 2, 3)
		for _, m := range c.full {
			v.of(m).Full = true
		}
		if v.silence(c.silent...); v.Shortage() != c.want {
			t.Errorf("%s: %t", c.name, !c.want)
		}
	}
}

func TestChangeOfLeaderIsNoShortage(t *testing.T) {
	v := newView(3, voters(1, 2, 3), 1, 2, 3)
	v.of(1).Full, v.leader(0).Leads = true, false
	if v.Shortage() {
		t.Error("one full member of three is a shortage while it hands over a leadership")
	}
}

func TestAllCaughtUp(t *testing.T) {
	for name, change := range map[string]func(*view){
		"a member lags":      func(v *view) { v.lag(1, 2) },
		"a member is silent": func(v *view) { v.silence(3) },
	} {
		v := newView(3, voters(1, 2, 3), 1, 2, 3)
		before := v.AllCaughtUp()
		if change(v); !before || v.AllCaughtUp() {
			t.Errorf("%s: %t before, and %t afterwards", name, before, v.AllCaughtUp())
		}
	}
}
