package replication_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A group repeats data whose first copy still waits in the connection. Cold data has its bound where it is read, in package raftgroup.
func TestCopiesInAStalledConnectionAreCountedAndBounded(t *testing.T) {
	data := make([]byte, 1<<20)
	for name, m := range map[string]raftgroup.Message{
		"append": {Raft: &raftpb.Message{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{{Data: data}}}},
		"chunk":  {Chunk: &raftgroup.Chunk{File: data}},
		"repair": {Repair: &raftgroup.Repair{Data: data}},
	} {
		s := newStage(t)
		n := s.nodes[0]
		m.From, m.To = 1, 2
		for range 100 {
			s.queue = nil
			n.Send(m)
			for _, l := range s.queue {
				l.Memory.Add(l.Group.Bytes()) // as the transport does
			}
		}
		if held := n.budget.InTransit(); held == 0 || held > budgetBytes/4+m.Bytes() {
			t.Errorf("the copies of the %s count as %d bytes", name, held)
		}
	}
}
