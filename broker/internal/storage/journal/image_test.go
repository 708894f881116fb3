package journal_test

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// restored copies an image to another disk and opens it there.
func restored(t *testing.T, s *journal.Image, segment int64) *journal.Journal {
	t.Helper()
	t.Cleanup(s.Close)
	disk, bytes, files := vfs.NewMemory(), int64(0), s.Files()
	if err := s.Each(func(name string, size int64, content io.Reader) error {
		f, err := disk.Create(filepath.Join("copy", name))
		if err != nil {
			return err
		}
		n, err := io.Copy(io.NewOffsetWriter(f, 0), content)
		if n != size {
			t.Errorf("%s has %d bytes of %d", name, n, size)
		}
		bytes, files = bytes+n, files-1
		return errors.Join(err, f.Close())
	}); err != nil {
		t.Fatal(err)
	}
	if bytes != s.Bytes() || files != 0 {
		t.Errorf("%d bytes were read of %d, and %d files were not", bytes, s.Bytes(), files)
	}
	j := open(t, disk, "copy", segment)
	if r := j.Recovered(); r.CutBytes != 0 {
		t.Errorf("%d bytes of an unfinished commit", r.CutBytes)
	}
	return j
}

// TestImageUnderLoad takes images while records are appended and segments are released and used again.
func TestImageUnderLoad(t *testing.T) {
	for _, d := range []journal.Durability{journal.Always, journal.None} {
		t.Run(fmt.Sprint("durability ", d), func(t *testing.T) { imageUnderLoad(t, d) })
	}
}

func imageUnderLoad(t *testing.T, d journal.Durability) {
	const segment, images = 4096, 30
	j := open(t, vfs.NewMemory(), "log", segment)
	var done atomic.Uint64 // entries that are
	var running sync.WaitGroup
	stop := make(chan struct{})
	running.Go(func() {
		old := uint64(1)
		for i := uint64(1); ; i++ {
			written := make(chan error, 1)
			j.AppendAs(d, []journal.Record{entry(i, strings.Repeat("x", int(i%300)))}, func(_ []journal.Position, err error) {
				if err == nil {
					done.Store(i)
				}
				written <- err
			})
			if err := <-written; err != nil {
				t.Error(err)
				return
			}
			for ; old+2 < j.Newest(); old++ { // every third one stays longer
				gone := old
				if old%3 == 0 {
					gone = max(old, 30) - 30
				}
				if err := j.Release(gone); err != nil {
					t.Error(err)
				}
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	})
	defer func() {
		close(stop)
		running.Wait()
	}()
	for range images {
		confirmed := done.Load()
		s, err := j.Image()
		if err != nil {
			t.Fatal(err)
		}
		last := uint64(0)
		if err := restored(t, s, segment).Replay(0, func(r journal.Record, _ journal.Position) error {
			if r.Index <= last {
				return fmt.Errorf("entry %d follows %d", r.Index, last)
			}
			last = r.Index
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if last < confirmed {
			t.Errorf("an image ends at entry %d, and %d was done before", last, confirmed)
		}
	}
}

// TestImageHoldsItsSegments: a released segment stays until it was read, and its file is used again afterwards.
func TestImageHoldsItsSegments(t *testing.T) {
	const segment = 4096
	disk := vfs.NewMemory()
	j := open(t, disk, "log", segment)
	var want []string
	for i := uint64(1); j.Newest() < 4; i++ {
		add(t, j, i, strings.Repeat("x", 500))
		want = append(want, fmt.Sprintf("%d:%s", i, strings.Repeat("x", 500)))
	}
	s, err := j.Image()
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Release(1, 2, 3); err != nil {
		t.Fatal(err)
	}
	for i := uint64(100); j.Newest() < 9; i++ { // would write over them
		add(t, j, i, strings.Repeat("y", 500))
	}
	if got := replay(t, restored(t, s, segment)); strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the image has\n%v\nwanted\n%v", got, want)
	}
	left := func() (n int) {
		names, err := disk.List("log")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, ".seg") {
				n++
			}
		}
		return n
	}
	if n := left(); n != len(j.Segments()) {
		t.Errorf("%d segments are on the disk after the image, the journal has %d", n, len(j.Segments()))
	}
	if s, err = j.Image(); err != nil {
		t.Fatal(err)
	}
	if err := j.Release(4, 5); err != nil {
		t.Fatal(err)
	}
	if n := left(); n != len(j.Segments())+2 {
		t.Errorf("%d segments are on the disk during an image, the journal has %d and released 2", n, len(j.Segments()))
	}
	s.Close()
	s.Close()
	if n := left(); n != len(j.Segments()) {
		t.Errorf("%d segments are on the disk after the image was closed, the journal has %d", n, len(j.Segments()))
	}
	closed(t, j)
	if _, err := j.Image(); !errors.Is(err, journal.ErrClosed) {
		t.Errorf("image of a closed journal: %v", err)
	}
}
