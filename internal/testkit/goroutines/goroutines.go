// Package goroutines counts goroutines, for tests of endpoints whose connections are parked. The runtime does not signal that a goroutine has
// ended: a waiting test counts again whenever another one has run.
package goroutines

import (
	"runtime"
	"testing"
	"time"
)

// exitTimeout is how long a goroutine may take to end that has nothing to do.
const exitTimeout = 20 * time.Second

// AtMost returns a wait until there are at most so many more goroutines than at the time of the call.
func AtMost(t testing.TB, more int) (wait func()) {
	before := runtime.NumGoroutine()
	return func() {
		t.Helper()
		for until := time.Now().Add(exitTimeout); runtime.NumGoroutine() > before+more; runtime.Gosched() {
			if time.Now().After(until) {
				t.Fatalf("%d goroutines, %d before", runtime.NumGoroutine(), before)
			}
		}
	}
}
