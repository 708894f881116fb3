package journal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// verifyBytes is how much Verify reads at once.
const verifyBytes = 256 << 10

// errAbandoned ends a verification whose segment was released, or whose caller has lost interest.
var errAbandoned = errors.New("verification was abandoned")

// Verify reads the durable part of a segment and returns the first damage in it, or the error of the disk. It calls pace before each
// read, and ends without an error when that returns false or the segment is released. Its memory does not depend on the size of records.
func (j *Journal) Verify(sequence uint64, pace func(bytes int) bool) error {
	s, err := j.hold(sequence)
	if err != nil {
		return nil // it was released
	}
	j.mu.Lock()
	end, sealed := s.end, s.end != 0
	j.mu.Unlock()
	if sealed {
		_, _, err = s.readFooter()
	} else if durable := j.End(); durable.Segment == sequence {
		end = int64(durable.Offset)
	}
	if j.letGo(s); err != nil || end == 0 {
		return err
	}
	from := io.NewSectionReader(pacedSegment{j, sequence, pace}, 0, end)
	if err := s.verify(bufio.NewReaderSize(from, int(min(verifyBytes, end))), end); !errors.Is(err, errAbandoned) {
		return err
	}
	return nil
}

// suspect passes on the result of a read, and remembers the segment if the read has failed.
func (j *Journal) suspect(s *segment, err error) error {
	if err != nil {
		j.suspects.Store(s.sequence, nil)
	}
	return err
}

// TakeSuspects returns the segments in which a read has failed since the previous call. Verify tells whether they are damaged.
func (j *Journal) TakeSuspects() (segments []uint64) {
	for key := range j.suspects.Range {
		j.suspects.Delete(key)
		segments = append(segments, key.(uint64))
	}
	return segments
}

// verify checks the header and the checksums of the records up to an end.
func (s *segment) verify(r *bufio.Reader, end int64) error {
	var head [recordHeader]byte
	if _, err := io.ReadFull(r, head[:headerSize]); err != nil {
		return err
	}
	if _, err := s.checkHeader(head[:]); err != nil {
		return err
	}
	for at := int64(headerSize); at < end; {
		if at+recordHeader > end {
			return damageAt(s.name, at, errShort)
		}
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return err
		}
		length, crc := int64(binary.LittleEndian.Uint32(head[4:])), crc32.Checksum(head[4:], castagnoli)
		if binary.LittleEndian.Uint64(head[16:]) != s.sequence {
			return damageAt(s.name, at, errOther)
		}
		if at+recordHeader+length > end {
			return damageAt(s.name, at, errShort)
		}
		for rest := length; rest > 0; {
			part, err := r.Peek(int(min(rest, int64(r.Size()))))
			if err != nil {
				return err
			}
			crc, rest = crc32.Update(crc, castagnoli, part), rest-int64(len(part))
			r.Discard(len(part)) //nolint:errcheck // they are in the buffer
		}
		if crc != binary.LittleEndian.Uint32(head[:]) {
			return damageAt(s.name, at, errChecksum)
		}
		at += recordHeader + length
	}
	return nil
}

// pacedSegment reads a segment, which it holds only during each read: a slow reader must not keep its space.
type pacedSegment struct {
	journal  *Journal
	sequence uint64
	pace     func(bytes int) bool
}

func (p pacedSegment) ReadAt(buf []byte, at int64) (int, error) {
	if !p.pace(len(buf)) {
		return 0, errAbandoned
	}
	s, err := p.journal.hold(p.sequence)
	if err != nil {
		return 0, errAbandoned
	}
	defer p.journal.letGo(s)
	if err := s.readAt(buf, at); err != nil {
		return 0, err
	}
	return len(buf), nil
}

// Seal ends a segment early if it is the newest, so that it can be released. It waits for the disk, like Release.
func (j *Journal) Seal(sequence uint64) error {
	if j.Newest() != sequence {
		return nil
	}
	err := j.CheckSpace()
	if err == nil {
		err = j.await(request{own: true, seal: sequence})
	}
	if err != nil {
		return fmt.Errorf("seal segment %d: %w", sequence, err)
	}
	return nil
}
