package vfstest

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/internal/sparse"
)

// Crash is a file system in memory that simulates a power loss. Writes are visible at once and durable after Sync;
// names are durable after SyncDir. PowerLoss returns one of the possible states of the disk.
type Crash struct {
	// Before, when set, is called before each operation that changes the file system, without a lock held. Set it before use.
	Before func(op Op, name string)
	// Lying makes Sync and SyncDir do nothing: the control of tests that must find a loss.
	Lying bool

	mu      sync.Mutex
	names   map[string]*crashFile // as programs see them
	stable  map[string]*crashFile // as of the last SyncDir
	changes []nameChange          // since then
}

// nameChange is a change of a directory; it happens as a whole or not at all, and never before an earlier one.
type nameChange struct {
	from, to string     // from is empty for a new file, to for a removed one
	file     *crashFile // of a new file
}

// crashFile is the content of a file; guarded by Crash.mu.
type crashFile struct {
	fs      *Crash
	name    string         // for Before
	now     sparse.Content // as programs see it
	stable  sparse.Content // as of the last Sync
	changes []fileChange
}

type fileChange struct {
	at   int64
	data []byte // the written data, or
	size int64  // the reserved size
}

// sector is the size of an atomic write of a disk.
const sector = 512

// NewCrash makes an empty file system.
func NewCrash() *Crash {
	return &Crash{names: make(map[string]*crashFile), stable: make(map[string]*crashFile)}
}

func (c *Crash) before(op Op, name string) {
	if c.Before != nil {
		c.Before(op, name)
	}
}

// PowerLoss returns a possible state of the disk after a power loss now: it has some of the changes that are not
// durable; of a write, some sectors. The seed decides. The file system itself continues.
func (c *Crash) PowerLoss(seed uint64) *Crash {
	c.mu.Lock()
	defer c.mu.Unlock()
	rng := rand.New(rand.NewPCG(seed, 0))
	names := maps.Clone(c.stable)
	for _, change := range c.changes[:rng.IntN(len(c.changes)+1)] {
		change.apply(names)
	}
	left := NewCrash()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		data := names[name].survivors(rng)
		f := &crashFile{fs: left, name: name, now: data, stable: data.Clone()}
		left.names[name], left.stable[name] = f, f
	}
	return left
}

// Durable returns the state of the disk that every power loss leaves at least.
func (c *Crash) Durable() *Crash {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := NewCrash()
	for name, from := range c.stable {
		f := &crashFile{fs: left, name: name, now: from.stable.Clone(), stable: from.stable.Clone()}
		left.names[name], left.stable[name] = f, f
	}
	return left
}

// Torn returns the state of the disk after a power loss that leaves the first bytes of each file's oldest write that is not durable.
func (c *Crash) Torn(bytes int) *Crash {
	left := c.Durable()
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, from := range c.stable {
		if len(from.changes) > 0 {
			f, first := left.names[name], from.changes[0]
			f.stable.WriteAt(first.data[:min(bytes, len(first.data))], first.at)
			f.now = f.stable.Clone()
		}
	}
	return left
}

// Flip inverts bits of one byte of a file, as a bad disk would. It does nothing beyond the file's durable end.
func (c *Crash) Flip(name string, at int64, bits byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.names[name]
	if f == nil || at >= f.stable.Size() {
		return
	}
	for _, data := range [...]*sparse.Content{&f.now, &f.stable} {
		var b [1]byte
		data.ReadAt(b[:], at) //nolint:errcheck,gosec // it is within the file
		b[0] ^= bits
		data.WriteAt(b[:], at)
	}
}

func (n *nameChange) apply(names map[string]*crashFile) {
	f := n.file
	if f == nil {
		f = names[n.from]
	}
	delete(names, n.from)
	if n.to != "" {
		names[n.to] = f
	}
}

// survivors returns the stable content with a random part of the changes since.
func (f *crashFile) survivors(rng *rand.Rand) sparse.Content {
	left := f.stable.Clone()
	keep := []float64{0, 0.5, 0.9, 1}[rng.IntN(4)]
	for _, change := range f.changes {
		if change.data == nil {
			if rng.Float64() < keep {
				left.Extend(change.size)
			}
			continue
		}
		for at, rest := change.at, change.data; len(rest) > 0; {
			n := min(int64(len(rest)), sector-at%sector)
			if rng.Float64() < keep {
				left.WriteAt(rest[:n], at)
			}
			at, rest = at+n, rest[n:]
		}
	}
	return left
}

// MkdirAll does nothing: directories exist by the names in them.
func (c *Crash) MkdirAll(string) error { return nil }

// List returns the names in a directory, sorted.
func (c *Crash) List(dir string) ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []string
	for name := range c.names {
		if filepath.Dir(name) == filepath.Clean(dir) {
			names = append(names, filepath.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Create makes a new file.
func (c *Crash) Create(name string) (vfs.File, error) {
	c.before(OpCreate, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names[name] != nil {
		return nil, &os.PathError{Op: "create", Path: name, Err: os.ErrExist}
	}
	f := &crashFile{fs: c, name: name}
	c.change(nameChange{to: name, file: f})
	return f, nil
}

func (c *Crash) change(n nameChange) {
	n.apply(c.names)
	c.changes = append(c.changes, n)
}

// Open opens an existing file.
func (c *Crash) Open(name string) (vfs.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.names[name]; f != nil {
		return f, nil
	}
	return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
}

// Rename gives a file another name.
func (c *Crash) Rename(from, to string) error {
	c.before(OpRename, from)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names[from] == nil {
		return &os.PathError{Op: "rename", Path: from, Err: os.ErrNotExist}
	}
	c.change(nameChange{from: from, to: to})
	c.names[to].name = to
	return nil
}

// Remove removes a name.
func (c *Crash) Remove(name string) error {
	c.before(OpRemove, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names[name] == nil {
		return &os.PathError{Op: "remove", Path: name, Err: os.ErrNotExist}
	}
	c.change(nameChange{from: name})
	return nil
}

// SyncDir makes names durable.
func (c *Crash) SyncDir(dir string) error {
	c.before(OpSyncDir, dir)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.Lying {
		c.stable, c.changes = maps.Clone(c.names), nil
	}
	return nil
}

func (f *crashFile) label() string {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.name
}

func (f *crashFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.now.ReadAt(p, off)
}

func (f *crashFile) WriteAt(p []byte, off int64) (int, error) {
	f.fs.before(OpWrite, f.label())
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.changes = append(f.changes, fileChange{at: off, data: append([]byte{}, p...)})
	return f.now.WriteAt(p, off), nil
}

func (f *crashFile) Preallocate(size int64) error {
	f.fs.before(OpPreallocate, f.label())
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.now.Extend(size)
	f.changes = append(f.changes, fileChange{size: size})
	return nil
}

func (f *crashFile) Size() (int64, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.now.Size(), nil
}

func (f *crashFile) Sync() error {
	f.fs.before(OpSync, f.label())
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if !f.fs.Lying {
		for _, c := range f.changes {
			f.stable.Extend(c.size)
			f.stable.WriteAt(c.data, c.at)
		}
		f.changes = nil
	}
	return nil
}

func (f *crashFile) Close() error { return nil }
