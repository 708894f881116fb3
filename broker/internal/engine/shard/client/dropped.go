package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// The record that drops a virtual host has only its name. So a cluster gives the name to a new one only when every shard has
// dropped the old data: a shard that had no leader in between would otherwise hand it to the new virtual host.

// droppedInterval is the longest time between two looks of AwaitDropped.
const droppedInterval = raftgroup.TickInterval

// AwaitDropped waits until no shard has data under the names of virtual hosts, unless the catalogue has them. That needs a
// leader of each shard. It fails with errcode.Unavailable when ctx ends.
func (st *Store) AwaitDropped(ctx context.Context, names []string) error {
	for _, s := range st.shards {
		current := false
		for pause := time.Millisecond; ; pause = min(2*pause, droppedInterval) {
			current = current || st.CatchUp(ctx, s) == nil
			dropped := false
			if current && s.Ask(func(s *shard.Shard) { dropped = !slices.ContainsFunc(names, s.Replica.HasDeletedData) }) && dropped {
				break
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return errcode.Errorf(errcode.Unavailable, "cannot create a vhost while shard %d may have data of a deleted one of its name: the shard needs a leader", s.Number())
			case <-st.Done():
				return errcode.ErrClosed
			}
		}
	}
	return nil
}

// Drop deletes the data of a virtual host in every shard, and returns a function that waits until that is durable.
// Operations that are posted to a shard after Drop has returned run after the deletion.
func (h *Host) Drop() (wait func() error) { return drop(h.State(), h.store.shards...) }

func drop(h *state.Host, shards ...*Shard) (wait func() error) {
	h.Delete()
	done := make(chan error, len(shards))
	for _, s := range shards {
		s.Post(shard.DropOp(s.Shard, h, func(err error) { done <- err }))
	}
	return func() (err error) {
		for range shards {
			err = errors.Join(err, <-done)
		}
		return err
	}
}

// DropOrphans writes the deletions that the catalogue has and the shards lack, at a start without peers.
func (st *Store) DropOrphans() error {
	var waits []func() error
	for _, s := range st.shards {
		s.Ask(func(*shard.Shard) {
			for _, h := range s.Replica.Hosts() {
				if !h.Declared() {
					waits = append(waits, drop(h, s))
				}
			}
			for q := range s.Queues {
				if q.IsOrphan() {
					q.Removal().Close()
				}
			}
		})
	}
	for _, wait := range waits {
		if err := wait(); err != nil {
			return fmt.Errorf("remains of a deleted virtual host: %w", err)
		}
	}
	st.Replicas().ForgetOrphans()
	return nil
}
