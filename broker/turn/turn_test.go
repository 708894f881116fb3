package turn

import (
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
