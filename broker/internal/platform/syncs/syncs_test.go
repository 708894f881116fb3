package syncs_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

func TestOfferDropsWhatDoesNotFit(t *testing.T) {
	c := make(chan int, 1)
	syncs.Offer(c, 1)
	syncs.Offer(c, 2)
	if got := <-c; got != 1 || len(c) != 0 {
		t.Errorf("got %d, and %d more", got, len(c))
	}
}

func TestSleepEndsWithStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, stop := time.Now(), make(chan struct{})
		time.AfterFunc(3*time.Second, func() { close(stop) })
		if !syncs.Sleep(2*time.Second, stop) || syncs.Sleep(2*time.Second, stop) || syncs.Sleep(0, stop) {
			t.Error("only the first sleep ends before stop")
		}
		if took := time.Since(start); took != 3*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

func TestAwaitEndsWithItsCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			changed syncs.Signal
			holds   atomic.Bool
		)
		closed := make(chan struct{})
		close(closed)
		if changed.Await(holds.Load, closed, nil) || changed.Await(holds.Load, nil, closed) {
			t.Error("a wait that was ended has succeeded")
		}
		time.AfterFunc(time.Second, changed.Broadcast)
		time.AfterFunc(2*time.Second, func() {
			holds.Store(true)
			changed.Broadcast()
		})
		if !changed.Await(holds.Load, nil, nil) || !holds.Load() {
			t.Error("the wait has ended before its condition")
		}
	})
}
