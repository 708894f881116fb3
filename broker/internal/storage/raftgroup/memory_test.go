package raftgroup_test

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func smallBudget() *budget.Budget { return budget.New(func() int64 { return 64 << 20 }) }

func TestFollowerDropsWhatItCannotWrite(t *testing.T) {
	b := smallBudget()
	follower := newStage(t, 3, raftgroup.Options{Budget: b}).member(2)
	appendOf := func(bytes int) raftgroup.Message { // it is for no member, so only its memory has an effect
		return raftgroup.Message{Raft: &raftpb.Message{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{{Data: make([]byte, bytes)}}}}
	}
	var admitted []raftgroup.Message
	for m := appendOf(3 << 20); len(admitted) < 10 && follower.store.Admit(&m); {
		admitted = append(admitted, m)
	}
	small := appendOf(100)
	if !follower.store.Admit(&small) || len(admitted) != 3 {
		t.Fatalf("%d large messages are admitted, or the small one is not", len(admitted))
	}
	for _, m := range append(admitted, small) {
		follower.Step(m)
	}
	follower.Advance()
	if n := b.InTransit(); n != 0 {
		t.Errorf("%d bytes are still counted", n)
	}
}

func TestLeaderReadsForAPeerOnlyAsFastAsItSends(t *testing.T) {
	b := smallBudget()
	s := newStage(t, 3, raftgroup.Options{Budget: b})
	s.isolate(3)
	s.commit("first body", "second body")
	s.member(1).restart() // the entries leave its memory
	s.elect(1)
	unsent := s.member(1).store.ColdMemory()
	unsent.Add(8 << 20)
	s.heal()
	s.tick(5)
	if s.member(3).Applied() == s.member(1).Applied() {
		t.Fatal("the leader has read entries while its connections were full")
	}
	unsent.Add(-8 << 20)
	s.await("the peer catches up", func() bool { return s.member(3).Applied() == s.member(1).Applied() })
	s.member(3).expectBodies("first", "second")
	if slices.ContainsFunc(s.delivered, isChunk) || !slices.ContainsFunc(s.delivered, func(m raftgroup.Message) bool { return m.Cold }) {
		t.Error("the peer has got a snapshot, or no entries from the journal")
	}
	if n := b.InTransit(); n != 0 {
		t.Errorf("%d bytes are still counted", n)
	}
}
