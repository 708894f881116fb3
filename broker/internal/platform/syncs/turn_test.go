package syncs

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnEndsOnceByItsHolderOrItsTimeout(t *testing.T) {
	for held, releasesBeforeEnd := range map[time.Duration]int32{time.Second: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			var releases atomic.Int32
			turn := BeginTurn(time.Minute, func() { releases.Add(1) })
			time.Sleep(held) // of the bubble's clock
			before := releases.Load()
			turn.End()
			atEnd := releases.Load()
			time.Sleep(time.Hour)
			if before != releasesBeforeEnd || atEnd != 1 || releases.Load() != 1 {
				t.Errorf("a turn of %v has %d releases before its end, %d at it, and %d later", held, before, atEnd, releases.Load())
			}
		})
	}
}
