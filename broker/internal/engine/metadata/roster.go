package metadata

import (
	"cmp"
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Roster returns the members of the cluster; the zero Roster if the node never had peers. It takes no lock.
func (s *Store) Roster() membership.Roster {
	if r := s.roster.Load(); r != nil {
		return *r
	}
	return membership.Roster{}
}

// HasRoster reports whether the node is or was a member of a cluster. It takes no lock.
func (s *Store) HasRoster() bool { return s.roster.Load() != nil }

// ProposeRoster proposes a roster without waiting for it; Roster shows whether it has taken effect.
func (s *Store) ProposeRoster(r membership.Roster) {
	s.loop.Do(func(g *raftgroup.Group) {
		g.Propose(raftgroup.Proposal{Data: rosterEntry(r), Essential: true, Tag: new(proposal)}) //nolint:errcheck,gosec // it is planned again
	})
}

// SetRoster stores a roster that was made from the present one.
func (s *Store) SetRoster(ctx context.Context, r membership.Roster) error {
	return s.writer().whileLeading(ctx, func() error { return s.writer().commitRoster(ctx, r) })
}

// WantMembers stores which nodes should be the members, if this node leads in a term and ctx has not ended.
func (s *Store) WantMembers(ctx context.Context, term uint64, voterSlots []membership.VoterSlot) error {
	s.change.Lock()
	defer s.change.Unlock()
	if err := cmp.Or(s.writer().beginChange(ctx), ctx.Err()); err != nil {
		return err
	}
	if term != s.plannedIn {
		return errNotLeading
	}
	r, err := s.Roster().Want(voterSlots)
	if err != nil {
		return errcode.Errorf(errcode.Precondition, "cannot change the members: %v", err)
	}
	return s.writer().commitRoster(ctx, r)
}

func (s writer) commitRoster(ctx context.Context, r membership.Roster) error {
	if err := s.commit(ctx, rosterEntry(r)); err != nil {
		return err
	}
	if !slices.EqualFunc(s.Roster().Wanted, r.Wanted, func(a, b membership.VoterSlot) bool { return a.Name == b.Name && a.Address == b.Address }) {
		return ErrOutdated
	}
	return nil
}

// Post has the goroutine that owns the group run a function, without waiting for it.
func (s *Store) Post(fn func(*raftgroup.Group)) { s.loop.Post(fn) }

func rosterEntry(r membership.Roster) []byte { return append([]byte{kindRoster}, r.Encode()...) }

// applyRoster applies a roster if it follows the present one. That of a checkpoint replaces any.
func (m machine) applyRoster(data []byte, restores bool) error {
	r, err := membership.Decode(data)
	if err != nil || !restores && !r.Follows(m.Roster()) {
		return err
	}
	level, err := feature.Parse(uint64(r.Level))
	if err != nil {
		return err
	}
	m.level.Store(uint32(max(level, m.FeatureLevel())))
	m.roster.Store(&r)
	return nil
}
