package raftgroup_test

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// answer is the result of a ReadIndex.
type answer struct {
	index uint64
	err   error
}

func (r *replica) readIndex() *answer {
	a := &answer{err: errWaiting}
	r.ReadIndex(func(index uint64, err error) { *a = answer{index, err} })
	return a
}

func TestReadIndexCoversCommittedEntries(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.loses = func(m raftgroup.Message) bool { return m.To == 3 && isRaft(m, raftpb.MsgApp) }
	s.commit("a")
	for _, r := range s.replicas {
		a := r.readIndex()
		s.settle()
		if want := (answer{index: s.member(1).Applied()}); *a != want {
			t.Errorf("member %d gets %v, want %v", r.id, *a, want)
		}
	}
	s.member(3).expectBodies()
}

func TestDeposedLeaderGivesNoStaleReadIndex(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.isolate(1)
	s.elect(2)
	s.member(2).propose("a")
	s.settle()
	a := s.member(1).readIndex()
	s.settle()
	if !s.member(1).IsLeader() || !errors.Is(a.err, errWaiting) {
		t.Fatalf("believes that it leads: %t; answer: %v", s.member(1).IsLeader(), *a)
	}
	s.heal()
	s.await("the read ends", func() bool { return !errors.Is(a.err, errWaiting) })
	if want := (answer{index: s.member(2).Applied()}); *a != want {
		t.Errorf("got %v, want %v", *a, want)
	}
}

func TestReadIndexWithoutQuorumTimesOut(t *testing.T) {
	for _, id := range []uint64{1, 2} {
		s := newStage(t, 3, raftgroup.Options{})
		s.isolate(id)
		a := s.member(id).readIndex()
		ticks := s.await("the read ends", func() bool { return !errors.Is(a.err, errWaiting) })
		if !errors.Is(a.err, raftgroup.ErrNoQuorum) || ticks != electionTicks+1 {
			t.Errorf("member %d gets %v after %d ticks", id, *a, ticks)
		}
	}
}

func TestCatchUpWaitsUntilTheIndexIsApplied(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.loses = func(m raftgroup.Message) bool { return m.To == 3 && isRaft(m, raftpb.MsgApp) }
	s.commit("a")
	a, r := answer{err: errWaiting}, s.member(3)
	r.CatchUp(func(index uint64, err error) { a = answer{index, err} })
	if s.tick(2 * electionTicks); !errors.Is(a.err, errWaiting) {
		t.Fatalf("got %v without the entry", a)
	}
	s.heal()
	s.await("the replica has caught up", func() bool { return a.err == nil })
	r.expectBodies("a")
}
