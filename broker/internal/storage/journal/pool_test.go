package journal

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// Segments are taken and released while a steady number is in use. No file is given out twice, and the directory has no more
// files than those in use and the spare ones.
func TestPoolChurn(t *testing.T) {
	random := seed.Rand(t)
	for size := 1; size <= 100; size++ {
		fs := vfs.NewMemory()
		p := &pool{fs: fs, dir: "journal", size: 64, reserve: size % 4, logger: slog.New(slog.DiscardHandler), manual: true}
		p.change.L = &p.mu
		var used []*segment
		names := make(map[string]bool)
		for range 20 {
			for len(used) < size {
				s, err := p.take()
				if err != nil || names[s.name] {
					t.Fatalf("%d segments: took %+v: %v", size, s, err)
				}
				used, names[s.name] = append(used, s), true
			}
			for range 1 + random.IntN(min(size, 8)) {
				i, last := random.IntN(len(used)), len(used)-1
				p.recycle(used[i])
				used[i], used = used[last], used[:last]
			}
			files, err := fs.List("journal")
			if err != nil || len(p.files) > p.reserve+1 || len(files) != len(used)+len(p.files) {
				t.Fatalf("%d segments: %d files for %d used and %d spare ones: %v", size, len(files), len(used), len(p.files), err)
			}
		}
	}
}

// On a slow disk, a commit may wait long for the segment that is being prepared. That is not a lack of progress.
func TestPreparingASegmentCountsAsProgress(t *testing.T) {
	const writes = 5
	j := &Journal{pool: pool{fs: vfs.NewMemory(), dir: "journal", size: writes * zeroAtOnce, logger: slog.New(slog.DiscardHandler), manual: true}}
	j.pool.refill()
	j.pool.want()
	j.pool.prepare()
	if got := j.Steps(); got != writes {
		t.Errorf("%d steps, want %d", got, writes)
	}
}

// A busy journal releases several segments at a time. It must then need no new file, which it would fill with zeros first.
func TestReleasedFilesReplaceNewOnes(t *testing.T) {
	p := &pool{fs: vfs.NewMemory(), dir: "journal", size: 64, reserve: defaultSpares, logger: slog.New(slog.DiscardHandler)}
	p.change.L = &p.mu
	for round := range 5 {
		var used []*segment
		for range maxSurplus {
			p.refill()
			s, err := p.take()
			if err != nil || round > 0 && !s.written {
				t.Fatalf("round %d: took %+v: %v", round, s, err)
			}
			used = append(used, s)
		}
		for _, s := range used {
			p.recycle(s)
		}
	}
	for range surplusSeconds {
		p.trim()
	}
	files, err := p.fs.List("journal")
	if err != nil || len(files) != p.reserve+1 || slices.ContainsFunc(p.files, func(s *segment) bool { return !s.written }) {
		t.Errorf("an idle journal keeps %q: %v", files, err)
	}
}
