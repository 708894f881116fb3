package journal_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// directDisk has direct writes that make only their own bytes durable: a test fails if other writes are waiting for an fsync then.
type directDisk struct {
	*vfstest.Crash
	t    *testing.T
	err  error // of all direct writes
	open int
}

type directFile struct {
	vfs.File
	disk *directDisk
	name string
}

func (d *directDisk) OpenDirect(name string) (vfs.DirectFile, error) {
	f, err := d.Open(name)
	d.open++
	return directFile{f, d, name}, err
}

func (f directFile) WriteAt(p []byte, at int64) (int, error) {
	if f.disk.err != nil {
		return 0, f.disk.err
	}
	if at%vfs.BlockSize != 0 || len(p)%vfs.BlockSize != 0 {
		f.disk.t.Errorf("%d bytes at %d are no whole blocks", len(p), at)
	}
	if content(f.disk.t, f.disk.Durable(), f.name) != content(f.disk.t, f.disk, f.name) {
		f.disk.t.Errorf("a direct write at %d follows writes that are not durable", at)
	}
	n, err := f.File.WriteAt(p, at)
	return n, errors.Join(err, f.Sync())
}

func (f directFile) Close() error {
	f.disk.open--
	return nil
}

const directSegment = 64 << 10

func content(t *testing.T, fs vfs.FS, name string) string {
	data := make([]byte, directSegment)
	f, err := fs.Open(name)
	if err == nil {
		_, err = f.ReadAt(data, 0)
	}
	if err != nil {
		t.Error(err)
	}
	return string(data)
}

// A feed appends numbered records, and knows those of the newest segment.
type feed struct {
	t      *testing.T
	j      *journal.Journal
	index  uint64
	last   journal.Position
	newest []string
}

// add appends a record, and reports whether its commit was direct.
func (f *feed) add(d journal.Durability) bool {
	f.index++
	before, data, done := f.j.Stats().Direct, strings.Repeat(fmt.Sprint(f.index%10), 1+int(f.index*731%3000)), make(chan struct{})
	f.j.AppendAs(d, []journal.Record{entry(f.index, data)}, func(at []journal.Position, err error) {
		defer close(done)
		if err != nil {
			f.t.Error(err)
			return
		}
		if at[0].Segment != f.last.Segment {
			f.newest = nil
		}
		f.last, f.newest = at[0], append(f.newest, fmt.Sprintf("%d:%s", f.index, data))
	})
	<-done
	return f.j.Stats().Direct > before
}

// roll appends up to the first record of the next segment.
func (f *feed) roll() {
	for segment := f.j.Newest(); f.j.Newest() == segment; {
		f.add(journal.Always)
	}
}

// keepUp rolls, and releases all older segments.
func (f *feed) keepUp() {
	f.roll()
	var old []uint64
	for _, s := range f.j.Segments() {
		old = append(old, s.Sequence)
	}
	if err := f.j.Release(old...); err != nil {
		f.t.Fatal(err)
	}
}

func (f *feed) expect(when string, direct bool) {
	f.t.Helper()
	if got := f.add(journal.Always); got != direct {
		f.t.Errorf("%s: the commit is direct: %v", when, got)
	}
}

func TestCommitsAreDirectWhileConsumersKeepUp(t *testing.T) {
	disk := &directDisk{Crash: vfstest.NewCrash(), t: t}
	f := &feed{t: t, j: open(t, disk, "log", directSegment)}
	f.roll()
	f.expect("before any release", false)
	f.keepUp()
	f.expect("after a release", true)
	f.roll()
	f.expect("in the next segment", true)
	f.roll()
	f.expect("in a backlog", false)

	f.keepUp()
	for range 100 {
		if _, err := f.j.Read(f.last, nil); err != nil {
			t.Fatal(err)
		}
	}
	f.expect("while records are read", false)
	f.keepUp()
	f.expect("after a segment with reads", false)
	f.keepUp()
	f.expect("after a segment without reads", true)

	if f.add(journal.None) {
		t.Error("a commit without an fsync is direct")
	}
	f.expect("behind data that are not durable", false)
	f.expect("when they are", true)
	if got := replay(t, open(t, disk.Durable(), "log", directSegment)); !slices.Equal(got, f.newest) {
		t.Errorf("a power loss leaves %d records of %d, or other ones", len(got), len(f.newest))
	}
	if closed(t, f.j); disk.open != 0 {
		t.Errorf("%d direct files stay open", disk.open)
	}
}

func TestDirectWritesThatFail(t *testing.T) {
	disk := &directDisk{Crash: vfstest.NewCrash(), t: t, err: errors.ErrUnsupported}
	var fatal error
	j, err := journal.Open(journal.Options{FS: disk, Dir: "log", SegmentBytes: directSegment, OnFatal: func(err error) { fatal = err }})
	if err != nil {
		t.Fatal(err)
	}
	defer closed(t, j)
	f := &feed{t: t, j: j}
	f.keepUp()
	f.expect("on a disk that refuses them", false)
	if got := replay(t, open(t, disk.Durable(), "log", directSegment)); !slices.Equal(got, f.newest) || fatal != nil {
		t.Errorf("a power loss leaves %d records of %d: %v", len(got), len(f.newest), fatal)
	}

	f.keepUp()
	disk.err = nil
	f.keepUp()
	f.expect("in a later segment", true)
	disk.err = syscall.EIO
	if _, err := try(j, entry(f.index+1, "lost")); !errors.Is(err, syscall.EIO) || !errors.Is(fatal, syscall.EIO) {
		t.Errorf("the append has %v, and the journal %v", err, fatal)
	}
}

func TestDirectCommitsOnTheRealDisk(t *testing.T) {
	dir := t.TempDir()
	f := &feed{t: t, j: open(t, vfs.OS, dir, directSegment)}
	for range 5 {
		f.keepUp()
		for range 10 {
			f.add(journal.Always)
			if r, err := f.j.Read(f.last, nil); err != nil || r.Index != f.index {
				t.Fatalf("record %d is read as %d: %v", f.index, r.Index, err)
			}
		}
	}
	direct := f.j.Stats().Direct
	closed(t, f.j)
	if got := replay(t, open(t, vfs.OS, dir, directSegment)); !slices.Equal(got, f.newest) {
		t.Errorf("%d records of %d are left, or other ones", len(got), len(f.newest))
	}
	if direct == 0 {
		t.Skip("the file system of the temporary directory has no direct writes")
	}
}
