package raftgroup_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// TestLastVoterRepairsItsCopyFirst: a group does not shrink to a replica that cannot read a body while another one can.
func TestLastVoterRepairsItsCopyFirst(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader := s.member(1)
	s.commit("first body", "second body")
	leader.damage("second body")
	alone := raftgroup.Members{Voters: []uint64{1}}
	s.await("the change is proposed", func() bool {
		err := leader.ChangeMembers(leader.Status().Members, alone)
		if err != nil && !errors.Is(err, raftgroup.ErrVerifying) {
			t.Fatal(err)
		}
		return err == nil
	})
	s.await("the leader is alone", func() bool { return !leader.HasPeers() })
	s.awaitCopy(1)
}

// TestGroupShrinksWithoutAnyGoodCopy: a body that no replica can read does not hold up the change for ever.
func TestGroupShrinksWithoutAnyGoodCopy(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.commit("first body")
	for _, r := range s.replicas {
		r.damage("first body")
	}
	leader := s.member(1)
	s.await("the change is proposed", func() bool {
		return leader.ChangeMembers(leader.Status().Members, raftgroup.Members{Voters: []uint64{1}}) == nil
	})
}

// TestFullFollowerLearnsOfSettlements: it drops the entries, gets a snapshot in their place, and has room again.
func TestFullFollowerLearnsOfSettlements(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	backlog, full := padded(20, segmentBytes/4), s.member(3)
	s.commit(backlog...)
	full.fill()
	s.member(1).store.SetFull([]uint64{3})
	s.commit("late body")
	for _, b := range backlog {
		s.commit("-" + nameOf(b))
	}
	s.tick(300)
	s.awaitCopy(3)
	full.expectBodies("late")
	if full.compact(); full.journal.CheckSpace() != nil {
		t.Error("the follower is still full")
	}
}

// TestFullFollowerGetsNoBacklog: a snapshot that could not make room does not use up the reserve.
func TestFullFollowerGetsNoBacklog(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{MaxLagBytes: 1})
	full := s.member(3)
	full.fill()
	s.member(1).store.SetFull([]uint64{3})
	room := full.journal.SpaceWhenFull()
	s.commit(padded(20, segmentBytes/8)...)
	s.member(1).checkpoint()
	if s.tick(400); full.journal.SpaceWhenFull() != room {
		t.Errorf("the reserve has %d of %d bytes left", full.journal.SpaceWhenFull(), room)
	}
}

// TestDigestsAreOfOneIndex: replicas agree although the log goes on, and one with another state differs.
func TestDigestsAreOfOneIndex(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.commit("a", "b")
	s.member(3).machine.bodies[0].name = "other"
	_, sum := s.member(1).Digests.BeginComparison()
	s.commit("c")
	for _, r := range s.replicas[1:] {
		r.Digests.Take()()()
	}
	s.settle()
	own, answers := sum(), s.member(1).Digests.EndComparison()
	if !bytes.Equal(answers[2], own) || answers[3] == nil || bytes.Equal(answers[3], own) {
		t.Errorf("the leader has %x, its peers %x", own, answers)
	}
}

// TestVacateCoversEarlierSegments: a replay reads every segment from its first entry on, also the segments of other groups.
func TestVacateCoversEarlierSegments(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	r := s.member(1)
	s.commit("early body")
	if r.Checkpoints.Vacate(r.Entries.Oldest() - 1); r.Checkpoints.Needed() {
		t.Error("a checkpoint is needed for a segment before the group's first")
	}
	if r.Checkpoints.Vacate(r.journal.Newest() + 1); !r.Checkpoints.Needed() {
		t.Error("no checkpoint is needed, although the replay would pass through the segment")
	}
}
