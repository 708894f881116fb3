package journal_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// A replay that takes minutes logs its progress; a short one logs nothing.
func TestReplayReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		const segment = 1 << 20
		j, err := journal.Open(journal.Options{FS: vfstest.NewCrash(), Dir: "log", SegmentBytes: segment, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer closed(t, j)
		for i := range uint64(8) {
			add(t, j, i, strings.Repeat("x", segment/2))
		}
		for _, c := range []struct {
			each time.Duration // that a record takes
			want int
		}{{time.Millisecond, 0}, {6 * time.Second, 7}} {
			log.Reset()
			if err := j.Replay(0, func(journal.Record, journal.Position) error {
				time.Sleep(c.each)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if n := strings.Count(log.String(), "the journal is being replayed"); n != c.want {
				t.Errorf("%v for a record: %d lines, wanted %d:\n%s", c.each, n, c.want, log.String())
			}
		}
	})
}
