package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// Overlay is the file system of the operating system with all changes kept in memory. It opens files only for reading, and is
// meant for few writes.
type Overlay struct {
	created *Memory

	mu    sync.Mutex
	files map[string]*patched // guarded by mu; by present name, nil for a name that is gone
}

// patched is a file of the operating system with the writes to it.
type patched struct {
	path    string
	patches []patch // guarded by Overlay.mu
}

type patch struct {
	at   int64
	data []byte
}

// NewOverlay returns an overlay without changes.
func NewOverlay() *Overlay { return &Overlay{created: NewMemory(), files: make(map[string]*patched)} }

// MkdirAll does nothing.
func (*Overlay) MkdirAll(string) error { return nil }

// SyncDir does nothing.
func (*Overlay) SyncDir(string) error { return nil }

// List implements FS.
func (o *Overlay) List(dir string) ([]string, error) {
	names, err := OS.List(dir)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, p := range o.files {
		if filepath.Dir(name) != filepath.Clean(dir) {
			continue
		}
		if names = slices.DeleteFunc(names, func(n string) bool { return n == filepath.Base(name) }); p != nil {
			names = append(names, filepath.Base(name))
		}
	}
	created, err := o.created.List(dir)
	return slices.Compact(slices.Sorted(slices.Values(append(names, created...)))), err
}

// Create implements FS.
func (o *Overlay) Create(name string) (File, error) { return o.created.Create(name) }

// Open implements FS.
func (o *Overlay) Open(name string) (File, error) {
	if f, err := o.created.Open(name); err == nil {
		return f, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.findLocked(name)
	if p == nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	}
	f, err := os.Open(p.path)
	if err != nil {
		return nil, err
	}
	o.files[name] = p
	return overlaid{osFile{f}, o, p}, nil
}

func (o *Overlay) findLocked(name string) *patched {
	if p, known := o.files[name]; known {
		return p
	}
	return &patched{path: name}
}

// Rename implements FS.
func (o *Overlay) Rename(from, to string) error {
	if o.created.Rename(from, to) == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files[from], o.files[to] = nil, o.findLocked(from)
	return nil
}

// Remove implements FS.
func (o *Overlay) Remove(name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files[name] = nil
	if err := o.created.Remove(name); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// overlaid is an open file of an Overlay. Writes do not extend it.
type overlaid struct {
	osFile
	fs   *Overlay
	file *patched
}

func (f overlaid) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.osFile.ReadAt(p, at)
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	for _, w := range f.file.patches {
		if from := max(at, w.at); from < min(at+int64(n), w.at+int64(len(w.data))) {
			copy(p[from-at:n], w.data[from-w.at:])
		}
	}
	return n, err
}

func (f overlaid) WriteAt(p []byte, at int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.file.patches = append(f.file.patches, patch{at, slices.Clone(p)})
	return len(p), nil
}

func (overlaid) Preallocate(int64) error { return nil }
func (overlaid) Sync() error             { return nil }
