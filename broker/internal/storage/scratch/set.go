package scratch

import (
	"hash/crc32"
	"sync/atomic"
)

// runOverhead is about how much memory a run takes, with its places in its set and its file.
const runOverhead = 128

// partOverhead is more than a record of the log adds to the bytes of a part.
const partOverhead = 64

// A Set has the runs of one owner, under ids that begin at 1. Its methods are safe for concurrent use.
type Set struct {
	store *Store
	runs  map[uint64]member // nil for none
	last  uint64
	pins  int
	bytes atomic.Int64
	total *atomic.Int64 // see NewSet
}

// A member is a run in one set, with the parts that the set has not released.
type member struct {
	run   *Run
	parts int
}

// NewSet returns an empty set with one pin. The set adds its Bytes to total, unless that is nil.
func (s *Store) NewSet(total *atomic.Int64) *Set { return &Set{store: s, pins: 1, total: total} }

// Bytes returns the size of the set's runs, with partOverhead for each part. The receiver may be nil.
func (s *Set) Bytes() int64 {
	if s == nil {
		return 0
	}
	return s.bytes.Load()
}

func (s *Set) count(n int64) {
	s.bytes.Add(n)
	if s.total != nil {
		s.total.Add(n)
	}
}

// NewID returns the id for a call of Add.
func (s *Set) NewID() uint64 {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.last++
	return s.last
}

// Add adds a new run with a number of parts. The store keeps the bytes, which must not change.
func (s *Set) Add(id uint64, data []byte, parts int) *Run {
	r := &Run{size: int64(len(data)), checksum: crc32.Checksum(data, checksums)}
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.addLocked(id, r, parts)
	s.store.addUnwrittenLocked(r, data)
	return r
}

// Share adds a run of another set as one part. It returns false if the run has ended.
func (s *Set) Share(id uint64, r *Run) bool {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if r.sets == 0 {
		return false
	}
	s.addLocked(id, r, 1)
	return true
}

func (s *Set) addLocked(id uint64, r *Run, parts int) {
	if s.runs == nil {
		s.runs = make(map[uint64]member)
	}
	s.runs[id] = member{r, parts}
	r.sets++
	s.count(r.size + int64(parts)*partOverhead)
}

// Read returns the bytes of a run. They never change, and the caller may keep them.
func (s *Set) Read(id uint64) ([]byte, error) {
	s.store.mu.Lock()
	r := s.runs[id].run
	s.store.mu.Unlock()
	if r == nil {
		return nil, errReleased
	}
	return s.store.read(r)
}

// Release releases one part for each id.
func (s *Set) Release(ids ...uint64) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	for _, id := range ids {
		switch m := s.runs[id]; {
		case m.parts > 1:
			s.runs[id] = member{m.run, m.parts - 1}
			s.count(-partOverhead)
		case m.parts == 1: // otherwise the last pin is gone
			m.run.leaveSetLocked()
			delete(s.runs, id)
			s.count(-m.run.size - partOverhead)
		}
	}
	if len(s.runs) == 0 {
		s.runs = nil // the map may have been large
	}
}

// Pin keeps the runs until a further call of Unpin.
func (s *Set) Pin() {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.pins++
}

// Unpin ends a pin. The end of the last pin releases all runs.
func (s *Set) Unpin() {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.pins--
	if s.pins > 0 {
		return
	}
	for _, m := range s.runs {
		m.run.leaveSetLocked()
	}
	s.runs = nil
	s.count(-s.Bytes())
}

// MemoryBytes estimates the memory that the set needs to find its runs.
func (s *Set) MemoryBytes() int64 {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	return int64(len(s.runs)) * runOverhead
}

// Parts returns how many parts are not released.
func (s *Set) Parts() (n int) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	for _, m := range s.runs {
		n += m.parts
	}
	return n
}
