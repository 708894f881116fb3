package raftgroup_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// coldSegments need more than three ticks: each segment of a stage is one window.
const coldSegments = 110

// writeCold fills segments by direct writes, and leaves one small body alive in each.
func (s *stage) writeCold(segments int) {
	for i := range segments {
		s.commit(fmt.Sprint("kept", i, " body"))
		s.fillSegment(settled)
	}
}

func TestColdEntriesAreSpreadOverTicks(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.isolate(3)
	s.writeCold(coldSegments + 4<<20/segmentBytes) // the newest entries are still in memory
	s.heal()
	if ticks := s.awaitCopy(3); ticks < 4 || ticks > 10 {
		t.Errorf("the member has caught up after %d ticks", ticks)
	}
	if slices.ContainsFunc(s.delivered, isChunk) {
		t.Error("the member got a snapshot in place of the entries that had to wait")
	}
}

func TestColdBodiesOfASnapshotAreSpreadOverTicks(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{MaxLagBytes: 1})
	s.isolate(3)
	s.writeCold(coldSegments)
	s.leader().checkpoint()
	s.tick(1)
	s.heal()
	if ticks := s.awaitCopy(3); ticks < 4 || ticks > 10 || !slices.ContainsFunc(s.delivered, isChunk) {
		t.Errorf("the member has caught up after %d ticks, or without a snapshot", ticks)
	}
}

func TestAnIdleLogKeepsOnlyWhatAPeerMayNeed(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.isolate(3)
	s.commit("a", "b")
	if s.tick(6); s.leader().RecentEntries() == 0 || s.member(2).RecentEntries() != 0 {
		t.Errorf("the leader keeps %d entries, and the follower %d", s.leader().RecentEntries(), s.member(2).RecentEntries())
	}
	s.heal()
	s.awaitCopy(3)
	if s.tick(1); s.leader().RecentEntries() != 0 {
		t.Errorf("the leader keeps %d entries that all peers have", s.leader().RecentEntries())
	}
}
