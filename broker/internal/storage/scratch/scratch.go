// Package scratch keeps data on disk that ends with the process: the messages that queues move out of memory and that no log has.
// Package shard fills and reads it, and package alarm has it written.
//
// The unit is a run of bytes with a number of parts. A new run is in memory, and Flush appends it to the newest file. A run ends when all
// its parts are released, and a file ends with its last run. When the files have more than twice the live bytes, Compact moves the runs of the
// sparsest file. No index is on disk, so the files have no format of their own, and a start deletes them.
package scratch

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

const (
	// fileBytes is the size from which a file gets no further run.
	fileBytes = 16 << 20
	// BatchBytes is how many bytes a caller adds between two calls of Flush. The bound also holds for the dirty pages in the kernel, which
	// count against a container's limit.
	BatchBytes = 4 << 20
	// RunBytes is a good size for a run of small parts, since Read reads a run whole.
	RunBytes = 64 << 10
)

var checksums = crc32.MakeTable(crc32.Castagnoli)

// A Store has the runs of one node. Its methods are safe for concurrent use, but only one goroutine calls Flush and Close.
type Store struct {
	fs       vfs.FS
	dir      string
	nextFile int

	mu        sync.Mutex // guards the rest, and all sets, runs and files
	files     []*file    // the newest is the last
	unwritten []*Run
	waiting   int64 // bytes of unwritten
	recent    cache
}

type file struct {
	vfs.File
	name    string
	runs    []*Run // including the runs that have ended or moved
	size    int64
	live    int64
	readers int
}

// A Run is some bytes that one or more sets have.
type Run struct {
	data     []byte // nil while the run is in a file
	file     *file
	at       int64
	size     int64
	checksum uint32
	sets     int32
}

// Open returns an empty store, and deletes the files that an earlier process has left in the directory.
func Open(fsys vfs.FS, dir string) (*Store, error) {
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list scratch files: %w", err)
	}
	for _, name := range names {
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("delete scratch file: %w", err)
		}
	}
	return &Store{fs: fsys, dir: dir}, nil
}

// Close deletes all files.
func (s *Store) Close() error {
	return s.remove(func(*file) bool { return true })
}

// Unwritten returns the bytes of the runs that wait for Flush.
func (s *Store) Unwritten() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting
}

// Bytes returns the size of all files.
func (s *Store) Bytes() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		n += f.size
	}
	return n
}

// Flush deletes the files without runs, and writes the new runs. After an error the unwritten runs stay in memory for the next call.
func (s *Store) Flush() error {
	removed := s.remove(func(f *file) bool { return f.live == 0 && f.readers == 0 })
	return errors.Join(removed, s.write())
}

func (s *Store) remove(unused func(*file) bool) (err error) {
	var gone []*file
	s.mu.Lock()
	s.files = slices.DeleteFunc(s.files, func(f *file) bool {
		if !unused(f) {
			return false
		}
		gone = append(gone, f)
		return true
	})
	s.mu.Unlock()
	for _, f := range gone {
		err = errors.Join(err, f.Close(), s.fs.Remove(f.name))
	}
	return err
}

func (s *Store) write() error {
	s.mu.Lock()
	runs := slices.Clone(s.unwritten)
	s.mu.Unlock()
	if len(runs) == 0 {
		return nil
	}
	f, err := s.newest()
	if err != nil {
		return fmt.Errorf("create scratch file: %w", err)
	}
	at := f.size
	for _, r := range runs {
		if _, err := f.WriteAt(r.data, at); err != nil {
			return fmt.Errorf("write scratch file: %w", err)
		}
		at += r.size
	}
	// The memory is freed only when the disk has the bytes: some file systems report a lack of space no earlier.
	if err := f.Sync(); err != nil {
		return fmt.Errorf("write scratch file: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range runs {
		if r.sets > 0 {
			r.file, r.at = f, f.size
			f.runs, f.live = append(f.runs, r), f.live+r.size
		}
		r.data = nil
		f.size += r.size
		s.waiting -= r.size
	}
	s.unwritten = slices.Delete(s.unwritten, 0, len(runs))
	return nil
}

// newest returns the file for the next runs.
func (s *Store) newest() (*file, error) {
	if n := len(s.files); n > 0 && s.files[n-1].size < fileBytes {
		return s.files[n-1], nil
	}
	if err := s.fs.MkdirAll(s.dir); err != nil {
		return nil, err
	}
	s.nextFile++
	name := filepath.Join(s.dir, strconv.Itoa(s.nextFile))
	created, err := s.fs.Create(name)
	if err != nil {
		return nil, err
	}
	f := &file{File: created, name: name}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, f)
	return f, nil
}

// Compact takes some runs of the sparsest file back into memory for the next Flush, and reports whether it has. It does nothing while the
// files have at most twice the live bytes.
func (s *Store) Compact() (moved bool, err error) {
	for _, r := range s.sparseRuns() {
		data, err := s.read(r)
		if errors.Is(err, errReleased) {
			continue
		}
		if err != nil {
			return moved, err
		}
		s.mu.Lock()
		if r.sets > 0 {
			r.leaveFileLocked()
			s.addUnwrittenLocked(r, data)
		}
		s.mu.Unlock()
		moved = true
	}
	return moved, nil
}

// sparseRuns returns up to BatchBytes of the runs that Compact moves.
func (s *Store) sparseRuns() (runs []*Run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var sparsest *file
	var size, live int64
	for _, f := range s.files[:max(0, len(s.files)-1)] {
		size, live = size+f.size, live+f.live
		if sparsest == nil || f.live < sparsest.live {
			sparsest = f
		}
	}
	if size <= 2*live+2*fileBytes {
		return nil
	}
	var bytes int64
	for _, r := range sparsest.runs {
		if r.file == sparsest && bytes < BatchBytes {
			runs, bytes = append(runs, r), bytes+r.size
		}
	}
	return runs
}

func (s *Store) addUnwrittenLocked(r *Run, data []byte) {
	r.data = data
	s.unwritten = append(s.unwritten, r)
	s.waiting += r.size
}

// leaveSetLocked follows the end of the run in one set.
func (r *Run) leaveSetLocked() {
	r.sets--
	if r.sets == 0 {
		r.leaveFileLocked()
	}
}

func (r *Run) leaveFileLocked() {
	if r.file != nil {
		r.file.live -= r.size
		r.file = nil
	}
}

var errReleased = errors.New("the run of the scratch file was released")

func (s *Store) read(r *Run) ([]byte, error) {
	s.mu.Lock()
	data, f, at := r.data, r.file, r.at
	if data == nil {
		data = s.recent.find(r)
	}
	if data == nil && f != nil {
		f.readers++
	}
	s.mu.Unlock()
	switch {
	case data != nil:
		return data, nil
	case f == nil:
		return nil, errReleased
	}
	data = collector.Bytes(int(r.size))[:r.size]
	_, err := f.ReadAt(data, at)
	if err == nil && crc32.Checksum(data, checksums) != r.checksum {
		err = errors.New("the checksum is wrong")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.readers--
	if err != nil {
		return nil, fmt.Errorf("read %s at %d: %w", f.name, at, err)
	}
	s.recent.add(r, data)
	return data, nil
}

// A cache has the small runs that were read last, because a consumer takes their parts one by one.
type cache struct {
	runs   [16]*Run
	data   [16][]byte
	newest int
}

func (c *cache) find(r *Run) []byte {
	if i := slices.Index(c.runs[:], r); i >= 0 {
		return c.data[i]
	}
	return nil
}

func (c *cache) add(r *Run, data []byte) {
	if len(data) <= 2*RunBytes {
		c.newest = (c.newest + 1) % len(c.runs)
		c.runs[c.newest], c.data[c.newest] = r, data
	}
}
