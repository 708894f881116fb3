package journal_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

const spaceSegment = 64 << 10

// A volume is a file system of some size. If it copies on write, its files take space as they are written, and without free space
// every write fails. If it is in memory, it reports its size and does not enforce it.
type volume struct {
	vfs.FS
	kind vfs.Space

	mu     sync.Mutex
	files  map[string]*int64 // guarded by mu; the bytes that each file takes
	others int64             // guarded by mu; the bytes of another program
}

func newVolume(kind vfs.Space) *volume {
	kind.Size = 16 * spaceSegment
	return &volume{FS: vfs.NewMemory(), kind: kind, files: map[string]*int64{}}
}

func (v *volume) Space(string) (vfs.Space, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.kind
	s.Free = s.Size - v.others
	for _, bytes := range v.files {
		s.Free -= *bytes
	}
	return s, nil
}

func (v *volume) free() int64 {
	s, _ := v.Space("")
	return s.Free
}

func (v *volume) setOthers(bytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.others = bytes
}

func (v *volume) Create(name string) (vfs.File, error) { return v.add(name, v.FS.Create) }
func (v *volume) Open(name string) (vfs.File, error)   { return v.add(name, v.FS.Open) }

func (v *volume) add(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.files[name] == nil {
		v.files[name] = new(int64)
	}
	return &volumeFile{f, v, v.files[name]}, nil
}

func (v *volume) Rename(from, to string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.files[to] = v.files[from]
	delete(v.files, from)
	return v.FS.Rename(from, to)
}

func (v *volume) Remove(name string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.files, name)
	return v.FS.Remove(name)
}

type volumeFile struct {
	vfs.File
	volume *volume
	bytes  *int64
}

func (f *volumeFile) Preallocate(size int64) error {
	f.volume.mu.Lock()
	defer f.volume.mu.Unlock()
	if !f.volume.kind.CopyOnWrite {
		*f.bytes = size
	}
	return f.File.Preallocate(size)
}

func (f *volumeFile) WriteAt(p []byte, at int64) (int, error) {
	if f.volume.kind.CopyOnWrite && f.volume.free() < int64(len(p)) {
		return 0, &os.PathError{Op: "write", Err: syscall.ENOSPC}
	}
	f.volume.mu.Lock()
	defer f.volume.mu.Unlock()
	*f.bytes = max(*f.bytes, at+int64(len(p)))
	return f.File.WriteAt(p, at)
}

func openOn(t *testing.T, fs vfs.FS) *journal.Journal {
	t.Helper()
	j, err := journal.Open(journal.Options{FS: fs, Dir: "j", SegmentBytes: spaceSegment, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() }) //nolint:errcheck // the test is over
	synctest.Wait()
	return j
}

func appendKiB(j *journal.Journal) error {
	defer synctest.Wait()
	return j.AppendNow(journal.Record{Type: journal.Entry, Data: make([]byte, 1<<10)})
}

func fillUp(t *testing.T, j *journal.Journal) {
	t.Helper()
	for i := 0; j.CheckSpace() == nil; i++ {
		if err := appendKiB(j); err != nil || i > 2000 {
			t.Fatalf("the journal is not full after %d appends: %v", i, err)
		}
	}
}

func releaseSealed(t *testing.T, j *journal.Journal) {
	t.Helper()
	var sealed []uint64
	for _, s := range j.Segments() {
		if s.Sealed {
			sealed = append(sealed, s.Sequence)
		}
	}
	if err := j.Release(sealed...); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	if err := j.CheckSpace(); err != nil {
		t.Errorf("after the release: %v", err)
	}
}

func TestFullVolumeThatCopiesOnWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newVolume(vfs.Space{CopyOnWrite: true})
		j := openOn(t, disk)
		fillUp(t, j)
		if _, free := j.Room(); free != 0 || disk.free() < spaceSegment/2 {
			t.Errorf("a full journal has room for %d bytes, and its volume for %d", free, disk.free())
		}
		disk.setOthers(disk.free())
		j.Close() //nolint:errcheck // the test is over
		j = openOn(t, disk)
		for range 100 {
			if err := appendKiB(j); err != nil {
				t.Fatal(err)
			}
		}
		if j.CheckSpace() == nil {
			t.Error("the journal has spent its reserve, and is not full")
		}
		releaseSealed(t, j)
		if _, err := disk.Open(filepath.Join("j", "ballast")); err != nil {
			t.Error(err)
		}
	})
}

func TestDirectoryStaysInASoftLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newVolume(vfs.Space{Soft: true})
		fillUp(t, openOn(t, disk))
		if disk.free() < 0 {
			t.Errorf("the files exceed their room by %d bytes", -disk.free())
		}
	})
}

func TestDirectoryInMemoryStaysInItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newVolume(vfs.Space{InMemory: true})
		j := openOn(t, disk)
		fillUp(t, j)
		if disk.free() < 0 {
			t.Errorf("the files exceed their room by %d bytes", -disk.free())
		}
		disk.setOthers(8 * spaceSegment) // the limit shrinks
		releaseSealed(t, j)
		if size, free := j.Room(); size != 16*spaceSegment || free <= 0 {
			t.Errorf("%d of %d bytes are free", free, size)
		}
	})
}

func TestWriteWithoutSpaceIsRepeated(t *testing.T) {
	for _, fault := range []vfstest.Fault{
		{Op: vfstest.OpWrite, Err: syscall.ENOSPC, Short: 100},
		{Op: vfstest.OpWrite, Err: syscall.EDQUOT},
		{Op: vfstest.OpSync, Err: syscall.EDQUOT},
		{Op: vfstest.OpSyncDir, Err: syscall.ENOSPC},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewFaulty(vfs.NewMemory())
			j := openOn(t, disk)
			disk.Inject(fault)
			done := make(chan error, 1)
			go func() {
				var err error
				for range 100 {
					err = errors.Join(err, j.AppendNow(journal.Record{Type: journal.Entry, Data: make([]byte, 1<<10)}))
				}
				done <- err
			}()
			time.Sleep(time.Minute)
			j.Probe()
			if len(done) > 0 || !errors.Is(j.CheckSpace(), journal.ErrFull) || j.SyncPending() > time.Second {
				t.Fatalf("%v: %d results, CheckSpace returns %v, and an fsync has taken %v", fault, len(done), j.CheckSpace(), j.SyncPending())
			}
			disk.Clear()
			time.Sleep(5 * time.Second)
			if err := errors.Join(<-done, j.CheckSpace(), j.Close()); err != nil {
				t.Fatalf("%v: %v", fault, err)
			}
			records := 0
			err := openOn(t, disk).Replay(0, func(journal.Record, journal.Position) error {
				records++
				return nil
			})
			if records != 100 || err != nil {
				t.Errorf("%v: %d of 100 records are read: %v", fault, records, err)
			}
		})
	}
}

// A recorder keeps all that is written to the files that it has opened.
type recorder struct {
	vfs.FS
	written []byte
}

type recordedFile struct {
	vfs.File
	to *recorder
}

func (r *recorder) Open(name string) (vfs.File, error) {
	f, err := r.FS.Open(name)
	if err != nil || filepath.Ext(name) != ".seg" {
		return f, err
	}
	return recordedFile{f, r}, nil
}

func (f recordedFile) WriteAt(p []byte, at int64) (int, error) {
	f.to.written = append(f.to.written, p...)
	return f.File.WriteAt(p, at)
}

// After a failed fsync, the kernel may keep the data in its cache and never write them.
func TestStartAfterAnFsyncWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, data := vfstest.NewFaulty(vfs.NewMemory()), []byte("confirmed before its fsync")
		stopped := make(chan error, 1)
		j, err := journal.Open(journal.Options{FS: disk, Dir: "j", SegmentBytes: spaceSegment, OnFatal: func(err error) { stopped <- err }})
		if err != nil {
			t.Fatal(err)
		}
		if err := appendKiB(j); err != nil { // it begins the segment
			t.Fatal(err)
		}
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Err: syscall.ENOSPC, Times: 2}) // the second is at the start
		j.AppendAs(journal.Interval, []journal.Record{{Type: journal.Entry, Data: data}}, func([]journal.Position, error) {})
		time.Sleep(time.Second) // of the bubble's clock
		j.Close()               //nolint:errcheck // it has failed
		if len(stopped) == 0 {
			t.Fatal("the journal has survived the failed fsync")
		}
		files := &recorder{FS: disk}
		if err := appendKiB(openOn(t, files)); err != nil || !bytes.Contains(files.written, data) {
			t.Errorf("an append returns %v; the record was written again: %t", err, bytes.Contains(files.written, data))
		}
	})
}

func TestUsableBytesEndWhenTheJournalIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := openOn(t, newVolume(vfs.Space{Soft: true}))
		if err := appendKiB(j); err != nil {
			t.Fatal(err)
		}
		_, free := j.Room()
		usable, before := j.Usable(free), j.Stats().Bytes
		fillUp(t, j)
		if written := int64(j.Stats().Bytes - before); written < usable*7/8 || written > usable*9/8 {
			t.Errorf("%d bytes were usable, and the journal is full after %d", usable, written)
		}
	})
}
