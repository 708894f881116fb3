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

func TestLeadershipsPassABrokenLinkThroughASkewedNode(t *testing.T) {
	s := newStage(t)
	skewed, unleased, fit := s.nodes[0], s.nodes[1], s.nodes[2]
	skewed.clock = 60_000
	s.tick(30)
	s.cut = [2]string{unleased.address, fit.address}
	if s.tick(30); len(unleased.led()) == 0 {
		t.Fatal("a node with a lease has handed over")
	}
	skewed.SetLeased(false)
	s.tick(10)
	unleased.SetLeased(false)
	if s.tick(30); len(unleased.led()) == 0 {
		t.Fatal("a node without a lease has passed a group on")
	}
	skewed.SetLeased(true)
	if ticks := s.await("the fit node leads all groups", func() bool { return len(fit.led()) == groups }); ticks > 15 {
		t.Errorf("after %d ticks", ticks)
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

// fillSegment proposes entries up to the end of the node's segment, and returns how many commits bypassed the page cache.
func (n *node) fillSegment() (direct uint64) {
	before := n.journal.Stats().Direct
	for segment := n.journal.Newest(); n.journal.Newest() == segment; n.s.tick(1) {
		for range 10 {
			n.propose()
		}
	}
	return n.journal.Stats().Direct - before
}

func TestEntriesForAnAbsentMemberAreWrittenThroughTheCache(t *testing.T) {
	s := newStage(t)
	all, n := s.nodes, s.nodes[0]
	n.fillSegment()
	if n.fillSegment() == 0 {
		t.Error("entries that all members have go through the cache")
	}
	s.nodes = all[:2]
	s.tick(15)
	if direct := n.fillSegment() + n.fillSegment(); direct > 0 {
		t.Errorf("%d commits bypass the cache while a member is absent", direct)
	}
	s.nodes = all
	s.tick(30)
	n.fillSegment()
	if n.fillSegment() == 0 {
		t.Error("the cache is still in use after the member has caught up")
	}
}
