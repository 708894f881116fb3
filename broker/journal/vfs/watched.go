package vfs

import "sync"

// Watched is a file system that knows whether one of its operations takes long.
type Watched struct {
	fs FS

	mu     sync.Mutex // guards the fields below; not held during an operation
	period uint64     // counts the calls of Lags
	recent int        // outstanding operations that began in this period
	older  int        // and before it
}

// NewWatched returns a file system that watches the operations of another one.
func NewWatched(fs FS) *Watched { return &Watched{fs: fs} }

// Lags reports whether an operation has been outstanding since the previous call.
func (w *Watched) Lags() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	lags := w.older > 0
	w.period, w.recent, w.older = w.period+1, 0, w.older+w.recent
	return lags
}

// begin counts an operation, and returns the argument of end.
func (w *Watched) begin() (period uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recent++
	return w.period
}

func (w *Watched) end(period uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if period == w.period {
		w.recent--
	} else {
		w.older--
	}
}

// MkdirAll implements FS.
func (w *Watched) MkdirAll(dir string) error {
	defer w.end(w.begin())
	return w.fs.MkdirAll(dir)
}

// List implements FS.
func (w *Watched) List(dir string) ([]string, error) {
	defer w.end(w.begin())
	return w.fs.List(dir)
}

// Create implements FS.
func (w *Watched) Create(name string) (File, error) { return w.add(name, w.fs.Create) }

// Open implements FS.
func (w *Watched) Open(name string) (File, error) { return w.add(name, w.fs.Open) }

func (w *Watched) add(name string, open func(string) (File, error)) (File, error) {
	defer w.end(w.begin())
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return &watchedFile{w, file}, nil
}

// OpenDirect implements DirectFS.
func (w *Watched) OpenDirect(name string) (DirectFile, error) {
	defer w.end(w.begin())
	file, err := OpenDirect(w.fs, name)
	if err != nil {
		return nil, err
	}
	return &watchedDirectFile{w, file}, nil
}

// Space implements SpaceFS.
func (w *Watched) Space(dir string) (Space, error) {
	defer w.end(w.begin())
	return SpaceOf(w.fs, dir)
}

// Rename implements FS.
func (w *Watched) Rename(from, to string) error {
	defer w.end(w.begin())
	return w.fs.Rename(from, to)
}

// Remove implements FS.
func (w *Watched) Remove(name string) error {
	defer w.end(w.begin())
	return w.fs.Remove(name)
}

// SyncDir implements FS.
func (w *Watched) SyncDir(dir string) error {
	defer w.end(w.begin())
	return w.fs.SyncDir(dir)
}

type watchedFile struct {
	fs   *Watched
	file File
}

func (f *watchedFile) ReadAt(p []byte, at int64) (int, error) {
	defer f.fs.end(f.fs.begin())
	return f.file.ReadAt(p, at)
}

func (f *watchedFile) WriteAt(p []byte, at int64) (int, error) {
	defer f.fs.end(f.fs.begin())
	return f.file.WriteAt(p, at)
}

func (f *watchedFile) Size() (int64, error) {
	defer f.fs.end(f.fs.begin())
	return f.file.Size()
}

func (f *watchedFile) Preallocate(size int64) error {
	defer f.fs.end(f.fs.begin())
	return f.file.Preallocate(size)
}

func (f *watchedFile) Sync() error {
	defer f.fs.end(f.fs.begin())
	return f.file.Sync()
}

func (f *watchedFile) Close() error {
	defer f.fs.end(f.fs.begin())
	return f.file.Close()
}

type watchedDirectFile struct {
	fs   *Watched
	file DirectFile
}

func (f *watchedDirectFile) Buffer() []byte { return f.file.Buffer() }

func (f *watchedDirectFile) WriteAt(p []byte, at int64) (int, error) {
	defer f.fs.end(f.fs.begin())
	return f.file.WriteAt(p, at)
}

func (f *watchedDirectFile) Close() error {
	defer f.fs.end(f.fs.begin())
	return f.file.Close()
}
