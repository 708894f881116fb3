package journal

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
)

// readAhead is how many bytes Read reads at first when it does not know the length.
const readAhead = 4096

// Read returns the record at a position; its checksum is verified. Data aliases buf if it fits there. Read is safe
// for concurrent use with all other methods.
func (j *Journal) Read(p Position, buf []byte) (Record, error) {
	s, err := j.hold(p.Segment)
	if err != nil {
		return Record{}, err
	}
	defer j.letGo(s)
	r, err := s.read(p.Offset, buf)
	return r, j.suspect(s, err)
}

func (s *segment) read(offset uint32, buf []byte) (Record, error) {
	rest := s.size - int64(offset)
	if offset < headerSize || rest < recordHeader {
		return Record{}, fmt.Errorf("read %s at %d: no record can be there", s.name, offset)
	}
	if cap(buf) < recordHeader {
		buf = make([]byte, min(readAhead, rest))
	}
	have := min(cap(buf), readAhead, int(rest))
	buf = buf[:have]
	if err := s.readAt(buf, int64(offset)); err != nil {
		return Record{}, err
	}
	// The length is trusted only up to the end of the file.
	size := min(recordHeader+int64(binary.LittleEndian.Uint32(buf[4:])), rest)
	if size > int64(have) {
		if int64(cap(buf)) < size {
			buf = append(collector.Bytes(int(size)), buf...)
		}
		buf = buf[:size]
		if err := s.readAt(buf[have:], int64(offset)+int64(have)); err != nil {
			return Record{}, err
		}
	}
	r, _, err := decodeRecord(buf, s.sequence)
	if err != nil {
		return Record{}, damageAt(s.name, int64(offset), err)
	}
	return r, nil
}

// hold returns a segment for reading, and keeps its file from being reused until letGo.
func (j *Journal) hold(sequence uint64) (*segment, error) {
	j.mu.Lock()
	s, oldest, newest := j.segments[sequence], j.oldest, j.newest
	if s == nil || j.ended {
		j.mu.Unlock()
		return nil, fmt.Errorf("segment %d is not in the journal (%d to %d)", sequence, oldest, newest)
	}
	s.readers++
	j.mu.Unlock()
	if j.direct.useCache(); sequence == newest {
		j.direct.awaitWrite()
	}
	return s, nil
}

func (j *Journal) letGo(s *segment) {
	j.mu.Lock()
	s.readers--
	idle := s.gone && s.readers == 0
	if s.readers == 0 {
		j.idle.Broadcast()
	}
	j.mu.Unlock()
	if idle {
		j.pool.recycle(s)
	}
}

// Newest returns the sequence number of the segment that is being written.
func (j *Journal) Newest() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.newest
}

// HasAny reports whether the journal has a segment from first to last.
func (j *Journal) HasAny(first, last uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for n := max(first, j.oldest); n <= min(last, j.newest); n++ {
		if j.segments[n] != nil {
			return true
		}
	}
	return false
}

// Release releases segments that are no longer needed; those that are not in the journal are ignored, and the newest
// is always kept. The log records the release first, durably, to distinguish a missing file from a released one;
// then the files are used again. Release waits for the disk: do not call it from a done function.
func (j *Journal) Release(segments ...uint64) error {
	j.mu.Lock()
	segments = slices.DeleteFunc(slices.Clone(segments), func(n uint64) bool { return j.segments[n] == nil || n == j.newest })
	j.mu.Unlock()
	if len(segments) == 0 {
		return nil
	}
	if err := j.await(request{own: true, release: segments}); err != nil {
		return fmt.Errorf("release segments %v: %w", segments, err)
	}
	for _, s := range j.drop(segments) {
		j.pool.recycle(s)
	}
	return nil
}

// drop removes segments from the journal and returns those without readers.
func (j *Journal) drop(segments []uint64) (idle []*segment) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, n := range segments {
		s := j.segments[n]
		delete(j.segments, n)
		s.gone = true
		if s.readers == 0 {
			idle = append(idle, s)
		}
	}
	for j.segments[j.oldest] == nil {
		j.oldest++
	}
	return idle
}
