package body

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/seed"
)

// The cache has exactly the entries that were added last, however many are in use.
func TestCacheAgainstSlice(t *testing.T) {
	random := seed.Rand(t)
	for used := 1; used <= 100; used++ {
		var c cache
		var model []uint64 // oldest first
		for step := range 1000 {
			index := uint64(1 + step/10 + random.IntN(used))
			e := c.find(index)
			if (e != nil) != slices.Contains(model, index) || e != nil && e.index != index {
				t.Fatalf("%d in use: entry %d is %v, and the last ones are %v", used, index, e, model)
			}
			if e == nil {
				c.add(cachedEntry{index: index})
				model = append(model, index)
				model = model[max(0, len(model)-len(c.entries)):]
			}
		}
	}
}
