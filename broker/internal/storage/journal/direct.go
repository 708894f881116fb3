package journal

import (
	"errors"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// direct writes commits past the kernel's page cache. While consumers keep up, nothing reads the journal, and the cache only costs a
// copy and the work of its writeback. Once something is read, or is likely to be, the cache saves far more than that.
//
// A segment therefore begins with direct writes if nothing needed the cache in the second half of the segment before it. From the first
// need on, the rest of the segment goes through the cache. So the two kinds of access never meet in a file: a reader of the newest segment
// ends its direct writes, and waits for the one that is under way.
type direct struct {
	needsCache atomic.Bool // reset only while the file is nil
	writing    sync.Mutex  // held during a direct write

	// Owned by the journal's goroutine.
	file vfs.DirectFile // of the current segment; nil if that is written through the cache
	kept int            // bytes of the segment's unfinished block, which lie at the start of the file's buffer
}

// ExpectReads tells the journal that the records that it writes now will probably be read, so that it should leave them in the cache.
func (j *Journal) ExpectReads() { j.direct.useCache() }

func (d *direct) useCache() {
	if !d.needsCache.Load() { // a load costs far less than a store
		d.needsCache.Store(true)
	}
}

// awaitWrite returns when the direct write that is under way has ended. After useCache, it is the segment's last one.
func (d *direct) awaitWrite() { d.between(func() {}) }

// between calls a function while no direct write is under way.
func (d *direct) between(fn func()) {
	d.writing.Lock()
	defer d.writing.Unlock()
	fn()
}

// chooseWrites decides how a segment is written that has only its header yet, and no readers.
func (w *writer) chooseWrites(next *segment, h header) {
	w.endDirect()
	d := &w.j.direct
	if d.needsCache.Swap(false) || w.current == nil || next.size%vfs.BlockSize != 0 {
		return
	}
	file, err := vfs.OpenDirect(w.j.fs, next.name)
	if err != nil {
		w.j.logger.Debug("the segment is written through the page cache", "file", next.name, "reason", err)
		return
	}
	d.file, d.kept = file, len(h.append(file.Buffer()[:0]))
	next.uncached = newUncached(next.size)
}

// endDirect has the rest of the current segment written through the cache.
func (w *writer) endDirect() {
	if d := &w.j.direct; d.file != nil {
		if err := d.file.Close(); err != nil { // its writes are durable
			w.j.logger.Warn("cannot close a segment after direct writes", "error", err)
		}
		d.file, w.buf = nil, nil
	}
}

// emptyBuffer returns the memory for the records of the next commit.
func (w *writer) emptyBuffer() []byte {
	d := &w.j.direct
	if d.needsCache.Load() {
		if w.endDirect(); w.end < w.current.size/2 { // too early to say anything about the next segment
			d.needsCache.Store(false)
		}
	}
	if d.file == nil {
		return w.buf[:0]
	}
	return d.file.Buffer()[d.kept:d.kept]
}

// write makes a padded commit of some length durable, which began in emptyBuffer. It returns false if the commit must go through the cache.
func (d *direct) write(padded []byte, length int, at int64) (written bool, err error) {
	if d.file == nil {
		return false, nil
	}
	buffer := d.file.Buffer()
	if d.kept+len(padded) > len(buffer) { // it has moved to other memory
		d.useCache()
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.needsCache.Load() {
		return false, nil
	}
	if _, err = d.file.WriteAt(buffer[:d.kept+len(padded)], at-int64(d.kept)); errors.Is(err, syscall.EINVAL) || vfs.IsFull(err) { // the disk has larger blocks, or the write must be repeated
		d.useCache()
		return false, nil
	}
	end := d.kept + length
	d.kept = copy(buffer, buffer[end-end%vfs.BlockSize:end])
	return true, err
}
