package raftgroup_test

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func TestLaggingFollowerIsServedFromMemory(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.isolate(3)
	s.commit(padded(10, 1000)...)
	s.member(1).faulty.Inject(vfstest.Fault{Op: vfstest.OpRead, Err: syscall.EIO})
	s.heal()
	s.awaitCopy(3)
	if err, snapshot := s.member(1).Err(), slices.ContainsFunc(s.delivered, isChunk); err != nil || snapshot {
		t.Errorf("the leader has read its disk: %v; sent a snapshot: %t", err, snapshot)
	}
}

func TestCheckpointKeepsTheLogForALearner(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	s.add()
	s.change(withLearners(voters(1), 2))
	s.awaitCopy(2)
	s.isolate(2)
	s.commit(padded(30, 5000)...)
	s.member(1).checkpoint()
	s.heal()
	s.awaitCopy(2)
	s.expectPieces(0)
}

func TestUnreadableAppliedEntryIsReplacedByASnapshot(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader := s.member(1)
	s.isolate(3)
	s.commit("damaged entry", "-damaged", "sound")
	leader.restart() // the entries leave its memory
	s.elect(1)
	leader.damage("damaged entry")
	s.heal()
	s.awaitCopy(3)
	s.expectPieces(1)
	if !leader.IsLeader() {
		t.Errorf("the leader has ended: %v", leader.Err())
	}
}

func TestUnreadableUnappliedEntryEndsTheReplica(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(3)
	s.commit("damaged")
	r.restart() // its commit index was not written
	r.damage("damaged")
	s.tick(1)
	if !errors.Is(r.Err(), raftgroup.ErrDamaged) || !r.Status().Failed {
		t.Errorf("the replica goes on: %v", r.Err())
	}
	s.commit("later")
	r.expectBodies()
}

func TestDamagedBodiesComeFromPeers(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	names := []string{"first", "second", "third"}
	s.commit(names...)
	for i, r := range s.replicas { // each has damage in another entry
		r.damage(names[i])
		if _, err := r.read(r.machine.bodies[i].index); err == nil {
			t.Fatalf("member %d reads a damaged entry", r.id)
		}
	}
	for i, r := range s.replicas {
		s.await("the body is repaired", func() bool { return slices.Contains(r.machine.repaired, r.machine.bodies[i].index) })
		s.awaitCopy(r.id)
	}
}
