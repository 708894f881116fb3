package raftgroup_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// foreign is an entry of another group.
var foreign = journal.Record{Type: journal.Entry, Group: 2, Data: make([]byte, segmentBytes/4)}

// fill uses up the disk, but for the journal's reserve.
func (r *replica) fill() {
	r.faulty.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	for r.journal.CheckSpace() == nil {
		if err := r.journal.AppendNow(foreign); err != nil {
			r.s.Fatal(err)
		}
	}
}

func TestFollowerThatIsBehindDropsAppends(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	r := s.member(3)
	for r.hung = true; !r.journal.Behind(); {
		r.journal.Append([]journal.Record{foreign}, func([]journal.Position, error) {})
	}
	s.commit("a")
	s.member(2).down = true
	s.tick(3 * electionTicks)
	if r.Pending() {
		t.Error("the follower has appended")
	}
	if !s.member(1).IsLeader() {
		t.Error("the follower does not answer heartbeats")
	}
	r.restart()
	s.awaitCopy(3)
}

func TestFullFollowerStillVotes(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.member(3).fill()
	s.commit(padded(30, segmentBytes/4)...) // more than its reserve
	s.member(1).down = true
	s.campaign(2)
	s.member(3).faulty.Clear()
	s.awaitCopy(3)
}

func TestFullMajorityCommitsEssentialEntries(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader := s.member(1)
	s.commit("a")
	s.member(2).fill()
	s.member(3).fill()
	for _, r := range s.replicas {
		r.store.SetShortage(true)
	}
	if err := leader.Propose(proposal("b")); !errors.Is(err, journal.ErrFull) {
		t.Errorf("a body: %v", err)
	}
	s.commit("-a")
}

func TestPromisedEntriesUseTheReserve(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	leader := s.member(1)
	s.commit("a")
	leader.fill()
	promised := func(text string) error {
		p := proposal(text)
		p.Promised = true
		return leader.Propose(p)
	}
	if err := leader.Propose(proposal("b")); !errors.Is(err, journal.ErrFull) {
		t.Errorf("without a promise: %v", err)
	}
	leader.store.SetShortage(true)
	if err := promised("c"); !errors.Is(err, journal.ErrFull) {
		t.Errorf("in a shortage, which needs the reserve: %v", err)
	}
	leader.store.SetShortage(false)
	accepted := 0
	for _, text := range padded(100, segmentBytes/8) {
		if promised(text) == nil {
			accepted++
		}
		s.tick(1)
	}
	if left := leader.journal.SpaceWhenFull(); accepted == 0 || accepted == 100 || left < segmentBytes*3/4 {
		t.Errorf("%d entries were accepted, and have left %d bytes", accepted, left)
	}
}

func TestShortageLeavesRoomForVotes(t *testing.T) {
	s := newStage(t, 3, raftgroup.Options{})
	s.member(3).fill()
	s.member(3).store.SetShortage(true)
	s.commit(padded(300, 1000)...) // more than its reserve
	s.member(1).down = true
	s.campaign(2)
	if s.member(3).Pending() {
		t.Error("an append waits for space")
	}
}
