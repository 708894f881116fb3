package raftgroup_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func TestProposeCopies(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	p := proposal("original")
	if err := s.member(1).Propose(p); err != nil {
		t.Fatal(err)
	}
	copy(p.Data, "changed")
	s.settle()
	s.member(1).expectBodies("original")
}

// holdDuringTransfer makes a proposal while member 1 hands over to member 2, which does not hear of that.
func holdDuringTransfer(t *testing.T) *stage {
	s := newStage(t, 3, raftgroup.Options{})
	s.loses = func(m raftgroup.Message) bool { return isRaft(m, raftpb.MsgTimeoutNow) }
	s.member(1).TransferLeader(2)
	p := proposal("held")
	if err := s.member(1).Propose(p); err != nil {
		t.Fatal(err)
	}
	copy(p.Data, "lost")
	s.tick(1)
	s.member(1).expectOutcome("held", errWaiting)
	return s
}

func TestHeldProposalIsRefusedAfterTransfer(t *testing.T) {
	s := holdDuringTransfer(t)
	s.heal()
	s.queue = s.lost
	s.await("member 2 leads", s.member(2).IsLeader)
	s.member(1).expectOutcome("held", raftgroup.ErrNotLeading)
	s.member(2).expectBodies()
}

func TestHeldProposalsCommitInOrderAfterFailedTransfer(t *testing.T) {
	s := holdDuringTransfer(t)
	s.member(1).propose("next")
	s.tick(electionTicks)
	s.member(1).expectOutcome("held", nil)
	s.member(3).expectBodies("held", "next")
}

func TestIsolatedLeaderBecomesCongested(t *testing.T) {
	const size, limit = 50_000, 64 << 20
	s := newStage(t, 3, raftgroup.Options{})
	r, p := s.member(1), proposal(padded(1, size)[0])
	s.isolate(1)
	proposed := 0
	for ; !r.Congested() && proposed <= limit; proposed += len(p.Data) {
		if err := r.Propose(p); err != nil {
			t.Fatal(err)
		}
		s.settle()
	}
	if !r.Congested() || proposed <= limit {
		t.Fatalf("congested after %d bytes: %t", proposed, r.Congested())
	}
	s.await("the leader steps down", func() bool { return !r.IsLeader() })
	if r.Congested() {
		t.Error("the owner of a deposed leader is held back")
	}
}

func TestRelaxedDurabilityEndsWithTheFirstLearner(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	r := s.member(1)
	s.add()
	isRelaxed := func(data string) bool {
		before, p := r.journal.Stats().Relaxed, proposal(data)
		p.Durability = journal.None
		if err := r.Propose(p); err != nil {
			t.Fatal(err)
		}
		s.settle()
		r.expectOutcome(data, nil)
		return r.journal.Stats().Relaxed > before
	}
	if !isRelaxed("alone") {
		t.Error("a group without peers waits for an fsync")
	}
	if err := r.ChangeMembers(voters(1), withLearners(voters(1), 2)); err != nil {
		t.Fatal(err)
	}
	if isRelaxed("proposed") {
		t.Error("no fsync after the learner was proposed")
	}
	if isRelaxed("added") {
		t.Error("no fsync after the learner was added")
	}
}
