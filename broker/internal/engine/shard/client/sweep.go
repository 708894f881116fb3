package client

import (
	"context"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A publisher removes its deduplication entries before it ends. Some stay all the same: the entries of a deleted virtual host, and of a
// standalone node that crashed before it became a member. In a cluster no start can tell that they are void, so the leaders look for them.

// dedupSweepInterval is the time between two searches.
const dedupSweepInterval = time.Minute

func (st *Store) sweepDedup() {
	for syncs.Sleep(dedupSweepInterval, st.Done()) {
		if ended := st.endedPublishers(); len(ended) > 0 {
			for _, s := range st.shards {
				s.removeDedupOf(ended)
			}
			st.cluster.ephemerals.Taken().RemoveOf(ended)
		}
	}
}

// endedPublishers returns the ids of ended sessions and producers with entries in the shards that this node leads, or in its
// ephemeral.Taken. A publisher was committed before its entries, so replicas that catch up after an entry was seen have it, unless it has ended.
func (st *Store) endedPublishers() map[uint64]bool {
	ids := make(map[uint64]bool)
	st.cluster.ephemerals.Taken().Publishers(ids)
	for _, s := range st.shards {
		s.eachLedDedup(func(k record.DedupKey) { ids[k.Producer] = true })
	}
	if st.dropLiving(ids); len(ids) == 0 || st.CatchUpAll(context.Background()) != nil || !st.dropLiving(ids) {
		return nil
	}
	return ids
}

// dropLiving deletes the ids of the sessions, producers and queues that the node has. It returns false if the store has stopped.
func (st *Store) dropLiving(ids map[uint64]bool) bool {
	drop := func(s *shard.Shard) {
		maps.DeleteFunc(ids, func(id uint64, _ bool) bool {
			return s.Replica.Queues.Get(id) != nil || s.Replica.Clients.Producer(id) != nil
		})
	}
	for _, s := range st.shards {
		if len(ids) > 0 && !s.Ask(drop) {
			return false
		}
	}
	return true
}

func (s *Shard) eachLedDedup(fn func(record.DedupKey)) {
	if s.hasDedup.Load() && s.IsLeader() {
		s.Ask(func(s *shard.Shard) {
			for k := range s.Replica.Dedup.Table.Keys() {
				fn(k)
			}
		})
	}
}

func (s *Shard) removeDedupOf(publishers map[uint64]bool) {
	void := make(map[uint64][]record.MessageID)
	s.eachLedDedup(func(k record.DedupKey) {
		if publishers[k.Producer] {
			void[k.Producer] = append(void[k.Producer], k.MessageID)
		}
	})
	for id, list := range void {
		s.transport().write(s, nil, &record.Complete{Producer: id, Messages: list}, nil)
	}
}
