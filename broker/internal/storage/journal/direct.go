package journal

import (
	"errors"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// direct writes commits past the page cache while nobody needs them there. That saves a copy and the kernel's work on each page.
//
// A backlog needs the cache, because its messages are read back. So commits are direct only while consumers keep up: a segment was
// released while this one or the one before was written, and hardly any record was read. At most two segments of a new backlog miss the cache.
type direct struct {
	reads atomic.Int64 // of records, since the last release; all other fields belong to the journal's goroutine

	until  uint64         // the last segment that may be written directly
	file   vfs.DirectFile // of the current segment; nil before its first direct commit
	failed bool           // the current segment cannot be written directly
	told   bool           // such a failure was logged
}

// maxDirectReads is how many reads between two releases do not mean a backlog. Compaction reads the last live entries of a segment.
const maxDirectReads = 32

// released notes a release during a segment.
func (d *direct) released(current uint64) {
	if d.until = 0; d.reads.Swap(0) <= maxDirectReads {
		d.until = current + 1
	}
}

// writeDirect makes a commit durable by a direct write. It returns false if the commit must go through the page cache instead.
func (w *writer) writeDirect(padded []byte) (done bool, err error) {
	d := &w.j.direct
	if d.failed || w.current.sequence > d.until || d.reads.Load() > maxDirectReads || w.unsynced.bytes > 0 || len(padded)%vfs.BlockSize != 0 {
		return false, nil
	}
	if d.file == nil {
		if d.file, err = vfs.OpenDirect(w.j.fs, w.current.name); err != nil {
			w.giveUpDirect(err)
			return false, nil
		}
	}
	if _, err = d.file.WriteAt(padded, w.blocks.offset); errors.Is(err, errors.ErrUnsupported) {
		w.giveUpDirect(err)
		return false, nil
	}
	return true, err
}

func (w *writer) giveUpDirect(reason error) {
	d := &w.j.direct
	if !d.told {
		w.j.logger.Debug("the journal writes through the page cache, because direct writes are not possible", "dir", w.j.dir, "reason", reason)
	}
	d.failed, d.told = true, true
}

// endSegment closes the direct file of the current segment.
func (d *direct) endSegment() error {
	file := d.file
	if d.file, d.failed = nil, false; file == nil {
		return nil
	}
	return file.Close()
}
