package journal

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"
)

// Image is the journal as a crash at one moment would leave it. Its segments keep their files until they were
// read, or until Close: segments released meanwhile take their space until then.
type Image struct {
	// Checkpoints are the newest Checkpoint records of all groups. Their data must not be changed.
	Checkpoints []Record

	journal  *Journal
	segments []heldSegment // the oldest first
	bytes    int64
	damage   []error
}

// heldSegment is a segment that an image keeps from being used again.
type heldSegment struct {
	*segment
	end int64 // of the records of the newest segment; 0 for a sealed one
}

// Image takes an image of all appends that are done.
func (j *Journal) Image() (*Image, error) {
	s := &Image{journal: j}
	// As the journal's own request it does not wait for space behind appends that are not done.
	if err := j.await(request{own: true, image: s}); err != nil {
		return nil, fmt.Errorf("image of the journal: %w", err)
	}
	return s, nil
}

// fill takes the image; it is called by the journal's goroutine, so between two commits.
func (s *Image) fill() error {
	j := s.journal
	if err := j.writer.catchUp(); err != nil {
		return err
	}
	j.direct.useCache()
	for _, r := range j.writer.carried.list() {
		if r.Type == Checkpoint {
			s.Checkpoints = append(s.Checkpoints, r)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for n := j.writer.releasing; n <= j.newest; n++ {
		held := heldSegment{segment: j.segments[n]}
		if held.segment == nil || j.writer.gaps[n] {
			continue
		}
		if n == j.newest {
			held.end = j.writer.end
		}
		held.readers++
		s.segments = append(s.segments, held)
		s.bytes += held.size
	}
	return nil
}

// Bytes returns the size of all files.
func (s *Image) Bytes() int64 { return s.bytes }

// Files returns how many files there are.
func (s *Image) Files() int { return len(s.segments) }

// Each calls fn for every segment, the oldest first, with the name of its file, and then releases the segment. The
// remains of an earlier use of the file read as zeros. A damaged segment is passed on too; see Damage.
func (s *Image) Each(fn func(name string, size int64, content io.Reader) error) error {
	for len(s.segments) > 0 {
		h := s.segments[0]
		content, damage := h.content()
		if s.journal.suspect(h.segment, damage) != nil {
			s.damage = append(s.damage, damage)
		}
		if err := fn(filepath.Base(segmentName("", h.sequence)), h.size, content); err != nil {
			return err
		}
		s.segments = s.segments[1:]
		s.journal.letGo(h.segment)
	}
	return nil
}

// Damage returns the first damage in each segment that Each has passed on.
func (s *Image) Damage() []error { return s.damage }

// Close releases the segments that were not read. It is idempotent.
func (s *Image) Close() {
	for _, h := range s.segments {
		s.journal.letGo(h.segment)
	}
	s.segments = nil
}

// content reads the header, the records and, of a sealed segment, the footer and the trailer. It verifies the records first, which
// brings them into the cache of the operating system. The content is usable despite damage.
func (h heldSegment) content() (content io.Reader, damage error) {
	verify := func(end int64) error {
		return h.verify(bufio.NewReaderSize(io.NewSectionReader(h.file, 0, end), int(min(verifyBytes, end))), end)
	}
	if h.end > 0 {
		return io.MultiReader(io.NewSectionReader(h.file, 0, h.end), zeros(h.size-h.end)), verify(h.end)
	}
	t, footer, err := h.readFooter()
	if err != nil { // the end of the records is unknown
		return io.NewSectionReader(h.file, 0, h.size), err
	}
	end, trailer := int64(t.offset)+recordHeader+int64(len(footer)), h.size-trailerSize
	return io.MultiReader(io.NewSectionReader(h.file, 0, end), zeros(trailer-end), io.NewSectionReader(h.file, trailer, trailerSize)), verify(int64(t.offset))
}

func zeros(n int64) io.Reader { return io.LimitReader(zeroReader{}, n) }

type zeroReader struct{}

func (zeroReader) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
