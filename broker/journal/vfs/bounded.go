package vfs

import (
	"cmp"
	"container/list"
	"errors"
	"os"
	"sync"
)

// Bounded is a file system with a limited number of file descriptors. The least recently used file is closed, and
// opened again when it is needed. A file in use, or with writes that are not synced, stays open: the system reports
// a failed write only to processes that have the file open.
type Bounded struct {
	FS
	max int

	mu    sync.Mutex
	files map[*boundedFile]struct{} // guarded by mu: not closed by their owners
	open  list.List                 // guarded by mu: those with a descriptor, the latest used first
}

// NewBounded returns a file system that keeps at most max files of another one open, as far as it can.
func NewBounded(fs FS, max int) *Bounded {
	return &Bounded{FS: fs, max: max, files: make(map[*boundedFile]struct{})}
}

// Open implements FS.
func (b *Bounded) Open(name string) (File, error) { return b.add(name, b.FS.Open) }

// OpenDirect implements DirectFS. The file is open until it is closed, and does not count.
func (b *Bounded) OpenDirect(name string) (DirectFile, error) { return OpenDirect(b.FS, name) }

// Space implements SpaceFS.
func (b *Bounded) Space(dir string) (Space, error) { return SpaceOf(b.FS, dir) }

// Create implements FS.
func (b *Bounded) Create(name string) (File, error) { return b.add(name, b.FS.Create) }

func (b *Bounded) add(name string, open func(string) (File, error)) (File, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	f := &boundedFile{fs: b, name: name, file: file}
	f.element = b.open.PushFront(f)
	b.files[f] = struct{}{}
	return f, b.trimLocked()
}

// Rename implements FS.
func (b *Bounded) Rename(from, to string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.FS.Rename(from, to); err != nil {
		return err
	}
	for f := range b.files {
		if f.name == from {
			f.name = to
		}
	}
	return nil
}

// trimLocked closes unused files while more than the limit are open.
func (b *Bounded) trimLocked() error {
	var errs []error
	for e := b.open.Back(); e != nil && b.open.Len() > b.max; {
		f := e.Value.(*boundedFile)
		e = e.Prev()
		if f.users == 0 && f.writes == f.synced {
			errs = append(errs, f.closeLocked())
		}
	}
	return errors.Join(errs...)
}

type boundedFile struct {
	fs *Bounded

	// Guarded by fs.mu.

	name    string
	file    File          // nil while it has no descriptor
	element *list.Element // in fs.open; nil while it has no descriptor
	users   int           // calls that are under way
	writes  uint64        // how many writes there were, and how many of them are synced
	synced  uint64
	closed  bool
}

func (f *boundedFile) closeLocked() error {
	f.fs.open.Remove(f.element)
	file := f.file
	f.file, f.element = nil, nil
	return file.Close()
}

// use runs a call on the open file.
func (f *boundedFile) use(call func(File) error) error {
	file, err := f.begin()
	if err != nil {
		return err
	}
	return errors.Join(call(file), f.end())
}

func (f *boundedFile) begin() (File, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	switch {
	case f.closed:
		return nil, os.ErrClosed
	case f.file == nil:
		file, err := f.fs.FS.Open(f.name)
		if err != nil {
			return nil, err
		}
		f.file, f.element = file, f.fs.open.PushFront(f)
	default:
		f.fs.open.MoveToFront(f.element)
	}
	f.users++
	return f.file, nil
}

func (f *boundedFile) end() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.users--
	return f.fs.trimLocked()
}

// changes records a write that must be synced.
func (f *boundedFile) changes() {
	f.fs.mu.Lock()
	f.writes++
	f.fs.mu.Unlock()
}

func (f *boundedFile) ReadAt(p []byte, at int64) (n int, err error) {
	file, err := f.begin()
	if err != nil {
		return 0, err
	}
	n, err = file.ReadAt(p, at) // its error may be io.EOF itself
	return n, cmp.Or(err, f.end())
}

func (f *boundedFile) WriteAt(p []byte, at int64) (n int, err error) {
	f.changes()
	err = f.use(func(file File) (err error) {
		n, err = file.WriteAt(p, at)
		return err
	})
	return n, err
}

func (f *boundedFile) Size() (n int64, err error) {
	err = f.use(func(file File) (err error) {
		n, err = file.Size()
		return err
	})
	return n, err
}

func (f *boundedFile) Preallocate(size int64) error {
	f.changes()
	return f.use(func(file File) error { return file.Preallocate(size) })
}

func (f *boundedFile) Sync() error {
	f.fs.mu.Lock()
	writes := f.writes
	f.fs.mu.Unlock()
	return f.use(func(file File) error {
		err := file.Sync()
		if err == nil {
			f.fs.mu.Lock()
			f.synced = max(f.synced, writes)
			f.fs.mu.Unlock()
		}
		return err
	})
}

func (f *boundedFile) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.closed {
		return os.ErrClosed
	}
	f.closed = true
	delete(f.fs.files, f)
	if f.file == nil {
		return nil
	}
	return f.closeLocked()
}
