package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// segment is one file of the journal.
type segment struct {
	sequence uint64
	file     vfs.File
	name     string
	size     int64 // of the file
	end      int64 // of the records before the footer; 0 while the segment is written
	records  int   // in the footer; 0 while the segment is written
	written  bool  // of a spare: all of it was written once

	uncached uncached // nil unless the segment began with direct writes

	// Guarded by Journal.mu.

	readers int  // reads that are under way
	gone    bool // released; the last reader gives the file back
}

const segmentSuffix = ".seg"

func segmentName(dir string, sequence uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x%s", sequence, segmentSuffix))
}

// header begins a segment:
//
//	0       4         8          16       24             28    32
//	| magic | version | sequence | oldest | previous end | crc |
type header struct {
	sequence    uint64
	oldest      uint64 // segments before this one had been released when the segment began
	previousEnd uint32 // where the records of the segment before end; 0 in the first
}

const (
	headerMagic = 0x4a4e5354 // "TSNJ"
	version     = 2
	headerSize  = 32
)

func (h header) append(dst []byte) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, headerMagic)
	dst = binary.LittleEndian.AppendUint32(dst, version)
	dst = binary.LittleEndian.AppendUint64(dst, h.sequence)
	dst = binary.LittleEndian.AppendUint64(dst, h.oldest)
	dst = binary.LittleEndian.AppendUint32(dst, h.previousEnd)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

var errNoHeader = errors.New("there is no segment header")

func decodeHeader(src []byte) (h header, err error) {
	if len(src) < headerSize || binary.LittleEndian.Uint32(src) != headerMagic {
		return h, errNoHeader
	}
	h.sequence = binary.LittleEndian.Uint64(src[8:])
	h.oldest = binary.LittleEndian.Uint64(src[16:])
	h.previousEnd = binary.LittleEndian.Uint32(src[24:])
	fits := bytes.Equal(h.append(nil)[8:], src[8:headerSize]) // the checksum fits the present version
	switch v := binary.LittleEndian.Uint32(src[4:]); {
	case v == version && fits:
		return h, nil
	case v == version || fits:
		return header{}, errors.New("the checksum of the segment header is wrong")
	case v > version:
		return header{}, fmt.Errorf("the format has version %d, this program reads version %d: %w", v, version, feature.ErrNewer)
	default:
		return header{}, fmt.Errorf("the format has version %d, this program reads version %d", v, version)
	}
}

// load reads the file up to an offset into buf, which it replaces when it is too small.
func (s *segment) load(buf []byte, end int64) ([]byte, error) {
	if int64(cap(buf)) < end {
		buf = make([]byte, end)
	}
	buf = buf[:end]
	return buf, s.readAt(buf, 0)
}

func (s *segment) readAt(buf []byte, at int64) error {
	if n, err := s.file.ReadAt(buf, at); err != nil && (n < len(buf) || !errors.Is(err, io.EOF)) {
		return fmt.Errorf("read %s at %d: %w", s.name, at, err)
	}
	return nil
}

func (s *segment) writeDurably(data []byte, at int64) error {
	if _, err := s.file.WriteAt(data, at); err != nil {
		return err
	}
	return s.file.Sync()
}

// roll seals the current segment and begins the next one in a spare file.
//
// The next segment has its name before the current one gets its footer, and no record before that is durable. So a
// footer in the newest segment means that a file was lost, and a segment without one that is not the newest is
// damaged, unless the newest is still empty: then a crash came in between, and Open writes the footer again.
func (w *writer) roll(next *segment) error {
	h := header{sequence: 1, oldest: 1}
	if err := w.catchUp(); err != nil { // a segment that is not the newest is durable
		return err
	}
	if w.current != nil {
		h = header{sequence: w.current.sequence + 1, oldest: w.releasing, previousEnd: uint32(w.end)}
	}
	if err := w.insist(func() error { return next.writeDurably(h.append(nil), 0) }); err != nil {
		return fmt.Errorf("write header of segment %d: %w", h.sequence, err)
	}
	name := segmentName(w.j.dir, h.sequence)
	if err := w.j.fs.Rename(next.name, name); err != nil {
		// Nothing has changed: the disk refused the write and lost nothing.
		w.j.pool.put(next)
		if w.j.pool.ballast.needed.Load() && vfs.IsFull(err) {
			w.j.pool.spendBallast(err)
		}
		return fmt.Errorf("%w: %s: %w", ErrFull, w.j.dir, err)
	}
	if err := w.insist(func() error { return w.j.fs.SyncDir(w.j.dir) }); err != nil {
		return fmt.Errorf("sync directory of segment %d: %w", h.sequence, err)
	}
	if w.current != nil {
		if err := w.insist(func() error { return w.current.seal(w.index, w.end) }); err != nil {
			return err
		}
	}
	next.name, next.sequence = name, h.sequence
	w.chooseWrites(next, h)
	w.begin(next, h)
	return nil
}

// begin makes an empty segment the current one.
func (w *writer) begin(next *segment, h header) {
	w.j.mu.Lock()
	defer w.j.mu.Unlock()
	if w.current != nil {
		w.current.end, w.current.records = w.end, w.index.count
	}
	w.j.segments[h.sequence] = next
	w.j.newest = h.sequence
	if w.j.oldest == 0 {
		w.j.oldest = h.sequence
	}
	w.current, w.end, w.releasing = next, headerSize, h.oldest
	w.carried.due, w.wanted, w.syncs = true, false, 0
	w.index.reset()
	w.measure()
}
