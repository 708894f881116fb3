package raftgroup

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Proposal is an entry to add.
type Proposal struct {
	Data []byte // not empty; copied unless it is in the Buffer
	// Buffer has the Data, or is nil. It belongs to the group when Propose has succeeded.
	Buffer *Buffer
	// Essential entries free space or are small and necessary: they are accepted when the disk is full.
	Essential bool
	// Promised entries have requests that were admitted while the disk had room. If it has become full since, a leader that can hand
	// over to a member with room stores them in its reserve.
	Promised bool
	// Admitted entries may have messages that left their publishers while there was room; see Store.takesAdmitted.
	Admitted bool
	// Durability is required before the entry is committed. Only a group without peers relaxes it.
	Durability journal.Durability
	Tag        any // for Machine.Apply or Dropped; not nil
}

// copied returns the proposal with a copy of its data, and frees its buffer.
func (p Proposal) copied() Proposal {
	p.Data = slices.Clone(p.Data)
	p.Buffer.Free()
	p.Buffer = nil
	return p
}

// ErrNotLeading is the error of proposals to a replica that does not lead its group, and of those that were lost
// with the leadership.
var ErrNotLeading = errors.New("this node does not lead the group")

// ErrUnknownOutcome is the error of proposals whose entries this replica will not see: it got a snapshot in their place, or
// was removed from the group.
var ErrUnknownOutcome = errors.New("the leader has changed, and the entry may or may not have been committed")

// proposals are those of this replica that are neither applied nor dropped.
//
// One process leads a term, and the committed entries of a term are a prefix of those that it appended. So the applied entries
// with data of a term are the pending proposals of that term in their order, and an entry of a later term proves that the rest
// is lost. An index would prove nothing: another leader may have used it.
type proposals struct {
	g       *Group
	pending []pending  // in raft's log, oldest first
	held    []Proposal // while the leadership is handed over, or a solo group returns to raft
	bytes   int        // of both
}

type pending struct {
	term  uint64
	bytes int
	tag   any
}

// maxUncommitted is how many bytes of proposals may wait before the group is Congested.
const maxUncommitted = 64 << 20

// Congested reports whether the owner should hold back proposals, because peers or the disk do not keep up. Propose
// never blocks, so that heartbeats and votes go on.
func (g *Group) Congested() bool {
	if g.HasPeers() && g.election.leading && g.proposals.bytes > maxUncommitted {
		return true
	}
	j := g.store.journal
	return g.Pending() && j.Behind() && j.CheckSpace() == nil // on a full disk the owner must go on, to make room
}

// Propose adds an entry. After an error nothing was proposed; otherwise Machine.Apply or Dropped gets the tag.
func (g *Group) Propose(p Proposal) (err error) {
	if err := g.proposals.admit(p); err != nil {
		return err
	}
	if g.HasPeers() {
		collector.MakeRoom(len(p.Data)) // raft copies it
	}
	if len(g.proposals.held) == 0 && g.proposals.offer(p) {
		return nil
	}
	if g.failed != nil {
		return g.failed
	}
	if g.raw.BasicStatus().RaftState != raft.StateLeader { // since the last Advance
		return ErrNotLeading
	}
	g.proposals.held = append(g.proposals.held, p.copied())
	g.proposals.bytes += len(p.Data)
	return nil
}

func (ps *proposals) admit(p Proposal) error {
	switch maxBytes := ps.g.store.journal.MaxRecord(); {
	case ps.g.failed != nil:
		return ps.g.failed
	case !ps.g.election.leading:
		return ErrNotLeading
	case len(p.Data) > maxBytes: // the journal would refuse it, and that ends the group
		return fmt.Errorf("%d bytes are more than the %d that storage.segmentBytes leaves: %w", len(p.Data), maxBytes, journal.ErrTooLarge)
	case p.Essential:
		return nil
	}
	s := ps.g.store
	err := s.CheckSpace()
	if err != nil && p.Promised && ps.g.HasPeers() && !s.Shortage() && s.hasReserve(len(p.Data)) {
		return nil
	}
	if err != nil && p.Admitted && s.takesAdmitted(len(p.Data), ps.g.HasPeers()) {
		return nil
	}
	return err
}

// offer makes an entry of a proposal, and reports whether it could. A leader that is being removed proposes nothing: it
// would not learn the outcome.
func (ps *proposals) offer(p Proposal) bool {
	defer ps.g.endIfUnreadable()
	switch g := ps.g; {
	case g.members.leaving || g.solo.change != nil:
		return false
	case g.solo.on:
		g.solo.propose(p)
	case g.raw.Propose(p.Data) != nil:
		return false
	default:
		p.Buffer.Free() // raft has a copy
	}
	ps.pending = append(ps.pending, pending{term: ps.g.log.hard.GetTerm(), bytes: len(p.Data), tag: p.Tag})
	ps.bytes += len(p.Data)
	ps.g.writes.durability = min(ps.g.writes.durability, p.Durability)
	return true
}

// resume proposes the held proposals when raft takes them again.
func (ps *proposals) resume() (resumed bool) {
	for ; len(ps.held) > 0 && ps.offer(ps.held[0]); resumed = true {
		ps.bytes -= len(ps.held[0].Data)
		ps.held[0] = Proposal{}
		ps.held = ps.held[1:]
	}
	return resumed
}

// take returns the tag of the proposal that became the next entry with data; nil if it is another replica's.
func (ps *proposals) take(term uint64) any {
	if len(ps.pending) == 0 || ps.pending[0].term != term && !bugs.MatchByOrder {
		return nil
	}
	return ps.pop()
}

func (ps *proposals) pop() any {
	p := ps.pending[0]
	ps.pending[0] = pending{}
	ps.pending = ps.pending[1:]
	ps.bytes -= p.bytes
	return p.tag
}

// dropOutdated drops the proposals of earlier terms than that of an entry that is about to be applied.
func (ps *proposals) dropOutdated(e *raftpb.Entry) {
	for len(ps.pending) > 0 && ps.pending[0].term < e.GetTerm() {
		if bugs.MatchByOrder || bugs.KeepProposals && len(e.Data) == 0 {
			return
		}
		ps.g.machine.Dropped(ps.pop(), ErrNotLeading)
	}
}

func (ps *proposals) dropPending(err error) {
	for len(ps.pending) > 0 {
		ps.g.machine.Dropped(ps.pop(), err)
	}
}

func (ps *proposals) dropHeld(err error) {
	held := ps.held
	ps.held = nil
	for _, p := range held {
		ps.bytes -= len(p.Data)
		ps.g.machine.Dropped(p.Tag, err)
	}
}
