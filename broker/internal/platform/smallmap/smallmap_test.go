package smallmap

import (
	"maps"
	"math/rand/v2"
	"testing"
)

// TestAgainstBuiltinMap: both have the same entries after random operations.
func TestAgainstBuiltinMap(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var f Map[uint32, int]
		want := make(map[uint32]int)
		keys := uint32(1 + rng.IntN(3*maxList))
		for step := range 500 {
			k := rng.Uint32N(keys)
			switch rng.IntN(8) {
			case 0, 1, 2:
				f.Set(k, step)
				want[k] = step
			case 3, 4:
				f.Delete(k)
				delete(want, k)
			case 5:
				for key := range f.All() { // the current key may be deleted
					if key%2 == 0 {
						f.Delete(key)
						delete(want, key)
					}
				}
			case 6:
				if rng.IntN(20) == 0 {
					f.Clear()
					clear(want)
				}
			}
			if got := maps.Collect(f.All()); !maps.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %v, want %v", seed, step, got, want)
			}
			if got := f.Get(k); got != want[k] {
				t.Fatalf("seed %d, step %d: %d is %d, want %d", seed, step, k, got, want[k])
			}
		}
	}
}
