package membership_test

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
)

func TestHandovers(t *testing.T) {
	skew := func(v *view) { v.of(1).Unleased, v.of(2).Unfit, v.of(2).OnlySkewed = true, true, true }
	for _, c := range []struct {
		name   string
		change func(*view)
		want   []uint64 // the successors, by group
	}{
		{"they are spread", func(*view) {}, []uint64{2, 3, 2, 3}},
		{"the member is fit", func(v *view) { v.of(1).Unfit = false }, nil},
		{"a voter is unfit", func(v *view) { v.of(2).Unfit = true }, []uint64{3, 3, 3, 3}},
		{"a voter lags", func(v *view) { v.lag(0, 2) }, []uint64{3, 2, 2, 3}},
		{"a voter is leaving", func(v *view) { v.Roster.Wanted = v.Roster.Wanted[:2] }, []uint64{2, 2, 2, 2}},
		{"no other voter responds", func(v *view) { v.silence(2, 3) }, nil},
		{"a wrong clock is avoided", skew, []uint64{3, 3, 3, 3}},
		{"it leads to a silent voter", func(v *view) { skew(v); v.silence(3) }, []uint64{2, 2, 2, 2}},
		{"it leads to no fit voter", func(v *view) { skew(v); v.of(3).Unfit = true }, nil},
		{"a member with a lease does without it", func(v *view) { skew(v); v.silence(3); v.of(1).Unleased = false }, nil},
		{"its voter has another fault", func(v *view) { skew(v); v.silence(3); v.of(2).OnlySkewed = false }, nil},
	} {
		v := newView(3, voters(1, 2, 3), 1, 2, 3)
		v.of(1).Unfit = true
		c.change(v)
		var want []membership.Transfer
		for g, to := range c.want {
			want = append(want, membership.Transfer{Group: g, From: 1, To: to})
		}
		if got := v.Handovers(1); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", c.name, got, want)
		}
	}
}

func TestRelief(t *testing.T) {
	for _, c := range []struct {
		name   string
		groups int // that member 1 leads; the others lead none
		unfit  bool
		want   []uint64 // the successors, by group from 1 on
	}{
		{"a small surplus stays", 5, false, nil},
		{"a large surplus is spread", 6, false, []uint64{2, 3, 2, 3}},
		{"no successor gets more than its share", 9, true, []uint64{3, 3, 3}},
	} {
		v := newView(3, voters(1, 2, 3), 1, 2, 3)
		v.Groups, v.of(2).Unfit = c.groups, c.unfit
		for _, r := range v.Reports {
			r.Replicas = slices.Repeat(r.Replicas[:1], c.groups)
		}
		var want []membership.Transfer
		for g, to := range c.want {
			want = append(want, membership.Transfer{Group: g + 1, From: 1, To: to})
		}
		if got := v.Relief(1); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", c.name, got, want)
		}
	}
}

func TestBalanceSpreadsLeaderships(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		for count := 1; count <= 17; count++ {
			all := voters([]uint64{1, 2, 3, 4, 5}[:n]...)
			v := newView(uint64(n), all, all.Voters...)
			v.Groups = count
			for _, r := range v.Reports {
				r.Replicas = slices.Repeat(r.Replicas[:1], count)
			}
			led := []int{1: count, 5: 0}
			for range count {
				if next, ok := v.Balance(); ok {
					if next.Group == 0 {
						t.Errorf("%d groups on %d members: the metadata moves for balance", count, n)
					}
					v.set(next.Group, next.To, all)
					led[next.From]--
					led[next.To]++
				}
			}
			if _, more := v.Balance(); more || slices.Max(led) > (count+n-1)/n {
				t.Errorf("%d groups on %d members: they lead %v; more transfers: %t", count, n, led[1:], more)
			}
		}
	}
}
