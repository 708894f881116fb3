package raftgroup_test

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// The backlog of leaveBehind fills some segments, and each of its bodies a chunk.
const (
	backlogBodies = 60
	backlogSize   = 5000
)

// leaveBehind returns three voters, of which member 3 has only the body "old" and needs a snapshot for the rest.
func leaveBehind(t *testing.T, o raftgroup.Options) *stage {
	t.Helper()
	o.MaxLagBytes = 1
	s := newStage(t, 3, o)
	s.commit("old")
	s.isolate(3)
	s.commit(padded(backlogBodies, backlogSize)...)
	s.member(1).checkpoint()
	s.member(2).checkpoint()
	s.heal()
	return s
}

// pieces returns the indexes of the entries whose pieces were delivered.
func (s *stage) pieces() (indexes []uint64) {
	for _, m := range s.delivered {
		if isChunk(m) {
			for _, p := range m.Chunk.Pieces {
				indexes = append(indexes, p.Index)
			}
		}
	}
	return indexes
}

// interrupt lets half of the backlog reach member 3, and loses later chunks until heal.
func (s *stage) interrupt() {
	s.Helper()
	halfway := func() bool { return len(s.pieces()) >= backlogBodies/2 }
	s.loses = func(m raftgroup.Message) bool { return isChunk(m) && halfway() }
	s.await("half of the snapshot has come", halfway)
}

func (s *stage) expectPieces(want int) {
	s.Helper()
	if got := s.pieces(); len(got) != want {
		s.Errorf("%d pieces were delivered, want %d: %v", len(got), want, got)
	}
}

func TestNewReplicaGetsASnapshot(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	s.commit("a", "b", "-a")
	r, members := s.add(), withLearners(voters(1), 2)
	s.tick(3 * electionTicks)
	if status := r.Status(); status.Term != 0 || status.Applied != 0 || !status.Members.Equal(raftgroup.Members{}) {
		t.Fatalf("an empty replica has %+v", status)
	}
	s.change(members)
	s.awaitCopy(2)
	s.expectPieces(1)
	r.restart()
	r.expectBodies("b")
	if got := r.Status().Members; !got.Equal(members) {
		t.Errorf("members: %+v, want %+v", got, members)
	}
}

func TestSnapshotIsNewerThanItsReceiver(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	s.commit("a")
	s.member(1).checkpoint()
	r := s.add()
	s.change(withLearners(voters(1), 2))
	s.awaitCopy(2)
	if got, added := r.Checkpoints.Newest().Index, s.member(1).Status().MembersIndex; got < added {
		t.Errorf("the snapshot has index %d, and its receiver was added at %d", got, added)
	}
}

// TestVoterGetsACheckpointWithOlderMembers: a shard makes no checkpoint while its proposals wait, and they may wait for this voter.
func TestVoterGetsACheckpointWithOlderMembers(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	s.isolate(3)
	s.add().down = true
	s.change(withLearners(voters(1, 2, 3), 4))
	old := s.member(1).Checkpoints.Newest()
	s.heal()
	s.member(2).down = true
	s.awaitCopy(3)
	if got := s.member(3).Checkpoints.Newest(); got != old {
		t.Errorf("the voter has checkpoint %+v, want %+v", got, old)
	}
}

func TestSnapshotOfDeposedLeaderChangesNothing(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	isSnap := func(m raftgroup.Message) bool { return isRaft(m, raftpb.MsgSnap) }
	s.loses = isSnap
	s.await("all data have come", func() bool { return slices.ContainsFunc(s.lost, isSnap) })
	late := s.lost[slices.IndexFunc(s.lost, isSnap)]
	s.elect(2)
	s.member(3).Step(late)
	s.settle()
	s.member(3).expectBodies("old")

	s.heal()
	s.awaitCopy(3)
	s.expectPieces(backlogBodies)
}

func TestReceivedPiecesDoNotCountAfterARestart(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	r := s.member(3)
	s.interrupt()
	r.restart()
	if _, err := r.read(s.pieces()[0]); !errors.Is(err, raftgroup.ErrReleased) {
		t.Errorf("a piece of the unfinished snapshot: %v", err)
	}
	s.heal()
	s.awaitCopy(3)
	r.restart()
	s.awaitCopy(3)
}

func TestSnapshotSurvivesCompactionOnBothSides(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	s.interrupt()
	for i, data := range padded(backlogBodies, 0) {
		if i%20 != 0 {
			s.commit("-" + data)
		}
	}
	sender := s.member(1)
	before := len(sender.journal.Segments())
	sender.checkpoint()
	sender.compact()
	s.member(3).checkpoint()
	s.member(3).compact()
	if after := len(sender.journal.Segments()); after >= before {
		t.Fatalf("the sender had %d segments, and has %d", before, after)
	}
	s.heal()
	s.awaitCopy(3)
	s.member(3).restart()
	s.awaitCopy(3)
}

func TestSnapshotLacksBodiesSettledAfterItsCheckpoint(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	r, settled := s.member(3), s.member(1).machine.bodies[1]
	s.isolate(3)
	s.commit("-" + settled.name)
	s.loses = func(m raftgroup.Message) bool { return isRaft(m, raftpb.MsgApp) && r.Applied() > settled.index }
	s.await("the snapshot is installed", func() bool { return r.Applied() > settled.index })
	r.restart()
	if _, err := r.read(settled.index); !slices.Contains(r.machine.bodies, settled) || !errors.Is(err, raftgroup.ErrReleased) {
		t.Errorf("the state has the body: %t; read: %v", slices.Contains(r.machine.bodies, settled), err)
	}
	s.heal()
	s.awaitCopy(3)
	s.expectPieces(backlogBodies - 1)
}

func TestSnapshotResumesWithoutResending(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	s.interrupt()
	s.tick(10 * electionTicks) // the sender gives up, and begins again
	s.heal()
	s.awaitCopy(3)
	s.expectPieces(backlogBodies)
}

func TestTwoSnapshotsAtATime(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	s.commit("a")
	learners := []uint64{s.add().id, s.add().id, s.add().id, s.add().id}
	s.loses = isChunk
	s.change(withLearners(voters(1), learners...))
	s.tick(electionTicks)
	offered := make(map[uint64]bool)
	for _, m := range s.lost {
		offered[m.To] = true
	}
	if len(offered) != 2 {
		t.Errorf("snapshots were offered to %v", offered)
	}
	s.heal()
	for _, id := range learners {
		s.awaitCopy(id)
	}
}

func TestSnapshotKeepsItsRate(t *testing.T) {
	const rate, want = 100_000, backlogBodies * backlogSize * 10 / 100_000
	s := leaveBehind(t, raftgroup.Options{SnapshotRate: rate})
	if ticks := s.awaitCopy(3); ticks < want-1 || ticks > want+5 {
		t.Errorf("the snapshot took %d ticks, want about %d", ticks, want)
	}
}

func TestLeaderSendsSnapshotToCommitItsFirstEntry(t *testing.T) {
	s := leaveBehind(t, raftgroup.Options{})
	s.member(1).down = true
	s.elect(2)
	s.awaitCopy(3)
	s.expectPieces(backlogBodies)
}
