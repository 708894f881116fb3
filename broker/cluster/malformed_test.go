package cluster_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/cluster"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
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
			s := newStage(t, vfs.NewMemory())
			one := []uint64{1}
			if err := s.group.ChangeMembers(cluster.Members{Voters: one}, cluster.Members{Voters: one, Learners: []uint64{2}}); err != nil {
				t.Fatal(err)
			}
			s.settle()
			m.From, m.To = n(2), n(1)
			s.group.Step(cluster.Message{Group: 1, From: 2, To: 1, Raft: m})
			s.settle()
			if !s.group.IsLeader() {
				t.Error("the leader was deposed")
			}
		})
	}
}
