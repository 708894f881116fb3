package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestAnyMembersLeadToASoleVoter(t *testing.T) {
	const self = 2
	for name, conf := range map[string]*raftpb.ConfState{
		"alone":    {Voters: []uint64{self}},
		"voter":    {Voters: []uint64{1, self, 3}, Learners: []uint64{4}},
		"learner":  {Voters: []uint64{1}, Learners: []uint64{self, 3}},
		"joining":  {Voters: []uint64{1, self, 3}, VotersOutgoing: []uint64{1}},
		"leaving":  {Voters: []uint64{1}, VotersOutgoing: []uint64{1, self, 3}},
		"departed": {Voters: []uint64{1}},
	} {
		for _, cc := range changesToSoleVoter(membersOf(conf), self) {
			var err error
			if conf, err = changeConf(conf, 9, cc); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if got := membersOf(conf); !got.Equal(Members{Voters: []uint64{self}}) {
			t.Errorf("%s: the members are %+v", name, got)
		}
	}
}
