package shard

import (
	"context"
	"time"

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
		var index uint64
		for pause := time.Millisecond; ; pause = min(2*pause, droppedInterval) {
			if index == 0 {
				index = s.readIndex(ctx)
			}
			dropped := false
			if index != 0 && s.Ask(func(s *Shard) { dropped = s.Group().Applied() >= index && s.lacks(names) }) && dropped {
				break
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return errcode.Errorf(errcode.Unavailable, "cannot create a vhost while shard %d may have data of a deleted one of its name: the shard needs a leader", s.number)
			case <-st.Done():
				return errcode.ErrClosed
			}
		}
	}
	return nil
}

// readIndex returns the commit index of the shard's leader; zero if none responds.
func (s *Shard) readIndex(ctx context.Context) uint64 {
	answer := make(chan uint64, 1)
	s.PostToGroup(func(g *raftgroup.Group) { g.ReadIndex(func(index uint64, _ error) { answer <- index }) })
	select {
	case index := <-answer:
		return index
	case <-ctx.Done():
	case <-s.store.Done():
	}
	return 0
}

// lacks reports whether the shard has no data of deleted virtual hosts with some names.
func (s *Shard) lacks(names []string) bool {
	for _, name := range names {
		if h := s.hosts[name]; h != nil && s.store.host(name) == nil && s.hasDataOf(h) {
			return false
		}
	}
	return true
}

// hasDataOf counts the retained and delayed messages of all shards, which are only counted together.
func (s *Shard) hasDataOf(h *Host) bool {
	for sess := range s.sessions {
		if sess.host == h {
			return true
		}
	}
	for _, p := range s.producers {
		if p.host == h {
			return true
		}
	}
	return h.RetainedCount() > 0 || h.Delayed() > 0
}
