package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
)

// A detached replica is the durable state of a shard in a store of its own, which has no node: no catalogue, configuration,
// clock, log or goroutine. It follows from a checkpoint and entries alone. All its virtual hosts and queues are orphans,
// and it has the positions of retained messages without their bodies.

// newReplica returns an empty detached replica of the shard.
func (s *Shard) newReplica() *Shard {
	st := &Store{slots: s.store.slots, clock: delay.NewClock(nil), orphans: make(map[string]*Host)}
	st.unknownHost = newHost(st, "")
	r := newShard(st, s.number)
	r.clientIDs = nil
	return r
}

// detached reports whether the store is that of a detached replica.
func (st *Store) detached() bool { return st.Node == nil }

// recovering reports whether the shard replays its log at a start.
func (s *Shard) recovering() bool { return s.clientIDs != nil }
