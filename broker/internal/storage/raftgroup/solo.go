package raftgroup

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// solo runs the log of a leader without peers. Such a leader needs no quorum, so an entry is committed when it is written. Raft would
// only number the entries, but would copy each entry and send itself several messages. That takes a seventh of a busy node's CPU.
//
// A group goes solo when it leads, is its only member, and has applied all that raft has. From then on raft's node is out of date, and
// gets no calls that change it. Messages of other replicas are dropped: no other replica can lead, and none has a vote.
//
// Only a membership change ends that. Proposals are held from ChangeMembers on. When all entries are applied, a new node starts
// from the log and wins the present term again. The change is proposed after that node's first entry, and the held proposals follow.
// The log is the same as if raft had written it, and the machine leads without a break. A new term would be simpler, but would
// end the deliveries of all consumers whenever a cluster of one grows.
type solo struct {
	g        *Group
	on       bool
	last     uint64               // the index of the newest entry
	proposed []*raftpb.Entry      // since the last Advance
	buffers  []*Buffer            // of the entries that are not applied, oldest first; nil for an entry with memory of its own
	room     int                  // the capacity of those buffers
	change   *raftpb.ConfChangeV2 // waits for raft; nil for none
}

// spareRoom returns the capacity in bytes of a group's buffers from which it copies an entry that fills little of its buffer. Otherwise
// each of the small entries that wait for a slow disk could hold the memory of a large one.
func (s *solo) spareRoom() int { return int(s.g.log.memory.share(spareFraction, minRecent, maxRecent)) }

// begin goes solo if the group can. Raft has nothing to do.
func (s *solo) begin() {
	g := s.g
	if !s.on && !g.HasPeers() && g.election.leading && s.isSettled() && len(g.proposals.pending)+len(g.reads.requests) == 0 {
		s.on, s.last = true, g.log.last
	}
}

// isSettled reports whether all entries are written and applied.
func (s *solo) isSettled() bool {
	return len(s.proposed) == 0 && !s.g.Pending() && s.g.log.applied == s.g.log.last
}

// propose makes an entry of a proposal, whose buffer it takes.
func (s *solo) propose(p Proposal) {
	if b := p.Buffer; b != nil && (2*len(p.Data) >= cap(b.Data) || s.room+cap(b.Data) <= s.spareRoom()) {
		s.room += cap(b.Data)
	} else {
		p = p.copied()
	}
	s.last++
	s.buffers = append(s.buffers, p.Buffer)
	s.proposed = append(s.proposed, &raftpb.Entry{Term: s.g.log.hard.Term, Index: new(s.last), Data: p.Data})
}

// resume does the next step of a solo group or of its return to raft, and reports whether there was one.
func (s *solo) resume() bool {
	switch g := s.g; {
	case len(s.proposed) > 0:
		entries := s.proposed
		s.proposed = nil
		g.writes.writeInPieces(entries)
	case s.on && g.log.applied < g.log.last && !g.hold.on:
		s.applyNext()
	case s.change == nil || !s.isSettled():
		return false
	case s.on:
		s.on = false
		if err := s.restartRaft(); err != nil {
			g.fail(fmt.Errorf("group %d: start raft for a membership change: %w", g.id, err))
		}
	default:
		change := s.change
		s.change = nil
		g.members.propose(change)
	}
	return true
}

// applyNext applies the oldest entry that is written and not applied.
func (s *solo) applyNext() {
	g, buffer := s.g, s.buffers[0]
	s.buffers[0] = nil
	s.buffers = s.buffers[1:]
	e, err := g.log.entry(g.log.applied + 1)
	if err == nil {
		err = g.applyEntry(e)
	}
	if err != nil {
		g.fail(err)
		return
	}
	g.Digests.captureIfAsked()
	g.log.trimRecent(false) // a peer that joins later reads the entry from the journal
	if buffer != nil {
		s.room -= cap(buffer.Data)
		buffer.Free()
	}
}

// restartRaft gives the group a node that leads the present term. The node starts in the term before, and campaigns. That is safe
// because this replica has won the term, its vote is on the disk, and it is still the only voter.
func (s *solo) restartRaft() error {
	g, hard := s.g, s.g.log.hard
	g.log.hard = &raftpb.HardState{Term: new(hard.GetTerm() - 1), Commit: new(g.log.applied)}
	err := g.newRaft()
	if g.log.hard = hard; err != nil {
		return err
	}
	if err := g.raw.Campaign(); err != nil {
		return err
	}
	for g.raw.BasicStatus().RaftState != raft.StateLeader {
		if !g.raw.HasReady() {
			return errors.New("the only voter has not won its election")
		}
		for _, m := range g.raw.Ready().Messages { // they store the vote, and then count it
			g.deliver(m.Responses)
		}
	}
	return nil
}
