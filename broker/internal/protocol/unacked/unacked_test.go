package unacked

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

type consumer struct{ _ byte } // not empty, so that pointers differ

// TestUnsettledAgainstModel: whatever is settled in whatever order, each delivery is settled once, by its link and tag.
// 2 §2.6.12, 2 §2.8.10
func TestUnsettledAgainstModel(t *testing.T) {
	seed := seed.Logged(t)
	r := rand.New(rand.NewPCG(seed, 0))
	type delivery struct {
		link *consumer
		tag  uint64
	}
	links := []*consumer{{}, {}, {}}
	u := Set[consumer]{next: math.MaxUint32 - 5000} // so that ids wrap
	model := map[uint32]delivery{}
	tags := map[*consumer]uint64{}
	spans := map[*consumer]*Span{links[0]: {}, links[1]: {}, links[2]: {}}
	visited := 0
	for step := range 30_000 {
		if r.IntN(3) > 0 {
			l := links[r.IntN(len(links))*r.IntN(2)]
			for range 1 + r.IntN(20) {
				if r.IntN(30) == 0 {
					u.Skip()
					continue
				}
				tags[l]++
				spans[l].Add(u.Next())
				model[uint32(u.Add(l, tags[l], uint32(step/1000)))] = delivery{l, tags[l]}
			}
			continue
		}
		first := uint32(u.next) - uint32(r.IntN(3000))
		last := first + uint32(r.IntN(1+r.IntN(2000)))
		if r.IntN(500) == 0 {
			l := links[r.IntN(len(links))]
			u.Drop(l, *spans[l])
			*spans[l] = Span{}
			for id, d := range model {
				if d.link == l {
					delete(model, id)
				}
			}
		}
		u.Each(u.Widen(first), u.Widen(last), func(l *consumer, id, tag uint64) {
			if d, ok := model[uint32(id)]; !ok || d != (delivery{l, tag}) {
				t.Fatalf("step %d: delivery %d is %+v, not %+v", step, uint32(id), delivery{l, tag}, d)
			}
			visited++
		})
		for id := first; id != last+1; id++ {
			if _, ok := model[id]; ok {
				visited--
			}
		}
		if visited != 0 {
			t.Fatalf("step %d: %d deliveries too many were visited", step, visited)
		}
		settled := map[delivery]bool{}
		for _, x := range u.Settle(u.Widen(first), u.Widen(last), nil) {
			for tag := x.From; tag <= x.To; tag++ {
				settled[delivery{x.Consumer, tag}] = true
			}
		}
		for id := first; id != last+1; id++ {
			if d, ok := model[id]; ok {
				if !settled[d] {
					t.Fatalf("step %d: delivery %d was not settled", step, id)
				}
				delete(model, id)
				delete(settled, d)
			}
		}
		for d := range settled { // ranges may cover deliveries that are already settled, and nothing else
			for id, m := range model {
				if m == d {
					t.Fatalf("step %d: delivery %d was settled, which is not from %d to %d", step, id, first, last)
				}
			}
		}
		if u.live != len(model) {
			t.Fatalf("step %d: %d live, want %d", step, u.live, len(model))
		}
	}
	if u.Runs() > u.live+100 {
		t.Errorf("%d runs for %d deliveries", u.Runs(), u.live)
	}
}

// TestUnknownIDs: ids that were not given settle nothing.
func TestUnknownIDs(t *testing.T) {
	l := &consumer{}
	var u Set[consumer]
	for tag := range uint64(3) {
		u.Add(l, tag+1, 0)
	}
	for _, x := range [][2]uint32{{3, 9}, {math.MaxUint32 - 5, math.MaxUint32}, {5, 4}, {1 << 31, 1<<31 + 5}} {
		if got := u.Settle(u.Widen(x[0]), u.Widen(x[1]), nil); len(got) > 0 {
			t.Errorf("%d to %d: %+v", x[0], x[1], got)
		}
		u.Each(u.Widen(x[0]), u.Widen(x[1]), func(*consumer, uint64, uint64) { t.Errorf("%d to %d: a delivery was visited", x[0], x[1]) })
	}
	if got := u.Settle(1, 1000, nil); len(got) != 1 || got[0].From != 2 || got[0].To != 3 || u.live != 1 {
		t.Errorf("got %+v, %d live", got, u.live)
	}
}

func TestSettledRunsAreReused(t *testing.T) {
	var u Set[consumer]
	c := &consumer{}
	for i := range uint64(100_000) {
		id := u.Add(c, 1+i, 0)
		u.Settle(id, id, nil)
	}
	if cap(u.runs) > 256 {
		t.Errorf("room for %d runs after deliveries that were acknowledged at once", cap(u.runs))
	}
}

// TestOverdue includes a check that read the clock in the second before the delivery was made.
func TestOverdue(t *testing.T) {
	var u Set[consumer]
	u.Add(&consumer{}, 1, 100)
	for now, want := range map[uint32]bool{99: false, 100: false, 109: false, 110: true} {
		if c, _ := u.Overdue(now, func(*consumer) int64 { return 10_000 }); (c != nil) != want {
			t.Errorf("second %d: overdue is %t, want %t", now, c != nil, want)
		}
	}
}
