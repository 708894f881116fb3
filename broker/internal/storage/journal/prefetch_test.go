package journal_test

import (
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// A meteredDisk counts the reads of the files that it has created.
type meteredDisk struct {
	*vfstest.Faulty
	reads, bytes atomic.Int64
}

func (d *meteredDisk) Create(name string) (vfs.File, error) {
	f, err := d.Faulty.Create(name)
	return meteredFile{f, d}, err
}

type meteredFile struct {
	vfs.File
	disk *meteredDisk
}

func (f meteredFile) ReadAt(p []byte, at int64) (int, error) {
	f.disk.reads.Add(1)
	f.disk.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, at)
}

func TestPrefetchReadsDirectWritesOnce(t *testing.T) {
	const segmentBytes = 640 << 10 // two and a half windows
	disk := &meteredDisk{Faulty: vfstest.NewFaulty(vfs.NewMemory())}
	s := &scribe{T: t, journal: open(t, disk, "log", segmentBytes)}
	bySegment := make(map[uint64][]journal.Position)
	for s.journal.Newest() < 3 {
		at, _ := s.write(3000)
		bySegment[at.Segment] = append(bySegment[at.Segment], at)
	}
	for _, c := range []struct {
		name         string
		segment      uint64
		reads, bytes int64
	}{
		{"a segment that was written through the cache", 1, 0, 0},
		{"a segment with direct writes", 2, 3, segmentBytes},
		{"the same segment again", 2, 0, 0},
	} {
		disk.reads.Store(0)
		disk.bytes.Store(0)
		for _, at := range bySegment[c.segment] {
			s.journal.Prefetch(at)
		}
		if reads, bytes := disk.reads.Load(), disk.bytes.Load(); reads != c.reads || bytes != c.bytes {
			t.Errorf("%s: %d reads of %d bytes, want %d of %d", c.name, reads, bytes, c.reads, c.bytes)
		}
	}
}
