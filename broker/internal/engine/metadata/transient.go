package metadata

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxEnded is how many transient objects one entry renews, or deletes beside their bindings.
const maxEnded = 100

// All returns the creation of every object of a kind, transient ones included, in dependency order. An empty kind means all.
func (s *Store) All(kind object.Kind) []catalog.Change { return s.view(kind).All() }

// DeleteEnded deletes the transient objects whose lifetime has ended under the present leases. It fails unless this node leads.
func (s *Store) DeleteEnded(ended func(*catalog.Lifetime, visibility.Leases) bool) error {
	var deletions []object.Change
	err := s.writer().whileLeading(context.Background(), func() error {
		s.mu.RLock()
		defer s.mu.RUnlock()
		leases := s.Leases()
		deletions = s.state.Ended(func(l *catalog.Lifetime) bool { return ended(l, leases) })
		return nil
	})
	for some := range slices.Chunk(deletions, maxEnded) { // other changes take their turns in between
		err = s.writer().whileLeading(context.Background(), func() error {
			defer s.writer().deleteAllUnbound()
			return s.ApplyHeld(some)
		})
		if err != nil {
			break
		}
	}
	return err
}

// Renew lets the transient objects whose lifetime is due depend on other processes. It fails unless this node leads.
func (s *Store) Renew(due func(*catalog.Lifetime) bool, processes []uint64) error {
	var keys []object.Key
	err := s.writer().whileLeading(context.Background(), func() error {
		s.mu.RLock()
		defer s.mu.RUnlock()
		keys = s.state.Renewable(due)
		return nil
	})
	for some := range slices.Chunk(keys, maxEnded) {
		err = s.writer().whileLeading(context.Background(), func() error { return s.writer().renew(some, processes) })
		if err != nil {
			break
		}
	}
	return err
}

func (s writer) renew(keys []object.Key, processes []uint64) error {
	s.mu.RLock()
	command, err := s.state.Renewal(keys, processes)
	s.mu.RUnlock()
	if err == nil && command != nil {
		err = s.commitCommand(context.Background(), commandEntry(command), command)
	}
	return err
}
