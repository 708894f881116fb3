package syncs_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

func TestTimeoutEndsEachWaitOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 10 * time.Second
		timeout := syncs.NewTimeout(length)
		var waits sync.WaitGroup
		for _, delay := range []time.Duration{0, 1, 99, 100, 101, 150, 5000, 10_000, 10_100, 60_000} {
			waits.Go(func() {
				<-time.After(delay * time.Millisecond)
				began := time.Now()
				<-timeout.Begin()
				if took := time.Since(began); took < length || took > length+length/100 {
					t.Errorf("the wait that began after %d ms took %v", delay, took)
				}
			})
		}
		waits.Wait()
	})
}

func TestTimeoutSharesATimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timeout := syncs.NewTimeout(time.Second)
		first := timeout.Begin()
		<-time.After(9 * time.Millisecond)
		if timeout.Begin() != first {
			t.Error("two waits within a hundredth of the length have two timers")
		}
	})
}
