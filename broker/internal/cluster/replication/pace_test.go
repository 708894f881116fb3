package replication_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

func TestSlowdownFollowsTheDelays(t *testing.T) {
	n := newStage(t).nodes[0]
	note := func(want int, delays ...time.Duration) {
		t.Helper()
		for _, d := range delays {
			n.NoteDelay(d)
		}
		if got := n.Slowdown(); got != want {
			t.Fatalf("the slowdown is %d, want %d", got, want)
		}
	}
	note(1, 4*time.Second, time.Second, 50*time.Millisecond, 50*time.Millisecond) // one pause
	note(3, 100*time.Millisecond)
	note(replication.MaxSlowdown, time.Second)
	var calm time.Duration
	for ; n.Slowdown() > 1; n.NoteDelay(0) {
		calm += n.TickInterval()
	}
	if calm < time.Minute || calm > 90*time.Second {
		t.Errorf("the slowdown ends after %v", calm)
	}
}

func TestSlowClusterKeepsItsLeaders(t *testing.T) {
	s := newStage(t)
	slowDown := func(times int) {
		for _, n := range s.nodes {
			n.FollowSlowdown(times)
		}
	}
	slowDown(replication.MaxSlowdown)
	s.nodes[1].Drain(true)
	s.await("a stopping node hands over", func() bool { return len(s.nodes[1].led()) == 0 })
	s.nodes[1].Drain(false)
	s.nodes[0].SetLeased(false)
	s.nodes[2].clock = -1000
	if s.tick(30); len(s.nodes[1].led()) > 0 {
		t.Error("a leadership has moved for balance, for a lapse of a lease or for late heartbeats")
	}
	s.nodes[0].SetLeased(true)
	s.nodes[2].clock = 0
	slowDown(1)
	s.await("the leaderships are balanced", func() bool { return len(s.nodes[1].led()) == 1 })
}
