package raftgroup_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func TestHeldReplicaStoresEntriesAndAppliesThemLater(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader, held := s.member(1), s.member(2)
	s.tick(2)
	before := held.Applied()
	held.HoldEntries()
	s.isolate(3)
	s.commit("a", "b")
	s.tick(3 * electionTicks)
	if !leader.IsLeader() || leader.Applied() != before+2 || held.Applied() != before {
		t.Fatalf("leads: %t; entries %d and %d are applied after %d", leader.IsLeader(), leader.Applied(), held.Applied(), before)
	}
	held.ReleaseEntries()
	s.commit("c")
	s.tick(2)
	held.expectBodies("a", "b", "c")
}
