// Package slot assigns names to shards. The hash of a name selects one of a fixed number of slots, and a table gives the shard of
// each slot. So shards can be added to existing data: only the slots that the new shards take change their shard. The package
// does no I/O.
package slot

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
)

// MaxShards is the largest number of shards.
const MaxShards = 256

// minSlots is the smallest number of slots, at which the shares of MaxShards shards differ by a quarter at most.
const minSlots = 1024

// A Layout has every table that a data directory has had. It is immutable. A declared queue follows the table that was in force at
// its id, so queues stay where they are when shards are added; only retained messages move.
type Layout struct {
	tables []table // oldest first; all have the same number of slots
}

// A table gives the shard of each slot.
type table struct {
	after  uint64 // revision of the catalogue after which it is in force
	shards []uint8
}

func (t *table) shard(hash uint64) int { return int(t.shards[hash%uint64(len(t.shards))]) }

// count returns the number of shards: each has a slot.
func (t *table) count() int { return int(slices.Max(t.shards)) + 1 }

// Initial returns the layout of a data directory that has its first number of shards. The number of slots is a multiple of
// it, so that the shard of a name is its hash modulo the number of shards. That layout need not be stored.
func Initial(shards int) *Layout {
	first := table{shards: make([]uint8, (minSlots+shards-1)/shards*shards)}
	for slot := range first.shards {
		first.shards[slot] = uint8(slot % shards)
	}
	return &Layout{tables: []table{first}}
}

func (l *Layout) current() *table { return &l.tables[len(l.tables)-1] }

// Shards returns the number of shards.
func (l *Layout) Shards() int { return l.current().count() }

// Generation returns how often shards were added.
func (l *Layout) Generation() int { return len(l.tables) - 1 }

// Shard returns the shard of a name with a hash.
func (l *Layout) Shard(hash uint64) int { return l.current().shard(hash) }

// ShardAt returns the shard that a name had when the catalogue reached a revision.
func (l *Layout) ShardAt(hash, revision uint64) int {
	i := len(l.tables) - 1
	for i > 0 && revision <= l.tables[i].after {
		i--
	}
	return l.tables[i].shard(hash)
}

// History yields each shard that a name has had, oldest first.
func (l *Layout) History(hash uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		last := -1
		for i := range l.tables {
			shard := l.tables[i].shard(hash)
			if shard != last && !yield(shard) {
				return
			}
			last = shard
		}
	}
}

// Grow returns the layout with more shards, in force after a revision of the catalogue. Slots move to the new shards only, until
// the shares of all shards differ by one slot at most.
func (l *Layout) Grow(shards int, revision uint64) (*Layout, error) {
	switch has := l.Shards(); {
	case shards <= has:
		return nil, fmt.Errorf("there are %d shards already, and shards cannot be removed", has)
	case shards > MaxShards:
		return nil, fmt.Errorf("%d shards are more than the limit of %d", shards, MaxShards)
	}
	next := table{after: revision, shards: slices.Clone(l.current().shards)}
	shares := make([]int, shards)
	for _, shard := range next.shards {
		shares[shard]++
	}
	for slices.Max(shares)-slices.Min(shares) > 1 {
		from, to := slices.Index(shares, slices.Max(shares)), slices.Index(shares, slices.Min(shares))
		next.shards[bytes.LastIndexByte(next.shards, uint8(from))] = uint8(to)
		shares[from]--
		shares[to]++
	}
	return &Layout{tables: append(slices.Clip(l.tables), next)}, nil
}

// Hash spreads names over shards; it is part of the format of a data directory, so it is FNV-1a and not maphash.
func Hash(parts ...string) uint64 {
	h := uint64(14695981039346656037)
	for _, p := range parts {
		for i := range len(p) {
			h = (h ^ uint64(p[i])) * 1099511628211
		}
		h = (h ^ 0xff) * 1099511628211
	}
	return h
}
