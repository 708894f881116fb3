package raftgroup

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// Members are the replicas of a group, by their member numbers in rising order. The slices are never changed.
type Members struct {
	Voters   []uint64
	Learners []uint64 // get the log, and do not vote
	Outgoing []uint64 // during a joint change the voters before it, of whom a majority is needed as well
}

func membersOf(conf *raftpb.ConfState) Members {
	return Members{Voters: conf.GetVoters(), Learners: conf.GetLearners(), Outgoing: conf.GetVotersOutgoing()}
}

// Has reports whether a member is a replica of the group.
func (m Members) Has(member uint64) bool {
	return m.votes(member) || slices.Contains(m.Learners, member)
}

func (m Members) votes(member uint64) bool {
	return slices.Contains(m.Voters, member) || slices.Contains(m.Outgoing, member)
}

// Equal reports whether all members have the same roles.
func (m Members) Equal(o Members) bool {
	return slices.Equal(m.Voters, o.Voters) && slices.Equal(m.Learners, o.Learners) && slices.Equal(m.Outgoing, o.Outgoing)
}

func (m Members) all() []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Voters, m.Learners, m.Outgoing))))
}

// membership is the configuration of a group as of its applied entries.
type membership struct {
	g        *Group
	current  Members
	index    uint64 // of the entry that made it, or of a checkpoint that has it
	alone    bool   // this replica is the only member
	leaving  bool   // it is none of the voters that remain
	changing bool   // it has proposed a change that is not applied yet
}

func (ms *membership) set(conf *raftpb.ConfState, index uint64) {
	m, self := membersOf(conf), ms.g.options.Replica
	ms.current, ms.index, ms.changing = m, index, false
	ms.alone, ms.leaving = m.Equal(Members{Voters: []uint64{self}}), !slices.Contains(m.Voters, self)
	ms.g.log.conf, ms.g.log.confIndex = conf, index
}

// HasPeers reports whether the group has other replicas, learners included, or is about to get them.
func (g *Group) HasPeers() bool { return !g.members.alone || g.members.changing }

// soleVoter reports whether this replica is the only voter. Every entry on its disk is then committed.
func (ms *membership) soleVoter() bool {
	m := ms.current
	return len(m.Voters) == 1 && m.Voters[0] == ms.g.options.Replica && len(m.Outgoing) == 0
}

// ErrChanging is the error of a membership change that another one has come before.
var ErrChanging = errors.New("another membership change is under way, or has ended meanwhile")

// ChangeMembers proposes to change the voters and learners of the group, if they are still those of from. New voters must be learners.
// Voters change in one joint step, which this leader or a later one ends. Status shows the outcome: a change that is lost
// with the leadership, or that raft refuses, leaves the group stable with its old members. After ErrVerifying the caller repeats
// the call with each tick.
func (g *Group) ChangeMembers(from, to Members) error {
	switch {
	case g.failed != nil:
		return g.failed
	case !g.election.leading:
		return ErrNotLeading
	case g.members.changing || len(from.Outgoing) > 0 || !from.Equal(g.members.current):
		return ErrChanging
	}
	cc, err := confChange(from, to)
	if err != nil || len(cc.Changes) == 0 {
		return err
	}
	if len(from.Voters) > 1 && slices.Equal(to.Voters, []uint64{g.options.Replica}) && !g.verification.step() {
		return ErrVerifying
	}
	if !g.members.propose(cc) {
		return ErrNotLeading
	}
	return nil
}

// confChange returns the change that leads from some members to others.
func confChange(from, to Members) (*raftpb.ConfChangeV2, error) {
	if len(to.Voters) == 0 {
		return nil, errors.New("a group needs a voter")
	}
	cc := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit.Enum()}
	add := func(t raftpb.ConfChangeType, member uint64) {
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: &member})
	}
	for _, m := range (Members{Voters: from.all(), Learners: to.all()}).all() {
		was, is := slices.Contains(from.Voters, m), slices.Contains(to.Voters, m)
		switch {
		case !to.Has(m):
			add(raftpb.ConfChangeRemoveNode, m)
		case m == 0 || is && !from.Has(m) || was && !is:
			return nil, fmt.Errorf("member %d cannot get its role: a member is first a learner, then a voter, and is then removed", m)
		case is && !was:
			add(raftpb.ConfChangeAddNode, m)
		case !from.Has(m):
			add(raftpb.ConfChangeAddLearnerNode, m)
		}
	}
	return cc, nil
}

func (ms *membership) propose(cc *raftpb.ConfChangeV2) bool {
	if s := &ms.g.solo; s.on {
		s.change, ms.changing = cc, true
		return true
	}
	defer ms.g.endIfUnreadable()
	ms.changing = ms.g.raw.ProposeConfChange(cc) == nil
	return ms.changing
}

// resume writes the commit index of an applied change, or has the leader end a joint one. Raft's automatic end would
// wait for another entry if it met a leadership transfer.
func (ms *membership) resume() bool {
	if ms.alone && ms.index <= ms.g.writes.committed {
		return false
	}
	if ms.g.writes.mustWriteHardState() {
		ms.g.writes.writeEntries(nil)
		return true
	}
	return ms.g.election.leading && !ms.changing && len(ms.current.Outgoing) > 0 && ms.propose(&raftpb.ConfChangeV2{})
}

func (ms *membership) apply(e *raftpb.Entry) error {
	cc, conf := &raftpb.ConfChangeV2{}, ms.g.log.conf
	err := proto.Unmarshal(e.Data, cc)
	if err == nil {
		conf, err = changeConf(conf, ms.g.log.last, cc)
	}
	if err != nil {
		return fmt.Errorf("entry %d: membership change: %w: %w", e.GetIndex(), err, ErrDamaged)
	}
	if ms.g.raw != nil {
		ms.g.raw.ApplyConfChange(cc)
	}
	ms.set(conf, e.GetIndex())
	if !ms.current.Has(ms.g.options.Replica) {
		ms.g.proposals.dropPending(ErrUnknownOutcome)
	}
	return nil
}

// changeConf returns the configuration after a change, as raft computes it.
func changeConf(conf *raftpb.ConfState, last uint64, cc *raftpb.ConfChangeV2) (*raftpb.ConfState, error) {
	c := confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: last}
	cfg, progress, err := confchange.Restore(c, conf)
	if err != nil {
		return nil, err
	}
	c.Tracker.Config, c.Tracker.Progress = cfg, progress
	if auto, joint := cc.EnterJoint(); cc.LeaveJoint() {
		cfg, progress, err = c.LeaveJoint()
	} else if joint {
		cfg, progress, err = c.EnterJoint(auto, cc.GetChanges()...)
	} else {
		cfg, progress, err = c.Simple(cc.GetChanges()...)
	}
	if err != nil {
		return nil, err
	}
	c.Tracker.Config, c.Tracker.Progress = cfg, progress
	return c.Tracker.ConfState(), nil
}
