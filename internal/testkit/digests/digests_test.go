package digests

import "testing"

// witness counts errors in place of its test.
type witness struct {
	testing.TB
	errors int
}

func (w *witness) Error(...any) { w.errors++ }

func TestLoggerNoticesADifference(t *testing.T) {
	w := &witness{TB: t}
	tell := func(disk any, shard int, index uint64, digest string) {
		Logger(w, disk, nil).Debug("shard digest", "shard", shard, "index", index, "digest", digest, "when", "recovered")
	}
	tell("disk", 1, 7, "a")
	tell("disk", 1, 7, "a")
	tell("disk", 2, 7, "b")
	tell("disk", 1, 8, "b")
	tell("other disk", 1, 7, "b")
	if w.errors != 0 {
		t.Errorf("%d errors for equal states", w.errors)
	}
	if tell("disk", 1, 7, "b"); w.errors != 1 {
		t.Errorf("%d errors for a state that differs, want 1", w.errors)
	}
}
