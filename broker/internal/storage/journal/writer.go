package journal

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A writer writes commits at the end of the journal, and begins new segments. Only the journal's goroutine uses it.
type writer struct {
	j *Journal

	current   *segment
	end       int64  // where the next record goes
	index     index  // of the current segment
	releasing uint64 // segments before this one are released
	gaps      freed  // later segments that are released too
	carried   carried
	salt      salt
	wanted    bool  // the pool knows that the next segment will be needed soon
	syncs     int64 // commits with an fsync in the current segment
	dirty     bool  // the last commit is not followed by a Batch record that marks it as durable
	unsynced  unsynced
	buf       []byte
	at        []Position
	fatal     error
}

// commit writes the first requests, as many as belong together, makes them durable, and calls their callbacks. It
// returns how many it has handled; none when there is no space.
func (w *writer) commit(requests []request) int {
	if r := &requests[0]; r.image != nil {
		r.done(nil, r.image.fill())
		return 1
	}
	if err := w.admit(&requests[0]); err != nil {
		if errors.Is(err, ErrFull) && !w.j.closing() && requests[0].seal == 0 { // the caller of Seal is the one that frees space
			return 0
		}
		w.j.backlog.Add(-int64(requests[0].bytes))
		requests[0].done(nil, err)
		return 1
	}
	n, bytes := w.fit(requests), 0
	for i := range requests[:n] {
		bytes += requests[i].bytes
	}
	w.encode(requests[:n])
	err := w.flush(need(requests[:n]))
	w.j.backlog.Add(-int64(bytes))
	at := w.at
	for i := range requests[:n] {
		r := &requests[i]
		if err != nil {
			r.done(nil, err)
			continue
		}
		r.done(at[:len(r.records)], nil)
		at = at[len(r.records):]
	}
	return n
}

// admit makes room for a request or returns why there is none.
func (w *writer) admit(r *request) error {
	if w.fatal != nil {
		return w.fatal
	}
	if r.invalid != nil {
		return r.invalid
	}
	bytes, records := r.bytes, len(r.records)
	if r.own {
		bytes, records = w.releaseSize(len(r.release)), 1
	}
	if w.fits(bytes, records, r.own) && r.seal != w.current.sequence {
		return nil
	}
	if maxBytes := w.j.pool.size - headerSize - batchRecord - recordHeader - trailerSize - w.reserve() - w.carried.size() - int64(len(r.records))*maxIndexed; int64(r.bytes) > maxBytes {
		return fmt.Errorf("%d records of %d bytes: %w", len(r.records), r.bytes, ErrTooLarge)
	}
	next, err := w.j.pool.take()
	if err != nil {
		return w.j.full(err)
	}
	if err = w.roll(next); errors.Is(err, ErrFull) {
		w.j.counters.refused.Add(1)
		return err
	}
	syncs.Offer(w.j.rolled, struct{}{})
	return w.fail(err)
}

// fail makes an error of the disk fatal.
func (w *writer) fail(err error) error {
	if err == nil {
		return nil
	}
	w.fatal = fmt.Errorf("journal has stopped: %w", err)
	if w.j.onFatal != nil {
		w.j.onFatal(err)
	}
	return w.fatal
}

// fits reports whether a commit has room in the current segment, with the footer that it makes necessary.
func (w *writer) fits(bytes, records int, own bool) bool {
	need := batchRecord + int64(bytes) + w.index.size() + int64(records)*maxIndexed
	if w.carried.due {
		need += w.carried.size()
	}
	if !own {
		need += w.reserve()
	}
	return w.end+need <= w.current.size
}

// fit returns how many requests go into one commit: at least one, for which admit has made room.
func (w *writer) fit(requests []request) int {
	bytes, records := requests[0].bytes, len(requests[0].records)
	if requests[0].own {
		return 1
	}
	for i := 1; i < len(requests); i++ {
		r := &requests[i]
		bytes += r.bytes
		records += len(r.records)
		if bytes > maxBatch || r.own || r.invalid != nil || !w.fits(bytes, records, false) {
			return i
		}
	}
	return len(requests)
}

// encode fills the write buffer with a Batch record and the requests' records, in a new segment after the carried ones.
func (w *writer) encode(requests []request) {
	bytes := 0
	for i := range requests {
		r := &requests[i]
		if r.own {
			r.records = []Record{w.freeRecord(r.release)}
			r.bytes = recordHeader + len(r.records[0].Data)
		}
		bytes += r.bytes
	}
	var carried []Record
	if w.carried.due {
		carried = w.carried.list()
		bytes += w.carried.bytes
		w.carried.due = false
	}
	w.at, w.dirty = w.at[:0], true
	w.buf = w.emptyBuffer()
	if bytes > maxBatch { // the padding must not need a second copy of a large commit
		collector.MakeRoom(bytes - cap(w.buf))
		w.buf = slices.Grow(w.buf, batchRecord+bytes+recordHeader+vfs.BlockSize)
	}
	w.buf = w.appendBatch(w.buf, bytes)
	for i := range carried {
		w.put(&carried[i])
	}
	for i := range requests {
		for k := range requests[i].records {
			r := &requests[i].records[k]
			w.at = append(w.at, Position{Segment: w.current.sequence, Offset: uint32(w.end) + uint32(len(w.buf))})
			w.carried.keep(r)
			w.put(r)
		}
	}
}

func (w *writer) put(r *Record) {
	w.index.add(r, uint32(w.end)+uint32(len(w.buf)))
	w.buf = r.append(w.buf, w.current.sequence)
}

func (w *writer) appendBatch(dst []byte, bytes int) []byte {
	var data [batchData]byte
	b := batch{durable: uint32(w.end), bytes: uint32(bytes), oldest: w.releasing}
	if w.end == headerSize && w.salt == 0 {
		w.salt = newSalt()
	}
	r := Record{Type: Batch, Term: uint64(w.salt), Data: b.append(data[:0])}
	if w.unsynced.bytes > 0 {
		r.Type = LooseBatch // the data before it were written, and may not be durable
	}
	return r.append(dst, w.current.sequence)
}

// flush writes the buffer as a commit, and counts it.
func (w *writer) flush(d Durability) error {
	start := time.Since(w.j.opened)
	w.j.counters.syncSince.Store(int64(start) + 1)
	defer w.j.counters.syncSince.Store(0)
	if err := w.write(d); err != nil {
		return err
	}
	step := w.current.size / measuresPerSegment
	if w.j.pool.ballast.needed.Load() && w.end/step != (w.end+int64(len(w.buf)))/step {
		w.j.pool.nudge()
	}
	w.end += int64(len(w.buf))
	w.measure()
	if d == Always {
		w.markDurable()
	}
	w.announceRoll(d)
	took := time.Since(w.j.opened) - start
	w.j.counters.synced(took)
	if d == Always {
		w.j.counters.latency.Store(int64(took) / int64(1+len(w.buf)/maxBatch))
	}
	w.j.counters.commits.Add(1)
	w.j.counters.records.Add(uint64(len(w.at)))
	w.j.counters.bytes.Add(uint64(len(w.buf)))
	if cap(w.buf) > 2*maxBatch { // one large append must not hold memory for ever
		w.buf = nil
	}
	return nil
}

// write writes the buffer at the end of the segment, and makes it durable if the durability asks for it.
func (w *writer) write(durability Durability) error {
	d, padded := &w.j.direct, w.padded()
	if durability != Always { // a direct write would wait for the disk
		d.useCache()
	}
	written, err := d.write(padded, len(w.buf), w.end)
	alone := durability == Always && w.unsynced.bytes == 0 // the fsync covers only this write, so both can be repeated
	switch {
	case written:
	case alone:
		err = w.insist(func() error { return w.current.writeDurably(padded, w.end) })
	default:
		err = w.insist(func() error {
			_, err := w.current.file.WriteAt(padded, w.end)
			return err
		})
	}
	switch {
	case err != nil:
		return w.fail(fmt.Errorf("write segment %d: %w", w.current.sequence, err))
	case written: // all commits before it in the segment were direct too
		w.j.counters.direct.Add(1)
		w.current.uncached.mark(w.end, len(w.buf))
	case alone:
	case durability == Always:
		return w.sync()
	default:
		w.later(durability)
	}
	return nil
}

// padded returns the buffer with zeros up to the end of its last block. The kernel would otherwise read that block from the disk first
// if it is not in the cache, as in a file that is reused under a memory limit. The zeros cover at least the header of a next record, which
// a body of the file's earlier use could otherwise imitate.
func (w *writer) padded() []byte {
	length := len(w.buf)
	end := min((w.end+int64(length)+recordHeader+vfs.BlockSize-1)/vfs.BlockSize*vfs.BlockSize, w.current.size)
	padded := append(w.buf, make([]byte, int(end-w.end)-length)...)
	w.buf = padded[:length]
	return padded
}

// smallCommit is the mean size of commits below which a new file is filled with zeros before its use. Larger commits pay less for the
// change of the file's extents than for writing each byte twice.
const smallCommit = 256 << 10

// announceRoll follows a commit. In the middle of a segment it tells the pool that the next one should be prepared, if that pays.
func (w *writer) announceRoll(d Durability) {
	if d == Always {
		w.syncs++
	}
	if !w.wanted && w.end > w.current.size/2 && w.end < w.syncs*smallCommit {
		w.wanted = true
		w.j.pool.want()
	}
}

// measure updates the number of bytes left in the current segment.
func (w *writer) measure() { w.j.left.Store(w.current.size - w.end - w.index.size() - w.reserve()) }

// sync makes all written data durable.
func (w *writer) sync() error {
	if err := w.current.file.Sync(); err != nil {
		return w.fail(fmt.Errorf("sync segment %d: %w", w.current.sequence, err))
	}
	w.unsynced.bytes = 0
	w.j.counters.unsynced.Store(0)
	if w.unsynced.timer != nil {
		w.unsynced.timer.Stop()
		w.unsynced.timer = nil
	}
	return nil
}

// markClean records at the end that the last commit was durable: a bad record afterwards is damage, not a torn write.
func (w *writer) markClean() {
	if err := w.catchUp(); err != nil || !w.dirty || !w.fits(0, 0, true) {
		return
	}
	w.at = w.at[:0]
	w.buf = w.appendBatch(w.emptyBuffer(), 0)
	if err := w.flush(Always); err != nil {
		w.j.logger.Error("cannot close the journal cleanly", "error", err)
	}
}

// markDurable records that all written data are durable.
func (w *writer) markDurable() { w.j.durable.Store(w.current.sequence<<32 | uint64(w.end)) }
