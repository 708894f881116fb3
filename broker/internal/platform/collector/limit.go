package collector

import (
	"cmp"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// ask has debug.SetMemoryLimit only return the limit.
const ask = -1

// stayWithin has the collector run more often before the process needs as much memory as limit returns. The limit may change, and
// 0 is any. A GOMEMLIMIT of the user's takes its place.
func stayWithin(limit func() int64) {
	first := limit()
	if fixed := debug.SetMemoryLimit(ask); fixed != math.MaxInt64 {
		first, limit = fixed, func() int64 { return fixed }
	}
	g := &guard{used: runtimeMemory(), collect: debug.FreeOSMemory}
	g.setLimit(first)
	crash.Go(func() { g.run(limit) }) // as long as the process lives
}

const (
	// tolerance is the fraction by which the runtime exceeds its limit in ordinary operation.
	tolerance = 64
	// fastestGrowth is how many bytes a second a guard expects the process to grow by at most.
	fastestGrowth = 4 << 30
)

// A guard enforces the runtime's memory limit. The runtime gives its limit up when the collector would need more than half of the
// processors, so clients that cause garbage fast enough could get the process killed. They wait for a collection instead.
type guard struct {
	soft    int64 // the runtime's limit
	limit   int64 // with the tolerance
	used    func() int64
	collect func()
}

func (g *guard) run(limit func() int64) {
	for {
		time.Sleep(g.check())
		g.setLimit(limit())
	}
}

// setLimit sets the limits of the runtime and of the guard; 0 is any.
func (g *guard) setLimit(bytes int64) {
	const anyBytes = math.MaxInt64 / 2
	bytes = min(cmp.Or(bytes, anyBytes), anyBytes)
	if bytes != g.soft {
		g.soft, g.limit = bytes, bytes+bytes/tolerance
		debug.SetMemoryLimit(bytes)
	}
}

// check collects if the limit is exceeded, and returns the time until the next check.
func (g *guard) check() time.Duration {
	room := g.limit - g.used()
	if room < 0 {
		began := time.Now()
		turn.Halt(func() {
			g.collect()
			if g.used() > g.limit { // the buffers in a sync.Pool outlast one collection
				g.collect()
			}
		})
		if room = g.limit - g.used(); room < 0 {
			return time.Since(began) // it is no garbage: consumers need half of the time to free it
		}
	}
	return min(max(time.Duration(float64(room)/fastestGrowth*float64(time.Second)), 2*time.Millisecond), time.Second)
}

// runtimeMemory returns a function that measures what the runtime's limit is about.
func runtimeMemory() func() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	return func() int64 {
		metrics.Read(samples)
		return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
	}
}
