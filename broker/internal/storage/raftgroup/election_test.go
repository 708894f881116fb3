package raftgroup_test

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func TestRejoiningVoterDoesNotDisturbTheLeader(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	term := s.member(1).Term()
	s.isolate(3)
	s.tick(5 * electionTicks)
	s.heal()
	s.tick(2 * electionTicks)
	for _, r := range s.replicas {
		if r.Term() != term || r.Leader() != 1 {
			t.Errorf("member %d follows %d in term %d, want 1 in term %d", r.id, r.Leader(), r.Term(), term)
		}
	}
}

func TestLeaderWithoutQuorumStepsDown(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(1)
	s.isolate(1)
	s.tick(2 * electionTicks)
	if err := r.Propose(proposal("a")); r.IsLeader() || !errors.Is(err, raftgroup.ErrNotLeading) {
		t.Errorf("leads: %t; proposal: %v", r.IsLeader(), err)
	}
}

func TestForgetLeaderElectsWithinFiveTicks(t *testing.T) {
	for _, size := range []int{3, 5} {
		s := newStage(t, size, raftgroup.Options{})
		s.isolate(2) // the first candidate cannot win
		s.commit("a")
		s.heal()
		s.member(1).down = true
		for _, r := range s.replicas[1:] {
			r.ForgetLeader(1)
		}
		if ticks := s.await("another member leads", func() bool { return s.leader() != nil }); ticks > 5 {
			t.Errorf("%d voters need %d ticks", size, ticks)
		}
	}
}

// A voter has the end of a joint change without its commit index. The removed voters refuse it, since their logs are longer.
func TestVoterLearnsCommitIndexFromRemovedVoters(t *testing.T) {
	s := newStage(t, 5, raftgroup.Options{})
	end := s.member(1).Applied() + 2
	s.loses = func(m raftgroup.Message) bool { return isRaft(m, raftpb.MsgAppResp) && m.Raft.GetIndex() >= end }
	s.change(voters(1, 2, 3))
	acknowledgements := s.lost
	s.loses = func(m raftgroup.Message) bool { return m.To == 2 || m.To == 3 }
	s.member(1).propose("longer")
	s.settle()
	s.queue = acknowledgements
	s.settle()
	if remaining, removed := s.member(2).Applied(), s.member(4).Applied(); remaining >= end || removed < end {
		t.Fatalf("the change ends at %d; members 2 and 4 have applied %d and %d", end, remaining, removed)
	}

	s.member(1).down = true
	s.heal()
	s.await("a remaining voter leads", func() bool { return s.member(2).IsLeader() || s.member(3).IsLeader() })
}
