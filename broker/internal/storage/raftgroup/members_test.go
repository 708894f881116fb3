package raftgroup_test

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func voters(members ...uint64) raftgroup.Members { return raftgroup.Members{Voters: members} }

func withLearners(m raftgroup.Members, learners ...uint64) raftgroup.Members {
	m.Learners = learners
	return m
}

// reached reports whether a group has a leader, and all of some members have them on disk.
func (s *stage) reached(m raftgroup.Members) bool {
	return s.leader() != nil && !slices.ContainsFunc(s.replicas, func(r *replica) bool {
		status := r.Status()
		return m.Has(r.id) && !(status.Stable && status.Members.Equal(m))
	})
}

// pursue takes the smallest step towards some members.
func (s *stage) pursue(m raftgroup.Members) {
	if leader := s.leader(); leader != nil && leader.Status().Stable {
		if err := leader.ChangeMembers(leader.Status().Members, m); err != nil {
			s.Fatal(err)
		}
	}
	if !s.round() {
		for _, r := range s.replicas {
			r.tick()
		}
	}
}

// A group grows from one voter to three, and shrinks to another one. The power of all fails once, at each step in turn.
func TestRestartAfterEachStepOfAChange(t *testing.T) {
	for fails, steps := 1, 1; fails <= steps; fails++ {
		s := newStage(t, 1, raftgroup.Options{})
		s.add()
		s.add()
		s.commit("a")
		steps = 0
		for _, next := range []raftgroup.Members{withLearners(voters(1), 2, 3), voters(1, 2, 3), voters(2)} {
			for !s.reached(next) {
				s.pursue(next)
				if steps++; steps == fails {
					for _, r := range s.replicas {
						r.restart()
					}
				} else if steps > 1000 {
					t.Fatalf("after a power loss at step %d the members never become %v", fails, next)
				}
			}
		}
		s.commit("b")
		s.member(2).expectBodies("a", "b")
	}
}

// The first of two changes in a log is committed, whatever the commit index on the disk says.
func TestRestartAppliesAChangeThatAnotherFollows(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(3)
	s.add().down = true
	s.isolate(3)
	s.change(withLearners(voters(1, 2, 3), 4)) // one entry begins the joint change, and one ends it
	s.heal()
	r.hung = true
	s.await("member 3 writes both changes", r.Pending)
	r.journal.CommitOnce()
	r.restart()
	if got := r.Status().Members; !got.Has(4) || len(got.Outgoing) == 0 {
		t.Errorf("members after the start: %+v, want the joint ones", got)
	}
}

func TestChangeMembersRefusals(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader, now := s.member(1), voters(1, 2, 3)
	for name, to := range map[string]raftgroup.Members{
		"no voter":                  {},
		"voter that was no learner": voters(1, 2, 3, 4),
		"voter becomes a learner":   withLearners(voters(1, 2), 3),
		"member zero":               withLearners(now, 0),
	} {
		if leader.ChangeMembers(now, to) == nil {
			t.Fatalf("%s: accepted", name)
		}
	}
	if err := s.member(2).ChangeMembers(now, voters(2)); !errors.Is(err, raftgroup.ErrNotLeading) {
		t.Errorf("on a follower: %v", err)
	}
	if err := leader.ChangeMembers(voters(1, 2), voters(1)); !errors.Is(err, raftgroup.ErrChanging) {
		t.Errorf("from other members: %v", err)
	}
	if err := leader.ChangeMembers(now, voters(1)); err != nil {
		t.Fatal(err)
	}
	if err := leader.ChangeMembers(now, voters(2)); !errors.Is(err, raftgroup.ErrChanging) {
		t.Errorf("during a change: %v", err)
	}
}

// The journal would return such an entry as one of the second version.
func TestFollowerRefusesChangeOfFirstVersion(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(3)
	s.isolate(3)
	s.commit("a")
	m := s.lost[0]
	m.Raft = proto.CloneOf(m.Raft)
	m.Raft.Entries[0].Type = raftpb.EntryConfChange.Enum()
	r.Step(m)
	if r.Advance(); r.Pending() {
		t.Fatal("the entry is written")
	}
	r.Step(s.lost[0])
	if r.Advance(); !r.Pending() {
		t.Error("the original entry is not written either")
	}
}
