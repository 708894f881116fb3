package raftgroup

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A Tail is the end of a replica's log.
type Tail struct {
	Group       uint32
	Index, Term uint64 // of the newest entry
	Committed   uint64 // the newest entry that the replica knows to be committed
}

// ErrNoReplica is the error of a group whose first snapshot has not arrived.
var ErrNoReplica = errors.New("the node has not received its data yet")

// ForceSoleVoter returns the journal records that commit a replica's whole log and make it the only member of its group. They bypass
// consensus: from the first of them on, the replica must never meet its former peers. The group must not have been made.
//
// The records are ordinary entries of a new term, so a start needs no special case. After a crash that keeps only some, another call
// continues from those.
func (s *Store) ForceSoleVoter(group uint32, replica uint64) (Tail, []journal.Record, error) {
	if !s.Has(group) {
		return Tail{}, nil, fmt.Errorf("group %d: %w", group, ErrNoReplica)
	}
	g := s.newGroup(GroupOptions{ID: group, Replica: replica})
	if err := g.restoreLog(); err != nil {
		return Tail{}, nil, fmt.Errorf("group %d: %w", group, err)
	}
	l := &g.log
	tail := Tail{Group: group, Index: l.last, Term: l.term(l.last), Committed: max(l.hard.GetCommit(), l.checkpoint.Index)}
	if err := g.members.applyAll(s.found[group]); err != nil {
		return tail, nil, fmt.Errorf("group %d: %w", group, err)
	}
	hard := hardState{term: max(g.writes.hard.term, tail.Term) + 1, vote: replica, commit: tail.Index}
	records := []journal.Record{hard.record(group)}
	for _, cc := range changesToSoleVoter(g.members.current, replica) {
		data, err := proto.Marshal(cc)
		if err != nil {
			return tail, nil, fmt.Errorf("group %d: %w", group, err)
		}
		hard.commit++
		records = append(records, journal.Record{Type: journal.Membership, Group: group, Term: hard.term, Index: hard.commit, Data: data})
	}
	return tail, append(records, hard.record(group)), nil
}

// applyAll applies the membership changes among the entries after the checkpoint, committed or not.
func (ms *membership) applyAll(all []found) error {
	for _, f := range all {
		if f.kind != journal.Membership || f.index <= ms.g.log.checkpoint.Index || ms.g.log.places.get(f.index).position() != f.at {
			continue
		}
		e, err := ms.g.log.entry(f.index)
		if err == nil {
			err = ms.apply(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changesToSoleVoter returns the changes that lead from any members to one voter.
func changesToSoleVoter(from Members, replica uint64) (changes []*raftpb.ConfChangeV2) {
	if from.Equal(Members{Voters: []uint64{replica}}) {
		return nil
	}
	leaveJoint := &raftpb.ConfChangeV2{}
	if len(from.Outgoing) > 0 {
		changes = append(changes, leaveJoint)
	}
	cc := &raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransitionJointExplicit.Enum(),
		Changes:    []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &replica}},
	}
	for _, m := range from.all() {
		if m != replica {
			cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &m})
		}
	}
	return append(changes, cc, leaveJoint)
}

// ForceEntry appends an entry to the log of a sole voter that has not started. Its next start applies it.
func (g *Group) ForceEntry(data []byte) error {
	if !g.members.soleVoter() || g.raw != nil {
		return fmt.Errorf("group %d has started, or has other voters", g.id)
	}
	return g.store.journal.AppendNow(journal.Record{Type: journal.Entry, Group: g.id, Term: g.writes.hard.term, Index: g.log.last + 1, Data: data})
}
