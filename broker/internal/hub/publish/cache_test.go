package publish

import (
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// A publisher uses a window of keys that moves on. Each lookup gives the route of its exchange and key, the same one until
// the cache is emptied; the cache stays within its bound, and is emptied seldom.
func TestCacheAgainstMap(t *testing.T) {
	random := seed.Rand(t)
	run := func(window, lookups int) {
		var (
			c    cache
			b    batch.Batch
			last *Route
		)
		model, clears := make(map[[2]string]*Route), uint64(0)
		for i := range lookups {
			n := i/4 + random.IntN(window)
			exchange, key := strconv.Itoa(n%3), strconv.Itoa(n)
			if last = c.find(&b, last, []byte(exchange), []byte(key)); c.clears != clears {
				clear(model)
				clears = c.clears
			}
			if want := model[[2]string{exchange, key}]; last.Exchange != exchange || last.asked != key || want != nil && last != want {
				t.Fatalf("window %d, lookup %d: key %s of exchange %s has the route %+v", window, i, key, exchange, last)
			}
			if last.cached {
				model[[2]string{exchange, key}] = last
			}
			if c.size != len(model)+len(c.sources) || c.size > maxCachedRoutes || !last.cached && c.size < maxCachedRoutes {
				t.Fatalf("window %d, lookup %d: %d routes are counted as %d", window, i, len(model), c.size)
			}
		}
		if most := uint64(lookups / maxMisses); clears > most || clears < most/2 {
			t.Errorf("window %d: the cache was emptied %d times in %d lookups", window, clears, lookups)
		}
	}
	for window := 1; window <= 100; window++ {
		run(window, 500)
	}
	if testing.Short() {
		run(1000, 2*maxMisses)
	} else {
		run(1000, 1_000_000)
	}
}

func TestClearedRoutesAreNotKeptByAnother(t *testing.T) {
	var (
		c cache
		b batch.Batch
	)
	c.find(&b, nil, []byte("x"), []byte("1"))
	last := c.find(&b, nil, []byte("x"), []byte("2"))
	if c.clear(&b); len(last.source.routes) > 0 {
		t.Errorf("the last route keeps %d routes", len(last.source.routes))
	}
}

func TestCacheWithoutAnAccountIsBoundedInBytes(t *testing.T) {
	var b batch.Batch
	c, long := cache{maxBytes: maxUncountedBytes}, strings.Repeat("k", 1000)
	for i := range 2 * maxMisses { // the cache begins again meanwhile
		c.find(&b, nil, nil, []byte(long+strconv.Itoa(i%maxCachedRoutes)))
		if c.bytes > maxUncountedBytes+2*len(long) {
			t.Fatalf("the cache has %d bytes after %d lookups", c.bytes, i)
		}
	}
}
