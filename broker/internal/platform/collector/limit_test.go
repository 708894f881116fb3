package collector

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGuardOfTheMemoryLimit(t *testing.T) {
	const limit, collection = 8 << 30, 300 * time.Millisecond
	for name, c := range map[string]struct {
		used, garbage int64
		collects      bool
		next          time.Duration
	}{
		"far from the limit":  {used: 1 << 30, next: time.Second},
		"nearer":              {used: 7 << 30, next: time.Second / 4},
		"at the limit":        {used: limit, garbage: 1 << 30, next: 2 * time.Millisecond},
		"beyond with garbage": {used: 9 << 30, garbage: 3 << 30, collects: true, next: time.Second / 2},
		"beyond without":      {used: 9 << 30, collects: true, next: 2 * collection},
	} {
		synctest.Test(t, func(t *testing.T) {
			collected := false
			g := guard{limit: limit, used: func() int64 { return c.used }, collect: func() {
				time.Sleep(collection)
				c.used, collected = c.used-c.garbage, true
			}}
			if next := g.check(); next != c.next || collected != c.collects {
				t.Errorf("%s: collected is %v, and the next check in %v; want %v and %v", name, collected, next, c.collects, c.next)
			}
		})
	}
}
