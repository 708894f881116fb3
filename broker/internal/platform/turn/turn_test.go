package turn

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyWorkEndsATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(real time.Time) { epoch = real }(epoch)
		epoch = time.Now()
		const request = length / 5
		var turn Turn
		for i := 1; i <= 1000; i++ {
			turn.Resume()
			time.Sleep(request)
			if got, want := turn.Pause(), i%5 == 0; got != want {
				t.Fatalf("request %d: yielded is %v, want %v", i, got, want)
			}
			time.Sleep(time.Duration(i) * 7 * time.Millisecond) // the client is silent, also while the clock wraps around
		}
		turn.Resume()
		for i := 1; i <= 20_000; i++ {
			time.Sleep(request)
			if got, want := turn.Yield(), i%5 == 0; got != want {
				t.Fatalf("pipelined request %d: yielded is %v, want %v", i, got, want)
			}
		}
	})
}

func TestHaltStopsOnlyBusyGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(real time.Time) { epoch = real }(epoch)
		epoch = time.Now()
		var light, busy atomic.Bool
		work := func(d time.Duration, done *atomic.Bool) {
			turn := Begin()
			time.Sleep(d)
			turn.Yield()
			done.Store(true)
		}
		Halt(func() {
			go work(length/2, &light)
			go work(length, &busy)
			time.Sleep(time.Second)
			if !light.Load() || busy.Load() {
				t.Errorf("during the halt, light work is done: %v; busy work: %v", light.Load(), busy.Load())
			}
		})
		if synctest.Wait(); !busy.Load() {
			t.Error("the busy goroutine has not gone on")
		}
	})
}

func TestPauseInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(real time.Time) { epoch = real }(epoch)
		epoch = time.Now()
		turn := Begin()
		time.Sleep(length)
		turn.PauseInPlace()
		if turn.Resume(); !turn.Yield() {
			t.Error("the turn is not over after the pause")
		}
		var done atomic.Bool
		Halt(func() {
			go func() { // ends after the halt
				time.Sleep(length)
				turn.PauseInPlace()
				done.Store(true)
			}()
			if time.Sleep(time.Second); done.Load() {
				t.Error("a busy goroutine has gone on during the halt")
			}
		})
		if synctest.Wait(); !done.Load() {
			t.Error("the busy goroutine has not gone on")
		}
	})
}
