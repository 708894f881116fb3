package journal

import "sync/atomic"

// Prefetch brings the surroundings of a position into the page cache, if direct writes have left them out. It is for a caller that
// reads many records in their order, but with gaps, which the kernel would not read ahead: each record would wait for the disk.
//
// It reads each window of a segment at most once, for all callers together, and reports whether it has read one. It returns no error,
// because damage beside a record must not keep that record from being read. It is safe for concurrent use.
func (j *Journal) Prefetch(p Position) bool {
	s, err := j.hold(p.Segment)
	if err != nil {
		return false
	}
	defer j.letGo(s)
	if !s.uncached.take(int64(p.Offset)) {
		return false
	}
	window := windows.Get().(*[]byte)
	defer windows.Put(window)
	from := int64(p.Offset) / windowBytes * windowBytes
	_ = s.readAt((*window)[:min(windowBytes, s.size-from)], from) // the caller's read reports what concerns its record
	return true
}

// uncached has a flag for each window of a segment. It is set while the window has direct writes that Prefetch has not read.
type uncached []atomic.Bool

func newUncached(size int64) uncached { return make(uncached, (size+windowBytes-1)/windowBytes) }

// mark sets the flags for the bytes of a write.
func (u uncached) mark(at int64, length int) {
	for i := at / windowBytes; i*windowBytes < at+int64(length); i++ {
		u[i].Store(true)
	}
}

// take clears the flag for an offset, and reports whether it was set.
func (u uncached) take(at int64) bool {
	return at/windowBytes < int64(len(u)) && u[at/windowBytes].Swap(false)
}
