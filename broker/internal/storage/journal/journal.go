// Package journal is the segmented write-ahead log of one node. It serves every group (the metadata and the shards), and
// is both their log and the store of their messages: data are written once and read back by their position.
//
// It knows bytes and positions. The meaning of entries, and the choice of segments to release, belong to the caller.
// The format is described in docs/development/formats/journal.md.
//
// # Group commit
//
// Append hands records to one goroutine and returns. The goroutine takes all waiting records (at most 4 MiB), writes them
// with one write, makes them durable with one fdatasync and then calls the callbacks in the order of their appends. While it
// does, the next batch gathers: there is no timer. (*writer).commit has the whole order: write, sync, call back.
// While nothing reads the journal, one durable write past the page cache replaces both calls; see direct.go.
//
// # Failure
//
// A write or an fsync that fails is fatal: the content of the disk is then unknown, so nothing is retried, every
// append fails, and the process has to end. A disk without space is not fatal: segments are made ahead of need, and
// CheckSpace returns ErrFull from when the next one cannot be made until it can. Further appends use the reserve,
// and then wait for space; releases overtake them. A write that finds no space is repeated; see space.go.
// Damage is never repaired by deleting; see Open.
package journal

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Options of Open. FS, SegmentBytes, Spares and Logger have defaults.
type Options struct {
	FS           vfs.FS // vfs.OS
	Dir          string
	SegmentBytes int64 // of a new segment file; 64 MiB
	Spares       int   // segment files in reserve for appends after CheckSpace has returned an error; 2
	// SyncEvery is how long an append with durability Interval may wait for its fsync; 100 ms.
	SyncEvery time.Duration
	Logger    *slog.Logger
	// Manual journals have no goroutine: only CommitOnce commits. For simulations under one seed.
	Manual bool
	// OnFatal is called once, by the journal's goroutine, when a write or an fsync failed: the process must end.
	OnFatal func(error)
}

// Position is the start of a record: the sequence number of its segment and the offset in it. The zero Position is
// before every record.
type Position struct {
	Segment uint64
	Offset  uint32
}

// Compare is negative when p is before q, positive when it is after it, and zero when they are equal.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Segment, q.Segment), cmp.Compare(p.Offset, q.Offset))
}

// ErrFull is the error of a journal without room. It comes with the directory and the reason.
var ErrFull = errors.New("journal is full")

// ErrClosed is the error of appends to a closed journal.
var ErrClosed = errors.New("journal is closed")

// ErrTooLarge is the error of appends that do not fit into a segment.
var ErrTooLarge = errors.New("records do not fit into a segment")

// Journal is an open journal. Its methods are safe for concurrent use.
type Journal struct {
	// Set by Open and constant afterwards.

	fs           vfs.FS
	dir          string
	logger       *slog.Logger
	onFatal      func(error)
	manual       bool
	syncEvery    time.Duration
	opened       time.Time
	recovered    Recovery
	foundIn      uint64 // the newest segment when Open found it
	found        []byte // and its index
	foundRecords uint32

	// Shared between goroutines; each synchronizes itself.

	counters counters
	pool     pool
	direct   direct
	done     chan struct{} // closed when the goroutine has ended
	rolled   chan struct{} // see Rolled
	left     atomic.Int64  // bytes left in the current segment
	backlog  atomic.Int64  // bytes of appends that are not done
	durable  atomic.Uint64 // see End: segment << 32 | offset
	suspects sync.Map      // has the segments of TakeSuspects as its keys

	witnessing sync.Mutex // held by RecordEnd
	witnessed  Position   // guarded by witnessing

	// The request queue and the segments, shared by callers and the journal's goroutine.

	mu       sync.Mutex
	filled   sync.Cond // something was appended, or the journal was closed
	idle     sync.Cond // a segment has no more readers
	waiting  []request // guarded by mu, as all below
	pairing  pairing   // guarded by mu
	closed   bool
	syncDue  bool          // an Interval is over
	probe    chan struct{} // of Probe; nil when none waits
	ended    bool          // the files are closed
	segments map[uint64]*segment
	oldest   uint64
	newest   uint64

	writer writer // owned by the journal's goroutine
}

// request is one call of Append, or one of the journal's own.
type request struct {
	records []Record
	bytes   int      // of the records as they are stored
	own     bool     // one record of the journal itself, which may use the last bytes of a segment
	release []uint64 // if own: the segments to release
	seal    uint64   // if own: the segment that must not be the newest afterwards
	invalid error
	// image, if set, is filled in and nothing is written. Only own requests have one.
	image *Image
	done  func([]Position, error)

	durability Durability
}

const (
	defaultSegment = 64 << 20
	defaultSpares  = 2
	minSegment     = 4 << 10
	maxSegment     = 1<<32 - 1 // offsets have 32 bits
	maxBatch       = 4 << 20   // bytes of one write, unless one append is larger
	maxBacklog     = 64 << 20  // bytes from which the journal is Behind
	// ownCommits is the number of releases for which each segment has a reserve: Release must be possible when the disk is full.
	ownCommits = 4
)

// Append queues records for writing. It never waits for the disk: callers hold back while the journal is Behind. The
// records and their data belong to the journal until done was called: by the journal's goroutine, in the order of appends, with the position of each
// record (valid during the call) when all of them are durable, or with the reason why they never will be. Done must
// not call Append, Release or Close: it would wait for itself.
func (j *Journal) Append(records []Record, done func(at []Position, err error)) {
	j.AppendAs(Always, records, done)
}

// AppendAs is Append, but calls done at the moment that the Durability d defines.
func (j *Journal) AppendAs(d Durability, records []Record, done func(at []Position, err error)) {
	r := newAppend(d, records)
	r.done = done
	j.enqueue(r)
}

func newAppend(d Durability, records []Record) request {
	r := request{records: records, durability: d}
	for i := range records {
		r.bytes += recordHeader + len(records[i].Data)
		if !records[i].Type.callers() {
			r.invalid = fmt.Errorf("records of type %d cannot be appended", records[i].Type)
		}
	}
	return r
}

// AppendNow appends a record and waits until it is durable.
func (j *Journal) AppendNow(r Record) error { return j.await(newAppend(Always, []Record{r})) }

// await queues a request and waits for its result. A request for which a Manual journal has no space stays queued.
func (j *Journal) await(r request) error {
	answer := make(chan error, 1)
	r.done = func(_ []Position, err error) { answer <- err }
	j.enqueue(r)
	if j.CommitOnce(); j.manual && len(answer) == 0 {
		return ErrFull
	}
	return <-answer
}

// SegmentBytes returns the size of new segments.
func (j *Journal) SegmentBytes() int64 { return j.pool.size }

// Rolled returns a channel that gets a value when a segment has been sealed. If the caller releases it within half a segment, its file
// is the next one, and no new file has to be filled with zeros.
func (j *Journal) Rolled() <-chan struct{} { return j.rolled }

// MaxAppend is about how many bytes of records, RecordOverhead included, one Append should have if the records can be split.
func (j *Journal) MaxAppend() int { return int(j.pool.size / 4) }

// MaxRecord returns how many bytes of data a record may have. Append fails with ErrTooLarge for some that are larger.
func (j *Journal) MaxRecord() int { return int(maxRecord(j.pool.size)) }

// maxRecord returns how many bytes of data fit into a segment. An eighth is for footer, reserve and carried records.
func maxRecord(segment int64) int64 { return segment - segment/8 }

// segmentFor returns the size of a segment that takes a record of the given length of data.
func segmentFor(record int64) int64 { return record + record/7 + 1 }

// CheckSpace returns why only appends that free space, or that are small and necessary, should be made now; nil allows all.
func (j *Journal) CheckSpace() error {
	if err := j.pool.lean(); err != nil {
		return j.full(err)
	}
	return nil
}

// Behind reports whether so many bytes wait for the disk that callers should append only what they must.
func (j *Journal) Behind() bool { return j.backlog.Load() > maxBacklog }

// End returns the position up to which the journal is durable. It never decreases, not by a crash either: a journal that
// opens with a lower end than it once reported has lost data.
func (j *Journal) End() Position {
	end := j.durable.Load()
	return Position{Segment: end >> 32, Offset: uint32(end)}
}

func (j *Journal) enqueue(r request) {
	j.mu.Lock()
	if j.closed {
		j.mu.Unlock()
		<-j.done // after the earlier appends
		r.done(nil, ErrClosed)
		return
	}
	j.waiting = append(j.waiting, r)
	j.backlog.Add(int64(r.bytes))
	j.mu.Unlock()
	j.filled.Signal()
}

// run is the journal's goroutine; it ends when the journal is closed and nothing waits.
func (j *Journal) run() {
	defer close(j.done)
	var spare []request
	for {
		taken, due, ok := j.take(spare)
		if !ok {
			j.writer.markClean()
			return
		}
		for rest := taken; len(rest) > 0; {
			n := j.writer.commit(rest)
			if rest = rest[n:]; n == 0 {
				rest = j.stall(rest)
			}
		}
		clear(taken)
		spare = taken[:0]
		if due {
			j.writer.catchUp() //nolint:errcheck // OnFatal got the error, and so does every later append
		}
	}
}

// CommitOnce runs one commit of a Manual journal. It returns false if no request waits or there is no space.
func (j *Journal) CommitOnce() bool {
	if !j.manual {
		return false
	}
	j.mu.Lock()
	taken := j.waiting
	j.waiting = nil
	j.mu.Unlock()
	if len(taken) == 0 {
		return false
	}
	taken = slices.Concat(splitOwn(taken))
	n := j.writer.commit(taken)
	j.mu.Lock()
	j.waiting = append(taken[n:], j.waiting...)
	j.mu.Unlock()
	return n > 0
}

// take waits for requests, or for the end of an interval, after which written data must become durable. It returns
// false when the journal is closed.
func (j *Journal) take(spare []request) (taken []request, due, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.pairing.endCommit(j.waiting)
	for j.answerProbeLocked(); !j.syncDue && (len(j.waiting) == 0 || j.awaitsPairLocked()); j.answerProbeLocked() {
		if j.closed {
			return nil, false, false
		}
		j.filled.Wait()
	}
	due, j.syncDue = j.syncDue, false
	taken = j.waiting
	j.waiting = spare
	j.pairing.beginCommit(taken)
	return taken, due, true
}

// stall waits until there may be space for the waiting requests, and returns them again, with the releases that came first.
func (j *Journal) stall(rest []request) []request {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.awaitRetryLocked(func() bool { return slices.ContainsFunc(j.waiting, func(r request) bool { return r.own }) })
	own, rest := splitOwn(rest)
	later, others := splitOwn(j.waiting)
	j.waiting = others
	return slices.Concat(own, later, rest)
}

// splitOwn takes the journal's own requests out of a list: they go first, because releases make space for the others.
func splitOwn(all []request) (own, others []request) {
	others = slices.DeleteFunc(all, func(r request) bool {
		if r.own {
			own = append(own, r)
		}
		return r.own
	})
	return own, others
}

func (j *Journal) closing() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.closed
}

func (j *Journal) full(reason error) error {
	j.counters.refused.Add(1)
	return fmt.Errorf("%w: %s: %w", ErrFull, j.dir, reason)
}

// Close writes the waiting records and ends the journal; it waits for reads that are under way. It is idempotent.
func (j *Journal) Close() error {
	j.mu.Lock()
	first := !j.closed
	j.closed = true
	j.mu.Unlock()
	j.filled.Broadcast()
	if first && j.manual {
		j.endManual()
	}
	<-j.done
	if !first {
		return nil
	}
	return errors.Join(j.closeFiles(), j.pool.close())
}

func (j *Journal) endManual() {
	for j.CommitOnce() {
		continue
	}
	for _, r := range j.waiting {
		r.done(nil, ErrClosed)
	}
	j.writer.markClean()
	close(j.done)
}

func (j *Journal) closeFiles() error {
	j.writer.endDirect()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ended = true
	var errs []error
	for _, s := range j.segments {
		for s.readers > 0 {
			j.idle.Wait()
		}
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}
