package journal_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func TestPairing(t *testing.T) {
	const small, bulk, huge = 100, 32 << 10, 256 << 10
	four := []int{bulk, bulk, bulk, bulk}
	smalls := func(n int) [][]int { return slices.Repeat([][]int{{small}}, n) }
	for name, c := range map[string]struct {
		bursts [][]int // sizes of appends that are under way together
		waits  int     // how many times an append waits in vain
	}{
		"three siblings":               {[][]int{four[:3], {bulk}}, 0},
		"small siblings":               {[][]int{{small, small, small, small}, {bulk}}, 0},
		"four siblings":                {[][]int{four, {bulk}}, 1},
		"a pair keeps the credit":      {[][]int{four, {bulk, bulk}, {bulk}}, 1},
		"a small append ends it":       {[][]int{four, {bulk, small}, {bulk}}, 0},
		"other sizes do not wait":      {[][]int{four, {small}, {huge}}, 0},
		"siblings are forgotten":       {slices.Concat([][]int{four}, smalls(32), [][]int{{bulk}}), 0},
		"a vain wait is not repeated":  {[][]int{four, {bulk}, four, {bulk}}, 1},
		"until many commits have gone": {slices.Concat([][]int{four, {bulk}}, smalls(100), [][]int{four, {bulk}}), 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j, began, index := open(t, vfstest.NewCrash(), "log", 4<<20), time.Now(), uint64(0)
				for _, burst := range c.bursts {
					done := make(chan error) // holds the first commit up until all appends are made
					for _, size := range burst {
						index++
						j.Append([]journal.Record{entry(index, strings.Repeat("x", size))}, func(_ []journal.Position, err error) { done <- err })
						synctest.Wait()
					}
					for range burst {
						if err := <-done; err != nil {
							t.Error(err)
						}
					}
					synctest.Wait()
				}
				if got, want := time.Since(began), time.Duration(c.waits)*time.Millisecond; got != want {
					t.Errorf("the appends took %v, want %v", got, want)
				}
			})
		})
	}
}
