package metadata

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Only the leader makes changes, one at a time. Its tenure begins when it has applied all entries of earlier leaders, and
// until it ends only its own entries change the catalogue. So a plan is current as long as the tenure in which it was made
// lasts, and is not proposed afterwards.

var (
	errNotLeading = errcode.Errorf(errcode.Unavailable, "this node does not lead the metadata: nothing was changed")
	errDeposed    = errcode.Errorf(errcode.Unavailable, "this node has ceased to lead the metadata: the change may or may not take effect")
)

// IsDeposed reports whether a change has failed because this node does not lead, or ceased to meanwhile.
func IsDeposed(err error) bool { return errors.Is(err, errNotLeading) || errors.Is(err, errDeposed) }

// IsLeader reports whether this node makes changes.
func (s *Store) IsLeader() bool { return s.tenure.Load() != 0 }

// Term returns the term in which this node makes changes; zero while it makes none.
func (s *Store) Term() uint64 { return s.tenure.Load() }

// leading is raftgroup.GroupOptions.Leading.
func (m machine) leading(leads bool) {
	defer m.progress.Broadcast()
	if !leads {
		m.tenure.Store(0)
		m.answer(errDeposed) // without a quorum its outcome would never be known
		return
	}
	m.tenure.Store(m.group.Term())
	m.lead.Do(func() { close(m.leads) })
	m.wakeFollow()
}

// beginChange brings the running broker up to date, and fails unless this node leads; change is held.
func (s writer) beginChange(ctx context.Context) error {
	s.CountChangeStep()
	s.plannedIn = s.tenure.Load() // first: the entries of earlier leaders are queued by then
	s.install(ctx)
	if s.plannedIn == 0 {
		return errNotLeading
	}
	return nil
}

// whileLeading calls a function while no other change is made. It fails unless this node leads.
func (s writer) whileLeading(ctx context.Context, fn func() error) error {
	s.change.Lock()
	defer s.change.Unlock()
	if err := s.beginChange(ctx); err != nil {
		return err
	}
	return fn()
}

// Stop refuses further changes, and ends Follow. A change that is on its way to the log of a single node is completed; one
// that waits for peers fails.
func (s *Store) Stop() {
	close(s.stop)
	s.loop.Do(func(g *raftgroup.Group) {
		if g.HasPeers() {
			machine{s}.answer(errcode.ErrClosed)
		}
	})
}
