package metadata

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxEnded is how many transient objects one entry deletes, beside their bindings.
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
