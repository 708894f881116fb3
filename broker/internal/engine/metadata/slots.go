package metadata

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
)

// Slots returns the slot tables; nil while the data directory has its first shards.
func (s *Store) Slots() *slot.Layout {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.slots
}

// AddShards stores the slot table for a higher number of shards. Current is the layout
// that is in force. No shard may run, and no other change be made: the table takes effect at the next start.
func (s *Store) AddShards(ctx context.Context, current *slot.Layout, shards int) error {
	next, err := current.Grow(shards, s.Revision())
	if err != nil {
		return err
	}
	return s.writer().whileLeading(ctx, func() error { return s.writer().commit(ctx, slotsEntry(next)) })
}

func slotsEntry(l *slot.Layout) []byte { return l.Append([]byte{kindSlots}) }
