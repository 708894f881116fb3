package raftgroup_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

const (
	segmentBytes  = 1 << 16
	electionTicks = 10
)

// stage is one group with replicas on disks of their own. Nothing happens but by its methods: they commit the journals,
// carry the messages and let the time pass.
type stage struct {
	*testing.T
	options  raftgroup.Options
	replicas []*replica // member 1 first

	loses     func(raftgroup.Message) bool // nil loses none
	queue     []raftgroup.Message
	delivered []raftgroup.Message
	lost      []raftgroup.Message
}

// newStage starts a group with some voters, which member 1 leads.
func newStage(t *testing.T, voters int, o raftgroup.Options) *stage {
	t.Helper()
	s := &stage{T: t, options: o}
	for range voters {
		s.add([]uint64{1, 2, 3, 4, 5}[:voters]...)
	}
	s.elect(1)
	return s
}

// add starts the next member on an empty disk.
func (s *stage) add(voters ...uint64) *replica {
	s.Helper()
	r := &replica{s: s, id: uint64(len(s.replicas) + 1), voters: voters, disk: vfstest.NewCrash()}
	s.replicas = append(s.replicas, r)
	r.restart()
	return r
}

func (s *stage) member(id uint64) *replica { return s.replicas[id-1] }

// leader returns a running replica that leads; nil for none.
func (s *stage) leader() *replica {
	for _, r := range s.replicas {
		if !r.down && r.IsLeader() {
			return r
		}
	}
	return nil
}

// isolate loses all messages from and to a member, until heal.
func (s *stage) isolate(id uint64) {
	s.loses = func(m raftgroup.Message) bool { return m.From == id || m.To == id }
}

func (s *stage) heal() { s.loses = nil }

// round delivers the queued messages and gives each replica one commit. It reports whether anything happened.
func (s *stage) round() bool {
	queue := s.queue
	s.queue = nil
	for _, m := range queue {
		if to := s.member(m.To); to.down || s.loses != nil && s.loses(m) {
			s.lost = append(s.lost, m)
		} else {
			s.delivered = append(s.delivered, m)
			to.Step(m)
		}
	}
	worked := false
	for _, r := range s.replicas {
		worked = !r.down && r.work() || worked
	}
	return worked || len(s.queue) > 0
}

// settle lets everything happen that needs no time.
func (s *stage) settle() {
	for s.round() {
		continue
	}
}

// tick lets some ticks pass on all replicas.
func (s *stage) tick(n int) {
	for range n {
		for _, r := range s.replicas {
			r.tick()
		}
		s.settle()
	}
}

// await lets time pass until a condition holds, and returns the number of ticks.
func (s *stage) await(what string, holds func() bool) (ticks int) {
	s.Helper()
	for s.settle(); !holds(); s.tick(1) {
		if ticks++; ticks > 20*electionTicks {
			s.Fatalf("waited in vain until %s", what)
		}
	}
	return ticks
}

// campaign lets time pass for one member alone, until it has won an election.
func (s *stage) campaign(id uint64) {
	s.Helper()
	for _, r := range s.replicas {
		r.ForgetLeader(r.Leader())
	}
	for ticks := 0; s.member(id).Leader() != id; ticks++ {
		if ticks > 4*electionTicks {
			s.Fatalf("member %d is not elected", id)
		}
		s.member(id).tick()
		s.settle()
	}
}

// elect makes a member the leader.
func (s *stage) elect(id uint64) {
	s.Helper()
	s.campaign(id)
	s.await("the winner leads", s.member(id).IsLeader)
}

// commit has the leader propose some entries, one after the other, and apply them.
func (s *stage) commit(entries ...string) {
	s.Helper()
	leader := s.leader()
	for _, data := range entries {
		leader.propose(data)
		s.settle()
		leader.expectOutcome(data, nil)
	}
}

// change has the leader change the members, as far as that needs no time.
func (s *stage) change(to raftgroup.Members) {
	s.Helper()
	leader := s.leader()
	if err := leader.ChangeMembers(leader.Status().Members, to); err != nil {
		s.Fatal(err)
	}
	s.settle()
}

// awaitCopy waits until a member has applied as much as the leader, and then compares their states and bodies.
func (s *stage) awaitCopy(id uint64) (ticks int) {
	s.Helper()
	r := s.member(id)
	ticks = s.await(fmt.Sprintf("member %d has caught up", id), func() bool { return s.leader() != nil && r.Applied() == s.leader().Applied() })
	if want := s.leader().machine.bodies; !slices.Equal(r.machine.bodies, want) {
		s.Fatalf("member %d has %v, want %v", id, r.machine.bodies, want)
	}
	for _, b := range r.machine.bodies {
		if data, err := r.read(b.index); err != nil || nameOf(data) != b.name || len(data) != b.size {
			s.Fatalf("member %d reads %d bytes for %v: %v", id, len(data), b, err)
		}
	}
	if err := r.Entries.Audit(); err != nil {
		s.Fatal(err)
	}
	return ticks
}

func isRaft(m raftgroup.Message, t raftpb.MessageType) bool {
	return m.Raft != nil && m.Raft.GetType() == t
}
func isChunk(m raftgroup.Message) bool { return m.Chunk != nil }

// replica is a member with its disk and its present process.
type replica struct {
	*raftgroup.Group
	s      *stage
	id     uint64
	voters []uint64
	disk   *vfstest.Crash
	down   bool // its process does not run
	hung   bool // its journal commits nothing

	faulty  *vfstest.Faulty // the disk as the process sees it
	journal *journal.Journal
	store   *raftgroup.Store
	machine *machine
	written []*raftgroup.Write
}

// restart cuts the power, and starts a process on the durable data.
func (r *replica) restart() {
	r.s.Helper()
	if err := r.start(); err != nil {
		r.s.Fatalf("member %d does not start: %v", r.id, err)
	}
}

func (r *replica) start() (err error) {
	*r = replica{s: r.s, id: r.id, voters: r.voters, disk: r.disk.Durable(), machine: &machine{outcomes: make(map[string]error)}}
	r.faulty = vfstest.NewFaulty(r.disk)
	if r.journal, err = journal.Open(journal.Options{FS: r.faulty, Dir: "log", SegmentBytes: segmentBytes, Manual: true}); err != nil {
		return err
	}
	o := r.s.options
	o.FS, o.Dir, o.Journal, o.Seed = r.faulty, "log", r.journal, r.id
	if r.store, err = raftgroup.Open(o); err != nil {
		return err
	}
	r.Group, err = r.store.Group(raftgroup.GroupOptions{
		ID: 1, Machine: r.machine, Bodies: r.machine.describe(), Replica: r.id, Voters: r.voters,
		Notify: func(w *raftgroup.Write) { r.written = append(r.written, w) },
		Send:   func(m raftgroup.Message) { r.s.queue = append(r.s.queue, m) },
	})
	if err != nil {
		return err
	}
	r.machine.group = r.Group
	if err := errors.Join(r.store.Replay(r.Group), r.store.RemoveUnfinished(r.Group)); err != nil {
		return err
	}
	return r.Start()
}

// work advances the group around one commit, and reports whether there was one.
func (r *replica) work() bool {
	r.Advance()
	committed := !r.hung && r.journal.CommitOnce()
	written := r.written
	r.written = nil
	for _, w := range written {
		r.HandleWritten(w)
	}
	r.Advance()
	return committed || len(written) > 0
}

// tick ticks the group, and makes a checkpoint if the group asks for one.
func (r *replica) tick() {
	if r.down {
		return
	}
	if r.Tick(); r.Checkpoints.Needed() {
		r.checkpoint()
	}
}

func (r *replica) checkpoint() {
	write := r.Checkpoints.Capture()
	if write == nil {
		return
	}
	write(func(c raftgroup.Checkpoint, err error) {
		if err != nil {
			r.s.Error(err)
		}
		r.Checkpoints.Captured(c, err)
	})
	for r.work() {
		continue
	}
}

// compact runs the broker's compactor once.
func (r *replica) compact() {
	own := func(question func(*raftgroup.Group)) bool {
		question(r.Group)
		return true
	}
	compaction.New(compaction.Options{
		Journal: r.journal, Groups: []compaction.Owner{own}, SegmentBytes: r.journal.SegmentBytes,
		Logger: slog.New(slog.DiscardHandler), Yield: func() { r.work() },
	}).Run()
}

func proposal(data string) raftgroup.Proposal {
	return raftgroup.Proposal{Data: []byte(data), Tag: nameOf(data), Essential: data[0] == '-'}
}

func (r *replica) propose(data string) {
	r.s.Helper()
	if err := r.Propose(proposal(data)); err != nil {
		r.s.Fatalf("member %d refuses %q: %v", r.id, nameOf(data), err)
	}
}

// errWaiting is the outcome of a request without an answer.
var errWaiting = errors.New("no answer yet")

// expectOutcome checks how a proposal has ended; nil means that it was applied.
func (r *replica) expectOutcome(data string, want error) {
	r.s.Helper()
	got, ended := r.machine.outcomes[nameOf(data)]
	if !ended {
		got = errWaiting
	}
	if !errors.Is(got, want) {
		r.s.Fatalf("proposal %q of member %d: %v, want %v", nameOf(data), r.id, got, want)
	}
}

// expectBodies checks the names of the bodies in the replica's state.
func (r *replica) expectBodies(want ...string) {
	r.s.Helper()
	if !slices.EqualFunc(r.machine.bodies, want, func(b body, name string) bool { return b.name == name }) {
		r.s.Fatalf("member %d has %v, want %q", r.id, r.machine.bodies, want)
	}
}

func (r *replica) read(index uint64) (string, error) {
	defer r.Entries.EndRead()
	entry, err := r.Entries.Read(index)
	if err != nil {
		return "", err
	}
	data, err := entry.At(0)
	return string(data), err
}

// files returns the paths of the files with a suffix.
func (r *replica) files(suffix string) (paths []string) {
	names, err := r.disk.List("log")
	if err != nil {
		r.s.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, "log/"+name)
		}
	}
	return paths
}

// damage changes a bit of an entry in the journal.
func (r *replica) damage(data string) {
	r.s.Helper()
	content := make([]byte, segmentBytes)
	for _, path := range r.files(".seg") {
		f, err := r.disk.Open(path)
		if err == nil {
			_, err = f.ReadAt(content, 0)
		}
		if err != nil {
			r.s.Fatal(err)
		}
		if at := bytes.Index(content, []byte(data)); at >= 0 {
			r.disk.Flip(path, int64(at), 1)
			return
		}
	}
	r.s.Fatalf("member %d does not have %q", r.id, data)
}
