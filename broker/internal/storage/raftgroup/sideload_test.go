package raftgroup_test

import (
	"runtime"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A group of one gets a peer while some of its entries are applied, some are on their way to the disk and some have just been proposed.
func TestPeerGetsSideloadedEntries(t *testing.T) {
	entries := padded(9, 1000)
	s := newStage(t, 1, raftgroup.Options{})
	s.add()
	leader := s.member(1)
	s.commit(entries[:3]...)
	leader.propose(entries[3])
	leader.Advance()
	leader.propose(entries[4])
	leader.propose("small")
	leader.propose(entries[5])
	if err := leader.ChangeMembers(voters(1), withLearners(voters(1), 2)); err != nil {
		t.Fatal(err)
	}
	leader.propose(entries[6])
	leader.work()
	leader.work()
	var reread []string
	err := leader.Reread(nil, func(e raftgroup.Entry) { reread = append(reread, string(e.Data)) })
	if want := slices.Insert(slices.Clone(entries[:7]), 5, "small"); err != nil || !slices.Equal(reread, want) {
		t.Fatalf("the log has %.8q, want %.8q: %v", reread, want, err)
	}
	s.awaitCopy(2)
	s.commit(entries[7:]...)
	leader.expectBodies("b0", "b1", "b2", "b3", "b4", "small", "b5", "b6", "b7", "b8")
	s.awaitCopy(2)
	leader.restart()
	s.elect(1)
	s.awaitCopy(2)
}

func TestProposalsWithoutPeersLeaveLittleGarbage(t *testing.T) {
	const count, size = 200, 8000
	s := newStage(t, 1, raftgroup.Options{})
	allocated := uint64(0)
	for _, data := range padded(count, size) {
		var before, after runtime.MemStats
		p := proposal(data)
		runtime.ReadMemStats(&before)
		err := s.member(1).Propose(p)
		runtime.ReadMemStats(&after)
		if err != nil {
			t.Fatal(err)
		}
		allocated += after.TotalAlloc - before.TotalAlloc
		s.settle()
	}
	if allocated > count*size*2/3 { // the race detector drops a quarter of what is pooled
		t.Errorf("a proposal of %d bytes allocates %d", size, allocated/count)
	}
}
