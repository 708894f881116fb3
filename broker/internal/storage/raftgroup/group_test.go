package raftgroup_test

import (
	"errors"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func TestNothingIsAppliedBeforeItIsDurable(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	r := s.member(1)
	r.propose("a")
	r.Advance()
	r.expectBodies()
	if r.journal.CommitOnce(); len(r.written) != 1 {
		t.Fatalf("the owner was notified of %d writes", len(r.written))
	}
	r.expectBodies()
	s.settle()
	r.expectBodies("a")
}

func TestCheckpointBoundsRecovery(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	r := s.member(1)
	s.commit(padded(50, 1000)...)
	write := r.Checkpoints.Capture()
	if again := r.Checkpoints.Capture(); again != nil {
		t.Error("two checkpoints at once")
	}
	write(r.Checkpoints.Captured)
	s.settle()
	if r.Entries.Oldest() != 0 {
		t.Errorf("recovery begins in segment %d", r.Entries.Oldest())
	}
	s.commit("after")
	r.restart()
	if bodies := r.machine.bodies; len(bodies) != 51 || bodies[7].name != "b7" || bodies[50].name != "after" {
		t.Errorf("after recovery: %v", bodies)
	}
}

// TestDamagedCheckpointStopsTheStart changes each of some bytes of the file.
func TestDamagedCheckpointStopsTheStart(t *testing.T) {
	for _, at := range []int64{0, 5, 9, 20, 31, 40, 100} {
		s := newStage(t, 1, raftgroup.Options{})
		r := s.member(1)
		s.commit(padded(20, 10)...)
		r.checkpoint()
		r.disk.Flip(r.files(".ckpt")[0], at, 4)
		if err := r.start(); !errors.Is(err, raftgroup.ErrDamaged) {
			t.Errorf("a change at %d: %v", at, err)
		}
	}
}

func TestStopEndsEveryWait(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(1)
	s.isolate(1)
	r.propose("pending")
	requested := r.readIndex()
	r.TransferLeader(2)
	s.settle()
	r.propose("held")
	unrequested := r.readIndex()

	r.Stop()
	r.expectOutcome("pending", raftgroup.ErrStopped)
	r.expectOutcome("held", raftgroup.ErrStopped)
	for i, err := range []error{requested.err, unrequested.err, r.readIndex().err, r.Propose(proposal("late"))} {
		if !errors.Is(err, raftgroup.ErrStopped) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if r.IsLeader() {
		t.Error("the replica still leads")
	}
}

func TestClosedLoopDoesNotWaitForQuorum(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(1)
	s.isolate(1)
	r.propose("a")
	s.settle()
	loop := raftgroup.NewLoop()
	loop.Close()
	loop.Run(r.Group)
	r.expectOutcome("a", raftgroup.ErrStopped)
}
