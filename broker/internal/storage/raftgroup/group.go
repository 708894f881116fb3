package raftgroup

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Entry is a committed entry of a group.
type Entry struct {
	Index, Term uint64
	Data        []byte // valid during the call
}

// Machine is the state to which a group's entries are applied. Its methods are called by the group's owner. The same
// entries make the same state on every node: the result must not depend on clocks, chance or the order of maps.
type Machine interface {
	// Apply applies the next committed entry. Proposal is the tag that this node passed to Propose for it, nil if it
	// came otherwise.
	Apply(e Entry, proposal any)
	// Dropped is called for a proposal of this node that Apply will not get. After ErrNotLeading no replica applies it. After
	// other errors it may have been committed.
	Dropped(proposal any, err error)
	// Restore replaces the state by that of a checkpoint, and reports with AddLive all parts of the log that it needs. It is
	// the first call if there is a checkpoint, and is called again for each snapshot. Bodies that later entries settle may
	// be missing.
	Restore(g *Group, c *CheckpointReader) error
	// Capture returns a function that writes the current state; it is called by another goroutine. The machine may
	// first let its group continue until no write is pending, and returns nil when no checkpoint is possible now.
	Capture() func(w *CheckpointWriter) error
}

// Unreadable is the value with which a Machine panics for an entry that this version cannot read.
type Unreadable struct{ Err error }

// GroupOptions configure Store.Group.
type GroupOptions struct {
	ID      uint32
	Machine Machine
	Bodies  Bodies // zero for a machine that needs no entry after it has applied it
	// Replica is this node's member number, never reused for another data directory. Voters are the first members of a group
	// that the journal does not know yet. Without any, the replica waits for a snapshot.
	Replica uint64
	Voters  []uint64
	// Notify is called by the journal's goroutine. It must not block; the owner then calls HandleWritten.
	Notify func(*Write)
	// Send passes a message to another replica. It must not block, and may lose the message. Nil for a node without peers.
	Send func(Message)
	// Leading is called by the owner. It gets true when this replica leads and has applied all entries of earlier leaders,
	// and false before it applies an entry of a later one.
	Leading func(bool)
	// LazyCommit lets the followers of a busy group apply its last entries up to a tick late; see AnnounceCommit.
	LazyCommit bool
}

// Group is one replica of a raft group. It passes ticks, messages and finished writes to its parts, which point back to it.
type Group struct {
	Entries     Entries
	Checkpoints Checkpoints
	Digests     Digests

	id      uint32
	store   *Store
	machine Machine
	options GroupOptions
	log     log
	raw     *raft.RawNode // out of date while the group is solo
	failed  error         // why the replica has ended

	members      membership
	election     election
	proposals    proposals
	solo         solo
	writes       writes
	reads        reads
	notices      notices
	resends      resends
	hold         hold
	retention    retention
	sender       sender
	receiver     receiver
	repairs      repairs
	verification verification
	gauge        gauge
	commits      recentCommits
	memory       groupMemory
}

// Group makes a group from its records in the journal, or a new one. Before Start the owner calls Recover or passes it to Store.Replay.
func (s *Store) Group(o GroupOptions) (*Group, error) {
	g := s.newGroup(o)
	err := g.restoreLog()
	if err == nil {
		err = g.Checkpoints.restoreMachine()
	}
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", g.id, err)
	}
	delete(s.found, o.ID)
	s.gauges.Store(o.ID, &g.gauge)
	return g, nil
}

func (s *Store) newGroup(o GroupOptions) *Group {
	g := new(Group)
	*g = Group{
		Entries: Entries{g: g}, Checkpoints: Checkpoints{g: g}, Digests: Digests{g: g},
		id: o.ID, store: s, machine: o.Machine, options: o,
		log:      log{group: o.ID, journal: s.journal, memory: &s.memory, shares: make(shares), hard: &raftpb.HardState{}},
		election: election{g: g, random: rand.New(rand.NewPCG(s.seed, uint64(o.ID)))},
		writes:   writes{g: g, durability: journal.None},
		resends:  resends{last: make(map[flow]sentPart)},
		members:  membership{g: g}, proposals: proposals{g: g}, reads: reads{g: g}, retention: retention{g: g}, solo: solo{g: g},
		sender: sender{g: g}, receiver: receiver{g: g}, repairs: repairs{g: g}, verification: verification{g: g},
	}
	return g
}

// Start starts the group. A group with one voter leads as soon as its vote and its first entry are on disk.
func (g *Group) Start() error {
	l := &g.log
	l.hard = &raftpb.HardState{
		Term: new(max(l.hard.GetTerm(), l.checkpoint.Term)), Vote: l.hard.Vote, Commit: new(max(l.hard.GetCommit(), l.applied)),
	}
	if err := g.newRaft(); err != nil {
		return fmt.Errorf("group %d: %w", g.id, err)
	}
	g.election.restart()
	if g.members.soleVoter() {
		g.election.campaign()
	}
	return nil
}

// newRaft gives the group a node of raft that begins with the log as it is.
func (g *Group) newRaft() error {
	raw, err := raft.NewRawNode(&raft.Config{
		ID: g.options.Replica, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: &g.log, Applied: g.log.applied,
		AsyncStorageWrites: true, MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: 4 << 20, MaxInflightMsgs: 256,
		MaxInflightBytes: uint64(g.store.memory.share(inflightFraction, minInflight, maxInflight)),

		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: logger{g.store.logger.With("group", g.id)},
	})
	if err == nil {
		g.raw = raw
	}
	return err
}

// Tick advances the group's time by TickInterval. A group without peers needs none.
func (g *Group) Tick() {
	if g.failed != nil {
		return
	}
	defer g.endIfUnreadable()
	g.election.tick()
	if g.Pending() {
		g.writes.waited++
	}
	g.commits.tick(g.log.hard.GetCommit())
	g.notices.sent, g.log.coldReads = 0, 0
	g.resends.tick()
	g.reads.tick()
	g.sender.tick()
	g.receiver.tick()
	g.repairs.tick()
	g.retention.tickRelief()
	g.verification.tick()
	g.retention.compact()
	g.trimIdleLog()
}

// idleTicks is how long a log must have got no entry to count as idle.
const idleTicks = 5

// trimIdleLog frees the entries that an idle log keeps for peers, unless this replica leads a peer that lacks some.
func (g *Group) trimIdleLog() {
	if g.log.idleTicks++; g.log.idleTicks < idleTicks || len(g.log.recent) == 0 {
		return
	}
	g.log.trimRecent(slices.ContainsFunc(g.Status().Lags, func(l Lag) bool { return l.Bytes > 0 }))
}

// Advance does all pending work: it hands appends to the journal, applies committed entries, and sends messages.
func (g *Group) Advance() {
	defer g.endIfUnreadable()
	for g.failed == nil {
		if !g.solo.on && g.raw.HasReady() {
			g.handleReady(g.raw.Ready())
		} else if !g.resume() {
			g.solo.begin()
			break
		}
	}
	g.reads.endCatchUps(nil)
	g.publishProgress()
	g.recount()
}

func (g *Group) handleReady(rd raft.Ready) {
	if rd.SoftState != nil {
		g.election.changeRole(rd.SoftState)
	}
	for _, m := range rd.Messages {
		switch {
		case g.failed != nil:
			return
		case m.GetTo() == raft.LocalAppendThread:
			g.writes.append(m)
		case m.GetTo() == raft.LocalApplyThread && g.hold.waits():
			g.hold.applies = append(g.hold.applies, m)
		case m.GetTo() == raft.LocalApplyThread:
			g.apply(m)
		case g.options.LazyCommit && g.notices.skips(m):
		default:
			g.sendRaft(m)
		}
	}
	g.notices.probes = false
	g.reads.answer(rd.ReadStates)
}

// resume continues work that waits until raft has nothing to do, and reports whether there was any.
func (g *Group) resume() bool {
	return g.resumeApplies() || g.solo.resume() || g.members.resume() || g.proposals.resume() || g.reads.request() ||
		g.receiver.resume() || g.election.followHint()
}

// apply applies the entries of a MsgStorageApply.
func (g *Group) apply(m *raftpb.Message) {
	for _, e := range m.Entries {
		if bugs.ConfirmAlone && e.GetIndex() <= g.log.applied {
			continue
		}
		if err := g.applyEntry(e); err != nil {
			g.fail(err)
			return
		}
		g.Digests.captureIfAsked()
	}
	g.log.trimRecent(g.HasPeers())
	g.deliver(m.Responses)
	g.election.beginLeading(m.Entries[len(m.Entries)-1].GetTerm())
}

// applyUncommitted applies entries that only the leader has written: see bugs.ConfirmAlone.
func (g *Group) applyUncommitted(entries []*raftpb.Entry) {
	for _, e := range entries {
		if g.election.leading && e.GetType() == raftpb.EntryNormal && e.GetIndex() == g.log.applied+1 {
			g.applyEntry(e) //nolint:errcheck // only a membership change can fail
		}
	}
}

// applyEntry applies the next entry, also before Start.
func (g *Group) applyEntry(e *raftpb.Entry) error {
	g.CountStep()
	g.proposals.dropOutdated(e)
	g.log.applied = e.GetIndex()
	switch {
	case e.GetType() != raftpb.EntryNormal:
		return g.members.apply(e)
	case len(e.Data) > 0:
		g.machine.Apply(Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: e.Data}, g.proposals.take(e.GetTerm()))
	default: // a new leader's first entry, or a membership change that raft refused
		g.members.changing = g.solo.change != nil
	}
	return nil
}

// ID returns the number of the group.
func (g *Group) ID() uint32 { return g.id }

// Applied returns the index of the newest applied entry.
func (g *Group) Applied() uint64 { return g.log.applied }

// Err returns why the replica has ended; nil while it continues.
func (g *Group) Err() error { return g.failed }

// ErrStopped is the error of a replica after Stop.
var ErrStopped = errors.New("the replica has stopped")

// Stop ends the replica without waiting for its peers. Writes that are under way must still be passed to HandleWritten.
func (g *Group) Stop() { g.fail(ErrStopped) }

// fail ends the replica: it no longer votes, writes or applies. All waits end with the error.
func (g *Group) fail(err error) {
	if g.failed != nil {
		return
	}
	g.failed = err
	g.proposals.dropPending(err)
	g.proposals.dropHeld(err)
	g.reads.fail(err)
	g.sender.end(always)
	g.receiver.abandon()
	if g.HasPeers() { // otherwise no other node changes the state, and consumers may go on
		g.election.endLeading()
	}
}

// endIfUnreadable is deferred by calls into raft, which can only panic when an entry that it must apply cannot be read.
func (g *Group) endIfUnreadable() {
	if err := g.log.unreadable; err != nil && g.failed == nil {
		_ = recover()
		g.fail(err)
	}
}
