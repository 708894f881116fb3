package raftgroup

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Image is the state of all groups as a crash at one moment would leave it: the journal and the checkpoints that
// are valid in it. Its files take their space until they were read, or until Close.
type Image struct {
	store       *Store
	journal     *journal.Image
	checkpoints []checkpointFile
	release     func() // see keepReplaced
	bytes       int64
	damage      []error // of checkpoints
}

type checkpointFile struct {
	Checkpoint
	group uint32
}

// replaced are checkpoints that newer ones have replaced while images need them.
type replaced struct {
	mu     sync.Mutex
	images int      // guarded by mu
	names  []string // guarded by mu
}

// Image takes an image of everything that was committed before.
func (s *Store) Image() (*Image, error) {
	release := s.keepReplaced() // before the journal determines which checkpoints are valid
	of, err := s.journal.Image()
	if err != nil {
		release()
		return nil, err
	}
	image := &Image{store: s, journal: of, release: release, bytes: of.Bytes()}
	for _, r := range of.Checkpoints {
		c, err := decodeCheckpoint(r)
		if err != nil {
			image.Close()
			return nil, err
		}
		if c.Size > 0 {
			image.checkpoints = append(image.checkpoints, checkpointFile{c.Checkpoint, r.Group})
			image.bytes += c.Size
		}
	}
	return image, nil
}

// keepReplaced keeps the files of replaced checkpoints until the first call of release.
func (s *Store) keepReplaced() (release func()) {
	s.replaced.mu.Lock()
	defer s.replaced.mu.Unlock()
	s.replaced.images++
	return sync.OnceFunc(func() {
		var names []string
		s.replaced.mu.Lock()
		if s.replaced.images--; s.replaced.images == 0 {
			names, s.replaced.names = s.replaced.names, nil
		}
		s.replaced.mu.Unlock()
		for _, name := range names {
			s.removeCheckpoint(name)
		}
	})
}

// replaceCheckpoint removes the file of a checkpoint that a newer one has replaced, as soon as no image needs it.
func (s *Store) replaceCheckpoint(name string) {
	s.replaced.mu.Lock()
	keep := s.replaced.images > 0
	if keep {
		s.replaced.names = append(s.replaced.names, name)
	}
	s.replaced.mu.Unlock()
	if !keep {
		s.removeCheckpoint(name)
	}
}

// Bytes returns the size of all files.
func (s *Image) Bytes() int64 { return s.bytes }

// Files returns how many files there are.
func (s *Image) Files() int { return s.journal.Files() + len(s.checkpoints) }

// Each calls fn once for every file with its name in the journal's directory, and then releases the file. A damaged file is
// passed on too; see Damage.
func (s *Image) Each(fn func(name string, size int64, content io.Reader) error) error {
	for _, c := range s.checkpoints {
		if err := s.read(c, fn); err != nil {
			return err
		}
	}
	s.release()
	return s.journal.Each(fn)
}

func (s *Image) read(c checkpointFile, fn func(name string, size int64, content io.Reader) error) error {
	if damage := s.store.VerifyCheckpoint(c.group, c.Checkpoint, always); damage != nil {
		s.store.suspects.Store(c.group, nil)
		s.damage = append(s.damage, damage)
	}
	name := s.store.checkpointName(c.group, c.Checkpoint)
	f, err := s.store.fs.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(fn(filepath.Base(name), c.Size, io.NewSectionReader(f, 0, c.Size)), f.Close())
}

// Damage returns the first damage in each file that Each has passed on.
func (s *Image) Damage() []error { return slices.Concat(s.damage, s.journal.Damage()) }

// Close releases all files. The journal's Close waits for it. It is idempotent.
func (s *Image) Close() {
	s.release()
	s.journal.Close()
}
