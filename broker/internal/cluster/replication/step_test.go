package replication_test

import "testing"

func TestHungDiskHandsOverAfterASecond(t *testing.T) {
	s := newStage(t)
	n := s.nodes[0]
	s.nodes[1].Drain(true)
	s.nodes[2].Drain(true)
	s.await("one node leads all groups", func() bool { return len(n.led()) == groups })
	s.nodes[1].Drain(false)
	s.nodes[2].Drain(false)
	n.hung = true
	n.propose()
	ticks := s.await("the others lead all groups", func() bool { return len(s.nodes[1].led())+len(s.nodes[2].led()) == groups })
	if ticks < 10 || ticks > 13 {
		t.Errorf("after %d ticks", ticks)
	}
	if s.tick(50); len(n.led()) > 0 {
		t.Error("the node leads again while its disk hangs")
	}
}

func TestSkewedClockLeadsNothing(t *testing.T) {
	for clock, want := range map[int64]int{-600: 0, -400: 1, 400: 1, 600: 0} {
		s := newStage(t)
		s.nodes[0].clock = clock
		s.tick(30)
		if got, others := len(s.nodes[0].led()), len(s.nodes[1].led())+len(s.nodes[2].led()); got != want || others != groups-want {
			t.Errorf("%d ms off: it leads %d groups, and the others %d", clock, got, others)
		}
	}
}

func TestLostLeaderIsReplacedAtOnce(t *testing.T) {
	s := newStage(t)
	lost := s.nodes[0].address
	s.nodes = s.nodes[1:]
	for _, n := range s.nodes {
		n.Lost(lost)
	}
	if ticks := s.await("all groups have a leader", func() bool { return len(s.nodes[0].led())+len(s.nodes[1].led()) == groups }); ticks > 5 {
		t.Errorf("after %d ticks", ticks)
	}
}
