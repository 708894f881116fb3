package body

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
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

func TestCacheKeepsTheNewestEntriesThatFit(t *testing.T) {
	var c cache
	for index := range uint64(10) {
		c.add(cachedEntry{index: index + 1, size: 100})
	}
	var dropped []uint64
	c.trim(350, func(e cachedEntry) { dropped = append(dropped, e.index) })
	if want := []uint64{7, 6, 5, 4, 3}; !slices.Equal(dropped, want) || c.find(7) != nil || c.find(8) == nil {
		t.Errorf("the entries %v are dropped, want %v", dropped, want)
	}
}

// Outlines stay within their allowance, a reader without any gets some, and the count returns to zero.
func TestOutlinesChurn(t *testing.T) {
	random, one := seed.Rand(t), new(raftgroup.Outline)
	limit := 2 * guaranteed * one.Bytes()
	shared := &Allowance{Limit: func() int64 { return limit }}
	readers := []*outlines{{shared: shared}, {shared: shared}}
	for step := range 4000 {
		all, index := readers[step/2000], uint64(random.IntN(1000))
		if random.IntN(4) == 0 {
			all.remove(index)
		} else if all.add(index, one); all.byIndex[index] == nil {
			t.Fatalf("step %d: the new outline is missing", step)
		}
		have := int64(len(readers[0].byIndex)+len(readers[1].byIndex)) * one.Bytes()
		if shared.used.Load() != have || have > limit+limit/guaranteed+one.Bytes() {
			t.Fatalf("step %d: %d bytes are counted, and %d of %d are held", step, shared.used.Load(), have, limit)
		}
	}
	for _, all := range readers {
		all.reset()
	}
	if n := shared.used.Load(); n != 0 {
		t.Errorf("%d bytes are left", n)
	}
}
