package raftgroup_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// proposeInBuffer proposes an entry that was built in a buffer with some room.
func (r *replica) proposeInBuffer(data string, room int) {
	r.s.Helper()
	p := proposal(data)
	p.Buffer = raftgroup.NewBuffer()
	p.Buffer.Data = append(slices.Grow(p.Buffer.Data, room), data...)
	p.Data = p.Buffer.Data
	if err := r.Propose(p); err != nil {
		r.s.Fatal(err)
	}
}

// growingSolo returns a group of one that has just been asked for a learner. Some of its entries are applied, one is on its way to the
// disk, some have just been proposed, and one is held.
func growingSolo(t *testing.T) (s *stage, entries []string) {
	t.Helper()
	entries = padded(7, 1000)
	s = newStage(t, 1, raftgroup.Options{})
	s.add()
	leader := s.member(1)
	s.commit(entries[:3]...)
	leader.proposeInBuffer(entries[3], 0)
	leader.Advance()
	leader.proposeInBuffer(entries[4], 0)
	leader.propose(entries[5])
	if err := leader.ChangeMembers(voters(1), withLearners(voters(1), 2)); err != nil {
		t.Fatal(err)
	}
	leader.proposeInBuffer(entries[6], 0)
	return s, entries
}

func TestSoloGroupGrowsWithoutABreak(t *testing.T) {
	s, _ := growingSolo(t)
	leader := s.member(1)
	term := leader.Term()
	for !leader.Status().Members.Has(2) {
		if status := leader.Status(); status.Stable || !status.Leads || !leader.HasPeers() {
			t.Fatalf("the status during the change is %+v", status)
		}
		if !leader.work() {
			t.Fatal("the change is stuck")
		}
	}
	s.awaitCopy(2)
	s.change(voters(1, 2))
	s.commit("later")
	if leader.Term() != term {
		t.Errorf("the term has changed from %d to %d", term, leader.Term())
	}
	leader.expectBodies("b0", "b1", "b2", "b3", "b4", "b5", "b6", "later")
	s.awaitCopy(2)
}

func TestSoloGroupLosesPowerWhileItGrows(t *testing.T) {
	for commits := range 6 {
		t.Run(fmt.Sprint(commits, " commits"), func(t *testing.T) {
			s, _ := growingSolo(t)
			leader := s.member(1)
			for range commits {
				leader.work()
			}
			applied := slices.Clone(leader.machine.bodies)
			leader.restart()
			s.elect(1)
			if found := leader.machine.bodies; len(found) < len(applied) || !slices.Equal(found[:len(applied)], applied) {
				t.Fatalf("the group had applied %v, and starts with %v", applied, found)
			}
			s.change(withLearners(voters(1), 2))
			s.commit("later")
			s.awaitCopy(2)
		})
	}
}

// Raft's node is as far behind as can be here: the entries that it knows are compacted.
func TestSoloGroupGrowsAndShrinksAgain(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	leader := s.member(1)
	for round := range 3 {
		s.commit(fmt.Sprint("alone", round))
		leader.checkpoint()
		leader.TransferLeader(1)
		s.tick(3 * electionTicks)
		index := uint64(0)
		leader.ReadIndex(func(i uint64, _ error) { index = i })
		if s.settle(); index != leader.Applied() {
			t.Fatalf("the read index is %d after entry %d", index, leader.Applied())
		}
		peer := s.add()
		s.change(withLearners(voters(1), peer.id))
		s.commit(fmt.Sprint("together", round))
		s.awaitCopy(peer.id)
		s.change(voters(1))
	}
	leader.expectBodies("alone0", "together0", "alone1", "together1", "alone2", "together2")
}

func TestStoppedSoloGroupDropsItsProposals(t *testing.T) {
	s, entries := growingSolo(t)
	leader := s.member(1)
	leader.Stop()
	s.settle()
	for _, data := range entries[3:] {
		leader.expectOutcome(data, raftgroup.ErrStopped)
	}
	leader.expectBodies("b0", "b1", "b2")
}

func TestSoloGroupDoesNotCopyItsBuffers(t *testing.T) {
	const count, size = 200, 8000
	s := newStage(t, 1, raftgroup.Options{})
	s.commit("first")
	allocated := uint64(0)
	for _, data := range padded(count, size) {
		var before, after runtime.MemStats
		p := proposal(data)
		p.Buffer = &raftgroup.Buffer{Data: p.Data}
		runtime.ReadMemStats(&before)
		err := s.member(1).Propose(p)
		runtime.ReadMemStats(&after)
		if err != nil {
			t.Fatal(err)
		}
		allocated += after.TotalAlloc - before.TotalAlloc
		s.settle()
	}
	if allocated > count*size/4 {
		t.Errorf("a proposal of %d bytes allocates %d", size, allocated/count)
	}
}

func TestSmallEntriesHoldLittleMemoryWhileTheDiskHangs(t *testing.T) {
	const count, room = 200, 512 << 10
	s := newStage(t, 1, raftgroup.Options{})
	s.commit("first")
	leader, before := s.member(1), heap.Live()
	leader.hung = true
	for _, data := range padded(count, 10) {
		leader.proposeInBuffer(data, room)
		leader.work()
	}
	if held := heap.Live() - before; held > count*room/8 {
		t.Errorf("%d entries of a few bytes hold %d bytes", count, held)
	}
	leader.hung = false
	s.settle()
	leader.expectOutcome(fmt.Sprint("b", count-1), nil)
}
