package churn

import (
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// Keys selects the keys that a benchmark uses.
type Keys uint8

const (
	Rising  Keys = iota // 1, 2, 3 and so on
	Cycling             // from zero to below twice the size, so that their values can be made beforehand
)

// Benchmark measures a structure of a size in which the oldest key is replaced again and again: the time of an Add, a Has
// and a Remove together, and the heap for each key. It runs as a sub-benchmark with a name.
func Benchmark(b *testing.B, name string, size int, keys Keys, create func() Structure) {
	b.Run(name, func(b *testing.B) {
		key := func(i int) int {
			if keys == Rising {
				return 1 + i
			}
			return i % (2 * size)
		}
		copies := max(1, 50_000/size) // so that small structures outweigh the noise
		all := make([]Structure, copies)
		for i := range all {
			all[i] = create()
		}
		before := float64(heap.Live())
		for _, s := range all {
			for i := range size {
				s.Add(key(i))
			}
		}
		bytes := (float64(heap.Live()) - before) / float64(size*copies)
		s := all[0]
		for i := 0; b.Loop(); i++ {
			if s.Has != nil && !s.Has(key(i)) {
				b.Fatalf("key %d is missing", key(i))
			}
			s.Remove(key(i))
			s.Add(key(i + size))
		}
		b.ReportMetric(bytes, "B/key")
	})
}

// Map returns a built-in map as a Structure for Benchmark, with the keys and values of the structure that it is compared with.
func Map[K comparable, V any](key func(int) K, value func(int) V) Structure {
	var m map[K]V
	return Structure{
		Add: func(k int) {
			if m == nil {
				m = make(map[K]V)
			}
			m[key(k)] = value(k)
		},
		Remove: func(k int) { delete(m, key(k)) },
		Has: func(k int) bool {
			_, ok := m[key(k)]
			return ok
		},
	}
}
