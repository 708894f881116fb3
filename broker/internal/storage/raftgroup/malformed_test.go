package raftgroup_test

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// TestLeaderIgnoresMalformedMessages sends messages for which raft would panic, or store a log with a gap.
func TestLeaderIgnoresMalformedMessages(t *testing.T) {
	n := func(v uint64) *uint64 { return &v }
	for name, m := range map[string]*raftpb.Message{
		"read without a context": {Type: raftpb.MsgReadIndex.Enum()},
		"short count of reads":   {Type: raftpb.MsgHeartbeatResp.Enum(), Term: n(2), Context: []byte{1}},
		"vote without a term":    {Type: raftpb.MsgVote.Enum()},
		"transfer with a term":   {Type: raftpb.MsgTransferLeader.Enum(), Term: n(9)},
		"gap in the entries": {
			Type: raftpb.MsgApp.Enum(), Term: n(9), Index: n(3), LogTerm: n(2),
			Entries: []*raftpb.Entry{{Index: n(4), Term: n(9)}, {Index: n(7), Term: n(9)}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, 1, raftgroup.Options{})
			s.add().down = true
			s.change(withLearners(voters(1), 2))
			m.From, m.To = n(2), n(1)
			r := s.member(1)
			r.Step(raftgroup.Message{Group: r.ID(), From: 2, To: 1, Raft: m})
			s.settle()
			if !r.IsLeader() {
				t.Error("the leader was deposed")
			}
		})
	}
}

// TestFollowerThatLacksAcknowledgedEntriesEnds has a heartbeat for which raft would panic: the disk is an old copy that no peer has noticed.
func TestFollowerThatLacksAcknowledgedEntriesEnds(t *testing.T) {
	r := newStage(t, 3, raftgroup.Options{}).member(2)
	m := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(1)), To: new(uint64(2)), Term: new(r.Term()), Commit: new(r.Applied() + 1)}
	if r.Step(raftgroup.Message{Group: r.ID(), From: 1, To: 2, Raft: m}); !errors.Is(r.Err(), raftgroup.ErrDamaged) {
		t.Errorf("the replica has error %v", r.Err())
	}
}
