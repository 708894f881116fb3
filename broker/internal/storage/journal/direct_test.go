package journal_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// A scribe appends numbered records, and remembers them as replay returns them.
type scribe struct {
	*testing.T
	journal *journal.Journal
	written []string
}

func (s *scribe) next(size int) journal.Record {
	r := entry(uint64(len(s.written)), strings.Repeat(string(rune('a'+len(s.written)%26)), size))
	s.written = append(s.written, fmt.Sprintf("%d:%s", r.Index, r.Data))
	return r
}

// write commits a record of a size, and reports whether that bypassed the cache.
func (s *scribe) write(size int) (at journal.Position, direct bool) {
	s.Helper()
	before, r := s.journal.Stats().Direct, s.next(size)
	return add(s.T, s.journal, r.Index, string(r.Data)), s.journal.Stats().Direct > before
}

// roll writes until the next segment has begun, and reports whether its first commit bypassed the cache.
func (s *scribe) roll() (direct bool) {
	s.Helper()
	for segment := s.journal.Newest(); s.journal.Newest() == segment; {
		_, direct = s.write(3000)
	}
	return direct
}

// reopen checks that a new process finds all records.
func (s *scribe) reopen(disk vfs.FS, dir string) {
	s.Helper()
	closed(s.T, s.journal)
	if got := replay(s.T, open(s.T, disk, dir, s.journal.SegmentBytes())); !slices.Equal(got, s.written) {
		s.Errorf("the journal has %d records, which are not the %d that were written", len(got), len(s.written))
	}
}

func TestWhatEndsDirectWrites(t *testing.T) {
	for name, need := range map[string]func(*scribe, *vfstest.Faulty, journal.Position) error{
		"a read": func(s *scribe, _ *vfstest.Faulty, at journal.Position) error {
			_, err := s.journal.Read(at, nil)
			return err
		},
		"expected reads": func(s *scribe, _ *vfstest.Faulty, _ journal.Position) error {
			s.journal.ExpectReads()
			return nil
		},
		"an image": func(s *scribe, _ *vfstest.Faulty, _ journal.Position) error {
			image, err := s.journal.Image()
			if err == nil {
				image.Close()
			}
			return err
		},
		"a commit without an fsync": func(s *scribe, _ *vfstest.Faulty, _ journal.Position) error {
			done := make(chan error)
			s.journal.AppendAs(journal.None, []journal.Record{s.next(10)}, func(_ []journal.Position, err error) { done <- err })
			return <-done
		},
		"a commit beyond the buffer": func(s *scribe, _ *vfstest.Faulty, _ journal.Position) error {
			return s.journal.AppendNow(s.next(40_000))
		},
		"a refusal of the disk": func(s *scribe, disk *vfstest.Faulty, _ journal.Position) error {
			disk.Inject(vfstest.Fault{Op: vfstest.OpWrite, Name: ".seg", Times: 1, Err: syscall.EINVAL})
			return s.journal.AppendNow(s.next(10))
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfstest.NewFaulty(vfs.NewMemory())
			s := &scribe{T: t, journal: open(t, disk, "log", 128<<10)}
			s.roll()
			if err := s.journal.RecordEnd("owner"); err != nil {
				t.Fatal(err)
			}
			at, direct := s.write(100)
			if !direct {
				t.Fatal("a journal that nothing has read writes through the cache")
			}
			if err := need(s, disk, at); err != nil {
				t.Fatal(err)
			}
			if _, direct := s.write(100); direct {
				t.Error("the rest of the segment bypasses the cache")
			}
			if !s.roll() {
				t.Error("the cache is still in use after half a segment without a need")
			}
			s.reopen(disk, "log")
		})
	}
}

func TestLateReadKeepsTheCacheForTheNextSegment(t *testing.T) {
	s := &scribe{T: t, journal: open(t, vfstest.NewCrash(), "log", 128<<10)}
	s.roll()
	for at, _ := s.write(3000); at.Offset < 64<<10; {
		at, _ = s.write(3000)
	}
	if s.journal.ExpectReads(); s.roll() {
		t.Error("the next segment bypasses the cache")
	}
	if !s.roll() {
		t.Error("the cache is still in use after a whole segment without a need")
	}
}

func TestSegmentsOfOddSizesUseTheCache(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	s := &scribe{T: t, journal: open(t, disk, "log", 20_000)}
	for range 2 {
		if s.roll() {
			t.Error("a segment that ends within a block bypasses the cache")
		}
	}
	s.reopen(disk, "log")
}

// The real disk: commits of all sizes, while another goroutine reads a recent one now and then.
func TestDirectWritesMeetReads(t *testing.T) {
	dir := t.TempDir()
	s := &scribe{T: t, journal: open(t, vfs.OS, dir, 64<<10)}
	if !s.roll() {
		probe, err := vfs.OpenDirect(vfs.OS, dir+"/0000000000000002.seg")
		if errors.Is(err, errors.ErrUnsupported) { // only ext4 and XFS have them; the other tests of this file imitate them everywhere
			t.Skip("the file system of the temporary directory has no direct writes")
		} else if err == nil {
			err = probe.Close()
		}
		t.Fatalf("the second segment is written through the cache: %v", err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	var readers sync.WaitGroup
	for i := range 400 {
		at, _ := s.write(random.IntN(1 << random.IntN(15)))
		if want := s.written[len(s.written)-1]; i%100 == 99 {
			readers.Go(func() { // ends with its read
				if r, err := s.journal.Read(at, nil); err != nil || fmt.Sprintf("%d:%s", r.Index, r.Data) != want {
					t.Errorf("the record at %v is read as record %d: %v", at, r.Index, err)
				}
			})
		}
	}
	readers.Wait()
	s.reopen(vfs.OS, dir)
}
