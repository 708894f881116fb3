package metadata

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// proposal is one entry on its way through the log.
type proposal struct {
	entry   []byte
	command *plannedCommand // in the entry; nil for none
	tenure  uint64          // in which it was planned
	done    chan error
}

// A writer is a Store as it plans changes, has them committed and brings them into force. It runs on the goroutines of the callers and of Follow.
type writer struct{ *Store }

func (s *Store) writer() writer { return writer{s} }

// commit writes an entry of the log, and returns when it is in force. It follows beginChange.
func (s writer) commit(ctx context.Context, entry []byte) error {
	return s.commitProposal(ctx, &proposal{entry: entry})
}

func (s writer) commitProposal(ctx context.Context, p *proposal) error {
	p.tenure, p.done = s.plannedIn, make(chan error, 1)
	if !s.loop.Do(func(g *raftgroup.Group) { s.propose(g, p) }) {
		return errcode.ErrClosed
	}
	s.committing.Store(true)
	err := <-p.done
	s.committing.Store(false)
	if s.CountChangeStep(); err != nil {
		return err
	}
	s.install(ctx)
	return nil
}

// propose runs on the owner of the group. It proposes a plan only in the leadership in which the plan was made: another leader may
// have changed the catalogue since.
func (s writer) propose(g *raftgroup.Group, p *proposal) {
	s.awaited = p
	switch {
	case p.tenure != s.tenure.Load():
		machine(s).answer(errNotLeading)
	case syncs.Closed(s.stop) && g.HasPeers():
		machine(s).answer(errcode.ErrClosed)
	default:
		if err := g.Propose(raftgroup.Proposal{Data: p.entry, Essential: true, Tag: p}); err != nil {
			machine(s).answer(p.refusal(err))
		}
	}
}

// answer ends the wait for a proposal, if there is one. Should its entry be applied later, Follow installs it.
func (m machine) answer(err error) {
	if m.awaited != nil {
		m.awaited.done <- err
		m.awaited = nil
	}
}

// refusal returns the error for the caller when the group has refused or dropped the proposal.
func (p *proposal) refusal(err error) error {
	switch {
	case errors.Is(err, raftgroup.ErrNotLeading):
		return errNotLeading
	case errors.Is(err, raftgroup.ErrUnknownOutcome):
		return errDeposed
	case errors.Is(err, journal.ErrTooLarge):
		return errcode.Errorf(errcode.Unavailable, "change of %d bytes does not fit into a segment of the log: send fewer objects at a time, or raise storage.segmentBytes", len(p.entry))
	}
	return errcode.Errorf(errcode.Unavailable, "change could not be stored: %v", err)
}
