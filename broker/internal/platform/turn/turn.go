// Package turn keeps the goroutines of busy clients from delaying all others. The readers of all protocols and the admin API use it.
//
// The runtime lets a goroutine run for 10 ms before the next one, and a goroutine that calls a shard and gets its reply at once does not
// even lose its place. With a hundred such clients on two processors, each step of another client's request would wait half a second.
package turn

import (
	"runtime"
	"sync/atomic"
	"time"
)

// length is how long a goroutine works before the others have their turn. A yield costs some microseconds.
const length = 400 * time.Microsecond

// A Turn measures the work of one goroutine since it last yielded. The goroutine calls Resume and Pause in alternation. The zero value is
// paused.
//
// Every connection has one, so it is small: it counts ticks, and wraps around after a second, which at worst skips one yield.
type Turn struct {
	ticks uint16 // while paused, the work so far; otherwise, the time of the clock minus the work so far
}

const tick = 16 * time.Microsecond

var epoch = time.Now()

func now() uint16 { return uint16(time.Since(epoch) / tick) }

// halted is not nil during Halt, whose end closes it.
var halted atomic.Pointer[chan struct{}]

// Halt calls a function while the goroutines of busy clients stand still: each waits at the end of its turn. Those that do little
// go on. Only one goroutine may call it.
func Halt(f func()) {
	done := make(chan struct{})
	halted.Store(&done)
	defer close(done)
	defer halted.Store(nil)
	f()
}

// IsHalted reports whether a Halt lasts.
func IsHalted() bool { return halted.Load() != nil }

// AwaitHalt waits for the end of a Halt, if there is one. It is for long work without a Turn.
func AwaitHalt() {
	if done := halted.Load(); done != nil {
		<-*done
	}
}

// Begin returns the Turn of a goroutine that begins to work.
func Begin() Turn { return Turn{ticks: now()} }

// Resume records that the goroutine begins to work.
func (t *Turn) Resume() { t.ticks = now() - t.ticks }

// Pause records that the goroutine may wait for its client from now on. If its turn is over, it yields, and reports that.
func (t *Turn) Pause() (yielded bool) {
	if t.ticks = now() - t.ticks; t.ticks < uint16(length/tick) {
		return false
	}
	t.ticks = 0
	if done := halted.Load(); done != nil {
		<-*done
	} else {
		runtime.Gosched()
	}
	return true
}

// PauseInPlace is Pause for a goroutine that will probably wait, so that the others run anyway. It yields only during Halt. A turn that
// is over stays over.
func (t *Turn) PauseInPlace() {
	if halted.Load() != nil {
		t.Pause()
		return
	}
	t.ticks = now() - t.ticks
}

// Yield lets the other goroutines run if the turn is over, and reports whether it was. It reads the clock, so call it for a request or a
// batch, not for each message.
func (t *Turn) Yield() (yielded bool) {
	yielded = t.Pause()
	t.Resume()
	return yielded
}
