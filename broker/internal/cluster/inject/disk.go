//go:build faults

package inject

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// syncTime is added to each sync. On a tmpfs a power loss would otherwise hardly ever find a write that is not durable.
const syncTime = 2 * time.Millisecond

// A disk is a real file system whose changes are repeated in a vfstest.Crash, which knows what a power loss leaves of them.
// The files that the process finds at its start count as durable.
type disk struct {
	vfs.FS
	hang  sync.RWMutex // locked while the disk hangs
	delay atomic.Int64 // nanoseconds that a sync takes beside syncTime

	mu    sync.Mutex // held during a change, and for ever after a power loss
	model *vfstest.Crash
	dirs  map[string]bool // guarded by mu; those of the model's files
}

func openDisk(files vfs.FS, root string) (*disk, error) {
	d := &disk{FS: files, model: vfstest.NewCrash(), dirs: map[string]bool{}}
	err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Dir(name) == root { // the journal is in a subdirectory
			return err
		}
		d.dirs[filepath.Dir(name)] = true
		return copyFile(files, d.model, name)
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return d, errors.Join(err, d.model.SyncDir(root))
}

func copyFile(from, to vfs.FS, name string) (err error) {
	source, err := from.Open(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	size, err := source.Size()
	if err != nil {
		return err
	}
	target, err := to.Create(name)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(io.NewOffsetWriter(target, 0), io.NewSectionReader(source, 0, size), make([]byte, 1<<20))
	return errors.Join(err, target.Sync(), target.Close())
}

// losePower replaces the real files by what the model has after a power loss. Later changes block.
func (d *disk) losePower(seed uint64) error {
	d.mu.Lock()
	left := d.model.PowerLoss(seed)
	var errs []error
	for dir := range d.dirs {
		before, err := d.model.List(dir)
		errs = append(errs, err)
		for _, name := range before {
			errs = append(errs, os.Remove(filepath.Join(dir, name)))
		}
		after, err := left.List(dir)
		errs = append(errs, err)
		for _, name := range after {
			errs = append(errs, copyFile(left, d.FS, filepath.Join(dir, name)))
		}
	}
	return errors.Join(errs...)
}

// change runs the steps of a change until one fails.
func (d *disk) change(steps ...func() error) error {
	d.hang.RLock()
	defer d.hang.RUnlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// Space implements vfs.SpaceFS.
func (d *disk) Space(dir string) (vfs.Space, error) { return vfs.SpaceOf(d.FS, dir) }

func (d *disk) Create(name string) (vfs.File, error) {
	f := &file{disk: d}
	err := d.change(func() (err error) {
		f.File, err = d.FS.Create(name)
		return err
	}, func() (err error) {
		d.dirs[filepath.Dir(name)] = true
		f.model, err = d.model.Create(name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d *disk) Open(name string) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	model, err := d.model.Open(name)
	if err != nil {
		return nil, err
	}
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &file{f, d, model}, nil
}

// OpenDirect imitates direct writes, which a tmpfs does not have.
func (d *disk) OpenDirect(name string) (vfs.DirectFile, error) { return vfstest.OpenDirect(d, name) }

func (d *disk) Rename(from, to string) error {
	return d.change(func() error { return d.FS.Rename(from, to) }, func() error {
		d.dirs[filepath.Dir(to)] = true
		return d.model.Rename(from, to)
	})
}

func (d *disk) Remove(name string) error {
	return d.change(func() error { return d.FS.Remove(name) }, func() error { return d.model.Remove(name) })
}

func (d *disk) SyncDir(dir string) error {
	d.awaitSync()
	return d.change(func() error { return d.FS.SyncDir(dir) }, func() error { return d.model.SyncDir(dir) })
}

func (d *disk) awaitSync() { time.Sleep(syncTime + time.Duration(d.delay.Load())) }

type file struct {
	vfs.File
	disk  *disk
	model vfs.File
}

func (f *file) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.disk.change(func() error {
		var err error
		if n, err = f.File.WriteAt(p, off); n == 0 {
			return err
		}
		_, modelErr := f.model.WriteAt(p[:n], off) // a full disk may take a part
		return errors.Join(err, modelErr)
	})
	return n, err
}

func (f *file) Preallocate(size int64) error {
	return f.disk.change(func() error { return f.File.Preallocate(size) }, func() error { return f.model.Preallocate(size) })
}

func (f *file) Sync() error {
	f.disk.awaitSync()
	return f.disk.change(f.File.Sync, f.model.Sync)
}
