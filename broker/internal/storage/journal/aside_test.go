package journal_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// After a power loss at any step the journal is whole, damaged or empty: an older one would have forgotten votes.
func TestSetAsideNeverLeavesAnOlderJournal(t *testing.T) {
	const segment, entries = 4 << 10, 12
	disk := vfstest.NewCrash()
	j := open(t, disk, "log", segment)
	for i := range uint64(entries) {
		add(t, j, i, strings.Repeat("x", segment/4))
	}
	closed(t, j)
	count := func(disk vfs.FS, dir string) (int, error) {
		j, err := journal.Open(journal.Options{FS: disk, Dir: dir, SegmentBytes: segment, Manual: true})
		if err != nil {
			return 0, err
		}
		defer closed(t, j)
		return len(replay(t, j)), nil
	}
	disk.Before = func(op vfstest.Op, name string) {
		for seed := range uint64(16) {
			if n, err := count(disk.PowerLoss(seed), "log"); n != 0 && n != entries || err != nil && !errors.As(err, new(*journal.DamageError)) {
				t.Fatalf("before %s of %s: %d entries, %v", op, name, n, err)
			}
		}
	}
	if err := journal.SetAside(disk, "log", "aside"); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]int{"log": 0, "aside": entries} {
		if n, err := count(disk.Durable(), dir); n != want || err != nil {
			t.Errorf("%s has %d entries, want %d: %v", dir, n, want, err)
		}
	}
}
