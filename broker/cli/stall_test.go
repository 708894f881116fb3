package cli

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowStreamsSucceedAndStalledOnesEnd(t *testing.T) {
	for pause, stalls := range map[time.Duration]bool{stallTimeout - time.Second: false, stallTimeout + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // for the steps that were given up
			slowly := onWrite(func() { time.Sleep(pause) })
			pieces := func() io.Reader {
				return io.MultiReader(strings.NewReader("a"), strings.NewReader("b"), strings.NewReader("c"))
			}
			read, readErr := io.ReadAll(watchReader(t.Context(), "the source", io.TeeReader(pieces(), slowly)))
			written, writeErr := io.Copy(watchedWriter{t.Context(), slowly}, pieces())
			if (readErr != nil) != stalls || (writeErr != nil) != stalls || !stalls && (string(read) != "abc" || written != 3) {
				t.Errorf("pauses of %v: read %q, %v; wrote %d, %v", pause, read, readErr, written, writeErr)
			}
		})
	}
}
