package vfs

import (
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs/internal/sparse"
)

// Memory is a file system in memory. It outlives the journals that use it, as a disk outlives a process.
type Memory struct {
	mu    sync.Mutex
	files map[string]*memoryData
}

// memoryData is a file.
type memoryData struct {
	mu      sync.RWMutex
	content sparse.Content
}

// NewMemory makes an empty file system.
func NewMemory() *Memory { return &Memory{files: make(map[string]*memoryData)} }

// MkdirAll does nothing: directories exist by the names in them.
func (m *Memory) MkdirAll(string) error { return nil }

// SyncDir does nothing: there is no power loss.
func (m *Memory) SyncDir(string) error { return nil }

// List returns the names in a directory, sorted.
func (m *Memory) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for name := range m.files {
		if filepath.Dir(name) == filepath.Clean(dir) {
			names = append(names, filepath.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Create makes a new file.
func (m *Memory) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.files[name] != nil {
		return nil, &os.PathError{Op: "create", Path: name, Err: os.ErrExist}
	}
	d := &memoryData{}
	m.files[name] = d
	return d, nil
}

// Open opens an existing file.
func (m *Memory) Open(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d := m.files[name]; d != nil {
		return d, nil
	}
	return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
}

// Rename gives a file another name.
func (m *Memory) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.files[from] == nil {
		return &os.PathError{Op: "rename", Path: from, Err: os.ErrNotExist}
	}
	m.files[to] = m.files[from]
	delete(m.files, from)
	return nil
}

// Remove removes a name.
func (m *Memory) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.files[name] == nil {
		return &os.PathError{Op: "remove", Path: name, Err: os.ErrNotExist}
	}
	delete(m.files, name)
	return nil
}

func (d *memoryData) ReadAt(p []byte, off int64) (int, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.content.ReadAt(p, off)
}

func (d *memoryData) WriteAt(p []byte, off int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.content.WriteAt(p, off), nil
}

func (d *memoryData) Preallocate(size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.content.Extend(size)
	return nil
}

func (d *memoryData) Size() (int64, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.content.Size(), nil
}

func (d *memoryData) Sync() error  { return nil }
func (d *memoryData) Close() error { return nil }
