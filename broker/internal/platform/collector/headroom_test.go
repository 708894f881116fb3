package collector

import "testing"

func TestPercentFor(t *testing.T) {
	for live, want := range map[uint64]int{0: 350, 4 << 20: 350, 7 << 20: 200, 14 << 20: 100, 1 << 30: 100} {
		if got := percentFor(live, headroom); got != want {
			t.Errorf("with %d MB alive: %d %%, not %d", live>>20, got, want)
		}
	}
}

func TestWorthCollecting(t *testing.T) {
	for _, c := range []struct {
		allocated, held, live uint64
		want                  bool
	}{
		{0, 50 << 20, 20 << 20, true},
		{quiet, 50 << 20, 20 << 20, false},
		{0, 23 << 20, 20 << 20, false},
		{0, 6 << 20, 4 << 20, false},
		{0, 106 << 20, 100 << 20, false},
		{0, 107 << 20, 100 << 20, true},
		{0, 10 << 20, 20 << 20, false},
	} {
		h := heapHistory{quietLive: c.live}
		if got := h.worthCollecting(c.allocated, c.held, c.live); got != c.want {
			t.Errorf("%d allocated, %d held, %d live: %t", c.allocated, c.held, c.live, got)
		}
	}
}

// A burst that ends just after a collection seems to have left no garbage.
func TestGrowthDuringBurstIsCollectedOnce(t *testing.T) {
	h := heapHistory{quietLive: 2 << 20}
	for second, c := range []struct {
		allocated, held, live uint64 // in MiB
		want                  bool
	}{
		{50, 37, 34, false}, {50, 37, 34, true}, {50, 35, 35, false},
		{150, 110, 60, false}, {150, 110, 60, true}, {150, 100, 100, false},
		{150, 110, 100, true}, {250, 137, 134, false}, {250, 137, 134, true}, // a burst begins just after a collection
	} {
		if got := h.worthCollecting(c.allocated<<20, c.held<<20, c.live<<20); got != c.want {
			t.Errorf("second %d: %t", second, got)
		}
	}
}
