package raftgroup

import "sync"

// A backlog counts the live bytes of all groups in the newest segment that has any. Consumers that keep up get their messages from
// memory, and settle them soon. Bytes that pile up will be read from the journal.
type backlog struct {
	mu      sync.Mutex
	segment uint64
	bytes   int64
}

// backlogShare is the fraction of a segment from which its live bytes are expected to be read.
const backlogShare = 16

// countBacklog follows a change of a segment's live bytes. It has the journal keep a backlog in the page cache.
func (s *Store) countBacklog(segment uint64, bytes int64) {
	if s.backlog.add(segment, bytes) > s.journal.SegmentBytes()/backlogShare && bytes > 0 {
		s.journal.ExpectReads()
	}
}

// add returns the live bytes of the segment after a change; zero for an older segment than the newest.
func (b *backlog) add(segment uint64, bytes int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if segment < b.segment {
		return 0
	}
	if segment > b.segment {
		b.segment, b.bytes = segment, 0
	}
	b.bytes += bytes
	return b.bytes
}
