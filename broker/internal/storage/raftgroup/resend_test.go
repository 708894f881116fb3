package raftgroup_test

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// probeInVain returns a group whose member 3 is behind and answers heartbeats, but gets no entries.
func probeInVain(t *testing.T) *stage {
	t.Helper()
	s := newStage(t, 3, raftgroup.Options{})
	s.isolate(3)
	s.commit("first body", "second body")
	s.lost = nil
	s.loses = func(m raftgroup.Message) bool {
		return m.To == 3 && isRaft(m, raftpb.MsgApp) && len(m.Raft.Entries) > 0
	}
	s.await("the leader sends the missing entries", func() bool { return len(s.lost) > 0 })
	return s
}

func TestReadsDoNotResendEntries(t *testing.T) {
	s := probeInVain(t)
	for range 100 {
		s.leader().readIndex()
		s.settle()
	}
	if len(s.lost) != 1 {
		t.Errorf("the entries were sent %d times within a tick", len(s.lost))
	}
}

func TestResendsOfAnAppendBackOff(t *testing.T) {
	s := probeInVain(t)
	s.expectResends(1, 3, 7, 15, 25, 35)
	s.heal()
	if ticks := s.awaitCopy(3); ticks > electionTicks {
		t.Errorf("the member has caught up after %d ticks", ticks)
	}
}

func TestLostEntriesAreResentWithTheNextHeartbeat(t *testing.T) {
	s := probeInVain(t)
	s.heal()
	if ticks := s.awaitCopy(3); ticks > 1 {
		t.Errorf("the member has caught up after %d ticks", ticks)
	}
}

func TestTransferEndsThePauseOfResends(t *testing.T) {
	s := probeInVain(t)
	s.tick(16) // the longest pause has just begun
	s.heal()
	s.leader().TransferLeader(3)
	if ticks := s.await("member 3 leads", s.member(3).IsLeader); ticks > 1 {
		t.Errorf("the transfer took %d ticks", ticks)
	}
}

func TestResendsOfAChunkBackOff(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	s.lost, s.loses = nil, func(m raftgroup.Message) bool { return isChunk(m) && len(m.Chunk.Pieces) > 0 }
	s.expectResends(3, 9, 21, 33)
	s.heal()
	s.awaitCopy(3)
}

func TestResendsOfARepairBackOff(t *testing.T) {
	s := newStage(t, 2, raftgroup.Options{})
	r := s.member(2)
	s.commit("first body")
	index := r.Applied()
	r.checkpoint()
	r.restart()
	r.damage("first body")
	s.loses = func(m raftgroup.Message) bool { return m.Repair != nil && len(m.Repair.Data) > 0 }
	if _, err := r.read(index); err == nil {
		t.Fatal("the damaged entry can be read")
	}
	s.expectResends(3, 9, 21, 33)
	s.heal()
	s.await("the entry is repaired", func() bool { return len(r.machine.repaired) > 0 })
}

// expectResends checks how many ticks after the first lost message its copies are lost.
func (s *stage) expectResends(want ...int) {
	s.Helper()
	s.await("the first message is lost", func() bool { return len(s.lost) > 0 })
	var got []int
	for tick := 1; tick <= slices.Max(want); tick++ {
		s.lost = nil
		s.tick(1)
		for range s.lost {
			got = append(got, tick)
		}
	}
	if !slices.Equal(got, want) {
		s.Errorf("copies were sent after %v ticks, want %v", got, want)
	}
}
