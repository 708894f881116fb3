package journal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Recovery is the result of Open's search.
type Recovery struct {
	Segments int
	Records  uint64 // without those of the journal itself
	// CutBytes is how many bytes of an unfinished commit were cut off the newest segment, at CutAt of CutFile.
	CutBytes int64
	CutFile  string
	CutAt    int64
}

// DamageError means that the journal lacks data that it once made durable. Nothing was changed.
type DamageError struct {
	File   string
	Offset int64
	What   string
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("journal is damaged: %s at offset %d: %s; nothing was deleted", e.File, e.Offset, e.What)
}

// damageAt returns the error for bytes that cannot be decoded: a DamageError, unless a newer version has written them.
func damageAt(file string, offset int64, cause error) error {
	if errors.Is(cause, feature.ErrNewer) {
		return fmt.Errorf("%s at offset %d: %w", file, offset, cause)
	}
	return &DamageError{File: file, Offset: offset, What: cause.Error()}
}

// Open opens the journal in a directory, which it makes if need be.
//
// The newest segment may end in a commit that a crash cut short: the bytes after its last whole record are cut off
// and counted in Recovery. A bad record before data that are known to have been durable is damage, and so is a
// missing or shortened segment, and an end before the one that RecordEnd has recorded: Open (for sealed segments: Replay, Read) fails with a DamageError and deletes nothing.
func Open(o Options) (*Journal, error) {
	o.FS, o.SegmentBytes = cmp.Or(o.FS, vfs.OS), cmp.Or(o.SegmentBytes, defaultSegment)
	if o.SegmentBytes < minSegment || o.SegmentBytes > maxSegment {
		return nil, fmt.Errorf("journal segments of %d bytes: not within %d and %d", o.SegmentBytes, minSegment, int64(maxSegment))
	}
	if o.SyncEvery <= 0 {
		o.SyncEvery = defaultSyncEvery
	}
	if o.Spares <= 0 {
		o.Spares = defaultSpares
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	j := &Journal{
		fs: o.FS, dir: o.Dir, logger: o.Logger, onFatal: o.OnFatal, manual: o.Manual, opened: time.Now(), syncEvery: o.SyncEvery,
		segments: make(map[uint64]*segment), done: make(chan struct{}), rolled: make(chan struct{}, 1),
		pool: pool{
			fs: o.FS, dir: o.Dir, size: o.SegmentBytes, reserve: o.Spares, logger: o.Logger, manual: o.Manual,
			wake: make(chan struct{}, 1), stop: make(chan struct{}), ended: make(chan struct{}),
		},
	}
	j.writer = writer{j: j, gaps: make(freed)}
	j.filled.L, j.idle.L, j.pool.change.L = &j.mu, &j.mu, &j.pool.mu
	if err := j.fs.MkdirAll(j.dir); err != nil {
		return nil, fmt.Errorf("journal directory: %w", err)
	}
	if err := (&opener{j: j}).recover(); err != nil {
		return nil, errors.Join(err, j.closeFiles(), closeAll(j.pool.files))
	}
	j.writer.markDurable()
	if !j.manual {
		crash.Go(j.pool.fill) // ends when Close closes the pool
		j.pool.nudge()
		crash.Go(j.run) // ends when Close closes the journal
	}
	return j, nil
}

// An opener finds the state of a journal in its files, for Open.
type opener struct {
	j       *Journal
	longest uint32 // data of the longest record that it has found
}

// recover opens the files. Until all checks have passed it changes nothing.
func (o *opener) recover() error {
	spares, err := o.openFiles()
	if err != nil {
		return err
	}
	known := readWitness(o.j.fs, o.j.dir)
	if o.j.newest == 0 {
		if err := known.check(o.j.dir, Position{}, nil); err != nil {
			return err
		}
		o.j.pool.findBallast()
		if err := o.adoptSpares(spares); err != nil {
			return err
		}
		return o.firstSegment()
	}
	tail, err := o.readNewest()
	if err == nil {
		err = known.check(o.j.dir, Position{Segment: o.j.newest, Offset: uint32(tail.end)}, tail.data)
	}
	if err != nil {
		return err
	}
	if err := o.findCarried(tail); err != nil {
		return err
	}
	old := o.splitReleased(tail.oldest)
	o.j.pool.findBallast()
	if err = o.checkSealed(tail); err == nil {
		err = o.cut(tail)
	}
	if err == nil {
		o.j.recovered.Segments = len(o.j.segments)
		o.growSegments()
		err = o.adoptSpares(spares)
	}
	if err != nil {
		return errors.Join(err, closeAll(old))
	}
	for _, s := range old {
		if o.j.writer.carried.due && s.sequence == o.j.newest-1 { // it alone has the carried records, so a later start recycles it
			s.file.Close() // it was only read
			continue
		}
		o.j.pool.recycle(s)
	}
	return nil
}

// growSegments makes new segments as large as the existing records need: records written with larger segments can be
// moved, and appended again.
func (o *opener) growSegments() {
	if int64(o.longest) <= maxRecord(o.j.pool.size) {
		return
	}
	size := min(segmentFor(int64(o.longest)), maxSegment)
	o.j.logger.Warn("segments are larger than configured until the largest records are deleted", "configured", o.j.pool.size, "bytes", size, "longest", o.longest)
	o.j.pool.size = size
}

func closeAll(segments []*segment) error {
	var errs []error
	for _, s := range segments {
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}

// openFiles opens the segments and returns the names of spare files.
func (o *opener) openFiles() (spares []string, err error) {
	names, err := o.j.fs.List(o.j.dir)
	if err != nil {
		return nil, fmt.Errorf("list journal directory: %w", err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, spareSuffix) {
			spares = append(spares, name)
		}
		digits, ok := strings.CutSuffix(name, segmentSuffix)
		if !ok {
			continue // not ours
		}
		sequence, err := strconv.ParseUint(digits, 16, 64)
		if err != nil || sequence == 0 || segmentName(o.j.dir, sequence) != filepath.Join(o.j.dir, name) {
			return nil, &DamageError{File: filepath.Join(o.j.dir, name), What: "the name is not that of a segment"}
		}
		s, err := openSegment(o.j.fs, o.j.dir, name)
		if err != nil {
			return nil, err
		}
		s.sequence = sequence
		o.j.segments[sequence] = s
		o.j.newest = max(o.j.newest, sequence)
	}
	return spares, nil
}

func openSegment(fs vfs.FS, dir, name string) (*segment, error) {
	path := filepath.Join(dir, name)
	f, err := fs.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open journal file: %w", err)
	}
	size, err := f.Size()
	if err == nil && size > maxSegment {
		err = &DamageError{File: path, What: fmt.Sprintf("the file has %d bytes, no segment has", size)}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("size of %s: %w", path, err), f.Close())
	}
	return &segment{file: f, name: path, size: size}, nil
}

// adoptSpares takes over the spare files of the right size and removes the others. They hold nothing.
func (o *opener) adoptSpares(names []string) error {
	for _, name := range names {
		s, err := openSegment(o.j.fs, o.j.dir, name)
		if err != nil {
			return err
		}
		if n, err := strconv.Atoi(strings.TrimSuffix(name, spareSuffix)); err == nil {
			o.j.pool.number = max(o.j.pool.number, n)
		}
		if s.size == o.j.pool.size && len(o.j.pool.files) <= o.j.pool.reserve {
			o.j.pool.files = append(o.j.pool.files, s)
			continue
		}
		if err := errors.Join(s.file.Close(), o.j.fs.Remove(s.name)); err != nil {
			return fmt.Errorf("remove spare segment: %w", err)
		}
		o.j.pool.replacing.Add(min(s.size, o.j.pool.size))
	}
	return nil
}

func (o *opener) firstSegment() error {
	var s *segment
	var err error
	if n := len(o.j.pool.files); n > 0 {
		s, o.j.pool.files = o.j.pool.files[n-1], o.j.pool.files[:n-1]
	} else if s, err = o.j.pool.create(); err != nil {
		return fmt.Errorf("first segment: %w", err)
	}
	return o.j.writer.roll(s)
}

// tail is the newest segment as it was found.
type tail struct {
	scan
	segment *segment
	header  header
	data    []byte
	oldest  uint64 // segments before this one were released
}

func (o *opener) readNewest() (t tail, err error) {
	t.segment = o.j.segments[o.j.newest]
	if t.data, err = t.segment.load(nil, t.segment.size); err != nil {
		return t, err
	}
	if t.header, err = t.segment.checkHeader(t.data); err != nil {
		return t, err
	}
	o.j.writer.index.reset()
	t.scan, err = walk(t.data, t.segment.sequence, func(r Record, p Position) error {
		o.longest = max(o.longest, uint32(len(r.Data)))
		o.j.writer.index.add(&r, p.Offset)
		o.j.writer.carried.keep(&r)
		return nil
	})
	if err != nil {
		return t, err
	}
	if errors.Is(t.bad, feature.ErrNewer) { // its checksum is right, so it is no torn commit
		return t, damageAt(t.segment.name, t.end, t.bad)
	}
	if t.sealed {
		return t, &DamageError{File: segmentName(o.j.dir, o.j.newest+1), What: "the file is missing: the segment before it was sealed"}
	}
	o.j.writer.salt = findSalt(o.j.segments, o.j.newest)
	if at, ok := o.j.writer.salt.laterBatch(t.data, t.end, o.j.newest); ok {
		return t, &DamageError{File: t.segment.name, Offset: t.end, What: fmt.Sprintf("%v, and it was durable before the commit at %d", t.bad, at)}
	}
	// A commit is written only if the file has room for it and for the footer.
	if max(t.end, t.commitEnd)+o.j.writer.index.size() > t.segment.size {
		return t, t.segment.shortened()
	}
	t.oldest = max(t.header.oldest, t.released)
	if t.oldest == 0 || t.oldest > o.j.newest {
		return t, &DamageError{File: t.segment.name, What: fmt.Sprintf("it names %d as the oldest segment", t.oldest)}
	}
	return t, nil
}

func (s *segment) shortened() error {
	return &DamageError{File: s.name, Offset: s.size, What: "the file was shortened"}
}

// checkHeader reads the header at the start of data.
func (s *segment) checkHeader(data []byte) (header, error) {
	h, err := decodeHeader(data)
	if err == nil && h.sequence != s.sequence {
		err = fmt.Errorf("the header belongs to segment %d", h.sequence)
	}
	if err != nil {
		return h, damageAt(s.name, 0, err)
	}
	return h, nil
}

// findCarried completes the carried records. A newest segment without a whole commit does not have them, but the one
// before does. Its file still exists, even if a torn commit says that it is released.
func (o *opener) findCarried(t tail) error {
	o.j.writer.carried.due = t.whole == 0
	if s := o.j.segments[o.j.newest-1]; o.j.writer.carried.due && s != nil {
		if s.size < int64(t.header.previousEnd) {
			return s.shortened()
		}
		data, err := s.load(nil, int64(t.header.previousEnd))
		if err != nil {
			return err
		}
		keep := func(r Record, _ Position) error {
			o.j.writer.carried.keep(&r)
			return nil
		}
		if _, err := walk(data, s.sequence, keep); err != nil {
			return err
		}
		if _, err := walk(t.data, t.segment.sequence, keep); err != nil { // records found there are newer
			return err
		}
	}
	free, ok := o.j.State(Free, 0)
	if !ok {
		return nil
	}
	gaps, err := decodeFreed(free.Data)
	if err != nil {
		return &DamageError{File: t.segment.name, What: err.Error()}
	}
	o.j.writer.gaps = gaps
	return nil
}

// splitReleased returns the segments that were released, whose files a crash left.
func (o *opener) splitReleased(oldest uint64) (old []*segment) {
	maps.DeleteFunc(o.j.writer.gaps, func(n uint64, _ bool) bool { return n < oldest })
	for n, s := range o.j.segments {
		if n < oldest || o.j.writer.gaps[n] {
			delete(o.j.segments, n)
			old = append(old, s)
		}
	}
	o.j.oldest, o.j.writer.releasing = oldest, oldest
	return old
}

// checkSealed verifies that every segment before the newest exists, and its footer.
func (o *opener) checkSealed(t tail) error {
	for n := o.j.oldest; n < o.j.newest; n++ {
		s := o.j.segments[n]
		if s == nil && o.j.writer.gaps[n] {
			continue
		}
		if s == nil {
			return &DamageError{File: segmentName(o.j.dir, n), What: "the file is missing"}
		}
		var head [headerSize]byte
		if s.size < headerSize {
			return &DamageError{File: s.name, What: fmt.Sprintf("the file has only %d bytes", s.size)}
		}
		if err := s.readAt(head[:], 0); err != nil {
			return err
		}
		h, err := s.checkHeader(head[:])
		if err == nil {
			err = o.j.segments[n-1].checkEnd(h)
		}
		if err != nil {
			return err
		}
		f, _, err := s.readFooter()
		var damage *DamageError
		if errors.As(err, &damage) && n == o.j.newest-1 && t.end == headerSize {
			err = o.j.writer.insist(func() (err error) {
				f, err = s.sealAgain(t.header.previousEnd, damage)
				return err
			})
		}
		if err != nil {
			return err
		}
		s.end, s.records = int64(f.offset), int(f.records)
		o.longest = max(o.longest, f.longest)
		o.j.recovered.Records += uint64(f.records)
	}
	return o.j.segments[o.j.newest-1].checkEnd(t.header)
}

// checkEnd verifies that a sealed segment, which may be nil, ends where the header of the next one says.
func (s *segment) checkEnd(next header) error {
	if s == nil || s.end == int64(next.previousEnd) {
		return nil
	}
	return &DamageError{File: s.name, Offset: s.end, What: fmt.Sprintf("the next segment continues one that ends at %d: one of the two files belongs to another journal", next.previousEnd)}
}

// sealAgain writes the footer of a segment whose end is known from the header of the next one. Every record before that
// end was durable.
func (s *segment) sealAgain(end uint32, damage *DamageError) (t trailer, err error) {
	data, err := s.load(nil, s.size)
	if err != nil {
		return t, err
	}
	if int64(end) > s.size-trailerSize-recordHeader {
		return t, damage
	}
	var x index
	x.reset()
	longest := 0
	found, err := walk(data[:end], s.sequence, func(r Record, p Position) error {
		longest = max(longest, len(r.Data))
		x.add(&r, p.Offset)
		return nil
	})
	if err != nil {
		return t, err
	}
	if found.end != int64(end) {
		return t, &DamageError{File: s.name, Offset: found.end, What: found.bad.Error()}
	}
	if found.end+x.size() > s.size {
		return t, damage
	}
	return trailer{offset: end, sequence: s.sequence, records: uint32(x.count), longest: uint32(longest)}, s.seal(x, int64(end))
}

// cut ends the newest segment at its last whole record. The bytes after it that could ever be taken for a record of
// this segment are overwritten: a commit that was cut short must not come back behind a later one. The remaining
// records may have been in the memory of the kernel only and are made durable.
func (o *opener) cut(t tail) error {
	whole, any := remains(t.data, t.end, o.j.newest)
	whole = max(whole, min(t.commitEnd, t.segment.size))
	if whole > t.end {
		o.j.recovered.CutFile, o.j.recovered.CutAt, o.j.recovered.CutBytes = t.segment.name, t.end, whole-t.end
		o.j.logger.Warn("the journal ended in an unfinished commit, which was cut off", "file", t.segment.name, "offset", t.end, "bytes", whole-t.end)
	}
	if any = max(any, whole); any > t.end {
		if err := o.j.writer.insist(func() error { return t.segment.writeDurably(make([]byte, any-t.end), t.end) }); err != nil {
			return fmt.Errorf("cut segment %d: %w", o.j.newest, err)
		}
	}
	if err := o.j.writer.insist(func() error { return t.makeDurable(o.j.manual) }); err != nil {
		return fmt.Errorf("sync segment %d: %w", o.j.newest, err)
	}
	o.j.writer.current, o.j.writer.end = t.segment, t.end
	o.j.writer.measure()
	o.j.recovered.Records += uint64(o.j.writer.index.count)
	o.j.foundIn, o.j.found, o.j.foundRecords = o.j.newest, slices.Clone(o.j.writer.index.data), uint32(o.j.writer.index.count)
	return nil
}

// makeDurable writes the last records again, unless the journal was closed cleanly. After a failed fsync has ended the process, the kernel
// may still return data that it will never write.
func (t *tail) makeDurable(manual bool) error {
	if manual || t.durable == 0 || t.end-t.durable <= batchRecord {
		return t.segment.file.Sync()
	}
	return t.segment.writeDurably(t.data[t.durable:t.end], t.durable)
}

// remains finds the rest of a commit that was cut short behind an offset: the end of the last whole record, and the
// last bytes that could be a part of one.
func remains(data []byte, from int64, sequence uint64) (whole, any int64) {
	pattern := binary.LittleEndian.AppendUint64(nil, sequence)
	budget := 4 * len(data) // of bytes to checksum: bodies of an earlier use may look like many long records
	for at := from; ; at++ {
		n := bytes.Index(data[min(at+16, int64(len(data))):], pattern) // the sequence number is at 16
		if n < 0 {
			return whole, any
		}
		at += int64(n)
		any = min(at+recordHeader, int64(len(data)))
		length := int(binary.LittleEndian.Uint32(data[at+4:]))
		if length > budget {
			continue // a possible record is overwritten nevertheless, only not counted
		}
		budget -= min(length, len(data)-int(at))
		if _, size, err := decodeRecord(data[at:], sequence); err == nil {
			whole = max(whole, at+int64(size))
		} else if at == from && (data[at+8] == byte(Batch) || data[at+8] == byte(LooseBatch)) {
			whole = max(whole, at+batchRecord)
		}
	}
}
