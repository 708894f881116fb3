package cluster

import (
	"errors"
	"io"
	"path/filepath"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/journal"
)

// Snapshot is the state of all groups as a crash at one moment would leave it: the journal and the checkpoints that
// are valid in it. Its files take their space until they were read, or until Close.
type Snapshot struct {
	store       *Store
	journal     *journal.Snapshot
	checkpoints []checkpointFile
	kept        bool // the store keeps replaced checkpoints for this snapshot
	bytes       int64
}

type checkpointFile struct {
	name string
	size int64
}

// replaced are checkpoints that newer ones have replaced while snapshots need them.
type replaced struct {
	mu        sync.Mutex
	snapshots int      // guarded by mu
	names     []string // guarded by mu
}

// Snapshot takes a snapshot of everything that was committed before.
func (s *Store) Snapshot() (*Snapshot, error) {
	s.keepReplaced() // before the journal determines which checkpoints are valid
	of, err := s.journal.Snapshot()
	if err != nil {
		s.dropReplaced()
		return nil, err
	}
	snapshot := &Snapshot{store: s, journal: of, kept: true, bytes: of.Bytes()}
	for _, r := range of.Checkpoints {
		c, err := decodeCheckpoint(r)
		if err != nil {
			snapshot.Close()
			return nil, err
		}
		if c.Size > 0 {
			snapshot.checkpoints = append(snapshot.checkpoints, checkpointFile{s.checkpointName(r.Group, c.Checkpoint), c.Size})
			snapshot.bytes += c.Size
		}
	}
	return snapshot, nil
}

func (s *Store) keepReplaced() {
	s.replaced.mu.Lock()
	s.replaced.snapshots++
	s.replaced.mu.Unlock()
}

func (s *Store) dropReplaced() {
	s.replaced.mu.Lock()
	s.replaced.snapshots--
	var names []string
	if s.replaced.snapshots == 0 {
		names, s.replaced.names = s.replaced.names, nil
	}
	s.replaced.mu.Unlock()
	for _, name := range names {
		s.removeCheckpoint(name)
	}
}

// replaceCheckpoint removes the file of a checkpoint that a newer one has replaced, as soon as no snapshot needs it.
func (s *Store) replaceCheckpoint(name string) {
	s.replaced.mu.Lock()
	keep := s.replaced.snapshots > 0
	if keep {
		s.replaced.names = append(s.replaced.names, name)
	}
	s.replaced.mu.Unlock()
	if !keep {
		s.removeCheckpoint(name)
	}
}

// Bytes returns the size of all files.
func (s *Snapshot) Bytes() int64 { return s.bytes }

// Files returns how many files there are.
func (s *Snapshot) Files() int { return s.journal.Files() + len(s.checkpoints) }

// Each calls fn once for every file with its name in the journal's directory, and then releases the file.
func (s *Snapshot) Each(fn func(name string, size int64, content io.Reader) error) error {
	for _, c := range s.checkpoints {
		if err := s.read(c, fn); err != nil {
			return err
		}
	}
	s.letReplacedGo()
	return s.journal.Each(fn)
}

func (s *Snapshot) read(c checkpointFile, fn func(name string, size int64, content io.Reader) error) error {
	f, err := s.store.fs.Open(c.name)
	if err != nil {
		return err
	}
	return errors.Join(fn(filepath.Base(c.name), c.size, io.NewSectionReader(f, 0, c.size)), f.Close())
}

func (s *Snapshot) letReplacedGo() {
	if s.kept {
		s.kept = false
		s.store.dropReplaced()
	}
}

// Close releases all files. The journal's Close waits for it. It is idempotent.
func (s *Snapshot) Close() {
	s.letReplacedGo()
	s.journal.Close()
}
