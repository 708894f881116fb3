package metadata

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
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
// it, its owner calls onRefused, which must not block. The feature level is feature.Forwarding at least.
func (s *Store) ProposeLease(term uint64, record visibility.Lease, onRefused func()) {
	s.writer().checkLevel(kindLease)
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
	if m.recovered && record.State == visibility.Ended && slices.Contains(leases, record) {
		m.countExclusiveQueues(record)
	}
	m.leases.Store(&leases)
	return nil
}

// An endedLease is the number of a lease, and how many exclusive queues it had at its end.
type endedLease struct {
	number          uint64
	exclusiveQueues int
}

// countExclusiveQueues counts at the entry that ends a lease, which precedes the deletion of the queues on every node.
// The lease's fence is in other logs, and a node that catches up may apply it after the deletion.
func (m machine) countExclusiveQueues(l visibility.Lease) {
	queues := m.state.Ended(func(life *catalog.Lifetime) bool { return life.Origin != 0 && life.Lease == l.Number })
	m.endedLeases.Store(l.Member, endedLease{l.Number, len(queues)})
}

// ExclusiveQueuesOf returns how many exclusive queues a member's newest ended lease had. It returns zero for an older lease, and if a
// snapshot has skipped the end. Like Leases, it does not wait for work on the catalogue.
func (s *Store) ExclusiveQueuesOf(l visibility.Lease) int {
	found, _ := s.endedLeases.Load(l.Member)
	if ended, ok := found.(endedLease); ok && ended.number == l.Number {
		return ended.exclusiveQueues
	}
	return 0
}

// ReadLeases has the owner of the group call done when Leases has all that was committed before the call; see raftgroup.Group.CatchUp.
func (s *Store) ReadLeases(done func(index uint64, err error)) {
	s.Post(func(g *raftgroup.Group) { g.CatchUp(done) })
}
