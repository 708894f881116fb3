package shard

import (
	"iter"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
)

// When shards are added, some slots go to the new ones (package slot). Of the data of such a slot only retained messages move
// (misplaced.go). Queues, sessions with their wills, producers, delayed messages, deduplication entries and parts of transactions
// stay in their shard until they end.

// Slots returns the slot tables.
func (st *Store) Slots() *slot.Layout { return st.slots }

// shardOfQueue returns the shard of a declared queue. Its id is the revision of the catalogue that created it.
func (st *Store) shardOfQueue(vhost, name string, id uint64) *Shard {
	return st.shards[st.slots.ShardAt(Hash(vhost, name), id)]
}

// ShardsEverFor yields the shards that ShardFor has ever returned for a name, oldest first.
func (st *Store) ShardsEverFor(vhost, name string) iter.Seq[*Shard] {
	return func(yield func(*Shard) bool) {
		for number := range st.slots.History(Hash(vhost, name)) {
			if !yield(st.shards[number]) {
				return
			}
		}
	}
}

// idsPerGeneration is the size of the range from which the shards of one slot table give ids.
const idsPerGeneration = 1 << 52

// firstID returns the id after which a shard numbers sessions and producers. Shards count in steps of the number of shards, so
// their ids differ under one slot table. Each table has a range of its own, above the ids that were given in other steps.
func (st *Store) firstID(shard int) uint64 {
	start, count := uint64(st.slots.Generation())*idsPerGeneration, uint64(st.slots.Shards())
	return sessionQueueBit | (start - start%count + uint64(shard))
}
