package collector

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALargeAllocationNearTheLimitCollects(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	for _, c := range []struct {
		limit    int64
		bytes    int
		collects bool
	}{
		{math.MaxInt64, 1 << 30, false},
		{230 << 20, 16 << 20, false},
		{230 << 20, 230 << 20, true},
		{900 << 20, 900 << 20, false},
		{900 << 20, 980 << 20, true},
	} {
		debug.SetMemoryLimit(c.limit)
		measuring.collected = time.Time{}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		mayAllocateLocked(int64(c.bytes), 0, 0)
		runtime.ReadMemStats(&after)
		if got := after.NumForcedGC > before.NumForcedGC; got != c.collects {
			t.Errorf("%d bytes under a limit of %d: collects is %v", c.bytes, c.limit, got)
		}
	}
}

func TestAllocationWithoutRoomWaitsOnlyBriefly(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(minBytes))
	synctest.Test(t, func(t *testing.T) {
		measuring.collected, measuring.passed = time.Time{}, time.Time{} // the bubble has its own clock
		began := time.Now()
		if n := cap(Bytes(minBytes)); n != minBytes || time.Since(began) != entryTimeout {
			t.Errorf("got %d bytes after %v", n, time.Since(began))
		}
	})
}
