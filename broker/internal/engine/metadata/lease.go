package metadata

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Leases returns the leases as of the applied entries. They must not be changed. It takes no lock, so that no work on the
// catalogue delays a renewal.
func (s *Store) Leases() visibility.Leases {
	if l := s.leases.Load(); l != nil {
		return *l
	}
	return nil
}

// A leaseProposal is the tag of an entry with a lease. It is called if the entry is not made.
type leaseProposal func()

// ProposeLease proposes the record of a lease without waiting for it, if this node still leads in a term. If the group refuses
// it, its owner calls onRefused, which must not block.
func (s *Store) ProposeLease(term uint64, record visibility.Lease, onRefused func()) {
	s.loop.Do(func(g *raftgroup.Group) {
		p := raftgroup.Proposal{Data: record.Append([]byte{kindLease}), Essential: true, Tag: leaseProposal(onRefused)}
		if s.Term() == term && g.Propose(p) != nil {
			onRefused()
		}
	})
}

// ConfirmTerm asks a majority whether this node still leads in a term. If so, the owner of the group calls onConfirmed, which must
// not block.
func (s *Store) ConfirmTerm(term uint64, onConfirmed func()) {
	s.loop.Do(func(g *raftgroup.Group) {
		g.ReadIndex(func(_ uint64, err error) {
			if err == nil && s.Term() == term {
				onConfirmed()
			}
		})
	})
}

func (m machine) applyLease(index uint64, data []byte) error {
	record, err := visibility.DecodeLease(data)
	if err != nil {
		return err
	}
	leases := slices.Clone(m.Leases())
	leases.Apply(index, record)
	m.leases.Store(&leases)
	return nil
}

// ReadLeases has the owner of the group call done when Leases has all that was committed before the call; see raftgroup.Group.CatchUp.
func (s *Store) ReadLeases(done func(index uint64, err error)) {
	s.Post(func(g *raftgroup.Group) { g.CatchUp(done) })
}
