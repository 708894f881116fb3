package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A Survey is what can be read of a journal that may be damaged. Unlike Open it goes on behind damage, and it writes nothing.
type Survey struct {
	Faults  []Fault
	Records []Surveyed // in the order of the journal, without its own
	// SegmentBytes is a size of segments that takes all records; zero if no file shows one.
	SegmentBytes int64

	dir      string
	segments map[uint64]*segment
	carried  carried
	oldest   uint64
}

// Surveyed is an intact record, without its data.
type Surveyed struct {
	Type        Type
	Group       uint32
	Term, Index uint64
	At          Position
}

// A Fault is a damaged part of a file.
type Fault struct {
	File string
	What string
	// Loses means that records are lost: those from the offset From to before To, or to an unknown end if To is zero.
	Loses    bool
	From, To int64

	segment uint64
}

func (f Fault) String() string {
	switch {
	case !f.Loses:
		return fmt.Sprintf("%s: %s", f.File, f.What)
	case f.To == 0:
		return fmt.Sprintf("%s, from byte %d on: %s", f.File, f.From, f.What)
	}
	return fmt.Sprintf("%s, bytes %d to %d: %s", f.File, f.From, f.To-1, f.What)
}

// NewSurvey reads all segments of a directory, and calls progress after each. It fails for the data of a newer version.
func NewSurvey(files vfs.FS, dir string, progress func(done, all int)) (*Survey, error) {
	v := &Survey{dir: dir, segments: make(map[uint64]*segment)}
	headers, err := v.openFiles(files)
	known, order := readWitness(files, dir), slices.Sorted(maps.Keys(v.segments))
	var data []byte
	for i := 0; i < len(order) && err == nil; i++ {
		s, end := v.segments[order[i]], int64(headers[order[i]+1].previousEnd)
		if known.end.Segment == s.sequence && end == 0 {
			end = int64(known.end.Offset)
		}
		data = v.load(s, data)
		err = v.scan(s, data, end, i == len(order)-1 && s.sequence >= known.end.Segment)
		progress(i+1, len(order))
	}
	if err != nil {
		return nil, errors.Join(err, v.Close())
	}
	v.findMissing(order, known.end.Segment)
	return v, nil
}

// openFiles opens the segments under the numbers in their headers, or else in their names.
func (v *Survey) openFiles(files vfs.FS) (map[uint64]header, error) {
	names, err := files.List(v.dir)
	if err != nil {
		return nil, fmt.Errorf("list journal directory: %w", err)
	}
	headers := make(map[uint64]header)
	for _, name := range names {
		if !isSegment(name) && !strings.HasSuffix(name, spareSuffix) {
			continue
		}
		s, err := openSegment(files, v.dir, name)
		if err != nil {
			return nil, err
		}
		if s.size >= minSegment {
			v.SegmentBytes = max(v.SegmentBytes, s.size)
		}
		var head [headerSize]byte
		s.readAt(head[:], 0) //nolint:errcheck // there is no header then
		h, err := decodeHeader(head[:])
		named, _ := strconv.ParseUint(strings.TrimSuffix(name, segmentSuffix), 16, 32) // it has no number then
		switch s.sequence = cmp.Or(h.sequence, named); {
		case !isSegment(name):
			s.sequence = 0
		case errors.Is(err, feature.ErrNewer):
			return nil, errors.Join(damageAt(s.name, 0, err), s.file.Close())
		case err != nil:
			v.add(Fault{File: s.name, What: err.Error(), segment: s.sequence})
		case s.name != segmentName(v.dir, h.sequence):
			v.add(Fault{File: s.name, What: fmt.Sprintf("the header belongs to segment %d", h.sequence), segment: named})
		}
		if s.sequence == 0 || v.segments[s.sequence] != nil && s.sequence != named {
			s.file.Close() // it was only read
			continue
		}
		if other := v.segments[s.sequence]; other != nil {
			other.file.Close() // it was only read
		}
		v.segments[s.sequence], headers[s.sequence], v.oldest = s, h, max(v.oldest, h.oldest)
	}
	return headers, nil
}

func (v *Survey) add(f Fault) { v.Faults = append(v.Faults, f) }

// sectorBytes is the unit in which a file is read again after the disk has refused a read.
const sectorBytes = 4096

// load reads a segment into buf, with zeros for the parts that the disk does not give.
func (v *Survey) load(s *segment, buf []byte) []byte {
	data, err := s.load(buf, s.size)
	if err != nil {
		v.add(Fault{File: s.name, What: err.Error(), segment: s.sequence})
	}
	for at := int64(0); err != nil && at < s.size; at += sectorBytes {
		if sector := data[at:min(at+sectorBytes, s.size)]; s.readAt(sector, at) != nil {
			clear(sector)
		}
	}
	return data
}

// scan collects the intact records of a segment, which are known to reach an end unless that is zero.
func (v *Survey) scan(s *segment, data []byte, end int64, newest bool) error {
	at, salt := int64(headerSize), findSalt(v.segments, s.sequence)
	for at < s.size {
		r, size, err := decodeRecord(data[at:], s.sequence)
		switch {
		case errors.Is(err, feature.ErrNewer):
			return damageAt(s.name, at, err)
		case err == nil && r.Type == Footer:
			v.checkSealed(s, at, newest)
			return nil
		case err == nil:
			v.keep(&r, Position{Segment: s.sequence, Offset: uint32(at)})
			at += int64(size)
			continue
		}
		next, found := resync(data, at, s.sequence, salt)
		if _, durable := salt.laterBatch(data, at, s.sequence); !found || newest && !durable && at >= end {
			break // the end of the records, or a torn commit
		}
		v.add(Fault{File: s.name, What: err.Error(), Loses: true, From: at, To: next, segment: s.sequence})
		at = next
	}
	switch {
	case at < end && !newest:
		v.add(Fault{File: s.name, What: "the records end early", Loses: true, From: at, To: end, segment: s.sequence})
	case at < end || !newest && end == 0 || isCut(data, at, s.sequence):
		v.add(Fault{File: s.name, What: "the records end early", Loses: true, From: min(at, s.size), segment: s.sequence})
	case !newest && v.followsRecords(s):
		v.add(Fault{File: s.name, What: "the footer cannot be read", segment: s.sequence})
	}
	return nil
}

// isCut reports whether a segment ends within the record at an offset, or has no room for a footer there.
func isCut(data []byte, at int64, sequence uint64) bool {
	if at+recordHeader+trailerSize > int64(len(data)) {
		return true
	}
	_, _, err := decodeRecord(data[at:], sequence)
	return errors.Is(err, errShort)
}

// followsRecords reports whether the next segment has a record. Otherwise a crash may have come before the footer.
func (v *Survey) followsRecords(s *segment) bool {
	next := v.segments[s.sequence+1]
	if next == nil {
		return true
	}
	_, err := next.read(headerSize, nil)
	return err == nil
}

func (v *Survey) checkSealed(s *segment, footer int64, newest bool) {
	var damage *DamageError
	if _, _, err := s.readFooter(); errors.As(err, &damage) && v.followsRecords(s) {
		v.add(Fault{File: s.name, What: damage.What, segment: s.sequence})
	}
	if s.end = footer; newest {
		v.add(Fault{File: segmentName(v.dir, s.sequence+1), What: "the file is missing, and perhaps later ones", Loses: true, segment: s.sequence + 1})
	}
}

// resync finds the first record behind a damaged one: by its length, or else at the next commit. It does not search for other
// records, which the body of a message could imitate at any offset.
func resync(data []byte, at int64, sequence uint64, salt salt) (next int64, found bool) {
	if size := int64(len(data)); at+recordHeader <= size {
		next = at + recordHeader + int64(binary.LittleEndian.Uint32(data[at+4:]))
		if _, _, err := decodeRecord(data[min(next, size):], sequence); err == nil {
			return next, true
		}
	}
	if next, found = salt.nextBatch(data, at, sequence, Batch); found {
		data = data[:next]
	}
	if loose, ok := salt.nextBatch(data, at, sequence, LooseBatch); ok {
		return loose, true
	}
	return next, found
}

func (v *Survey) keep(r *Record, at Position) {
	v.carried.keep(r)
	if int64(len(r.Data)) > maxRecord(v.SegmentBytes) {
		v.SegmentBytes = min(max(segmentFor(int64(len(r.Data))), minSegment), maxSegment)
	}
	if r.Type == Batch || r.Type == LooseBatch {
		if b, err := decodeBatch(r.Data, int64(at.Offset)); err == nil {
			v.oldest = max(v.oldest, b.oldest)
		}
	} else if r.Type != Free && !r.Type.carried() {
		v.Records = append(v.Records, Surveyed{r.Type, r.Group, r.Term, r.Index, at})
	}
}

// findMissing adds the segments that are missing, and removes all findings in those that were released.
func (v *Survey) findMissing(present []uint64, witnessed uint64) {
	free, _ := v.State(Free, 0)
	gaps, _ := decodeFreed(free.Data) // its checksum is right
	released := func(n uint64) bool { return n != 0 && n < v.oldest || gaps[n] }
	newest := slices.Max(append(present, witnessed, 1))
	for n := max(v.oldest, 1); n <= newest; n++ {
		if v.segments[n] == nil {
			v.add(Fault{File: segmentName(v.dir, n), What: "the file is missing", Loses: true, segment: n})
		}
	}
	v.Faults = slices.DeleteFunc(v.Faults, func(f Fault) bool { return released(f.segment) })
	v.Records = slices.DeleteFunc(v.Records, func(r Surveyed) bool { return released(r.At.Segment) })
	slices.SortStableFunc(v.Faults, func(a, b Fault) int { return cmp.Compare(filepath.Base(a.File), filepath.Base(b.File)) })
}

// State is Journal.State.
func (v *Survey) State(t Type, group uint32) (Record, bool) {
	r, ok := v.carried.records[carryKey{t, group}]
	return r, ok
}

// Read reads one of the Records.
func (v *Survey) Read(at Position) (Record, error) {
	return v.segments[at.Segment].read(at.Offset, nil)
}

// Close closes the files.
func (v *Survey) Close() error { return closeAll(slices.Collect(maps.Values(v.segments))) }
