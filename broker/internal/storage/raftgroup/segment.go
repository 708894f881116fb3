package raftgroup

// SegmentUse is a group's use of a segment.
type SegmentUse struct {
	Pinned bool  // it has entries that recovery or peers need whole, or pieces of a snapshot that is being received
	Live   int64 // bytes that the machine needs
	// Overhead is what moving the live bytes would write beside them. It is known only for entries that were moved before.
	Overhead int64
}

// Segment returns the group's use of a segment. It includes the writes that were passed to HandleWritten: ask about
// segments that were sealed before the newest of those.
func (es *Entries) Segment(n uint64) SegmentUse {
	use := SegmentUse{Pinned: es.g.receiver.incoming != nil && es.g.receiver.incoming.segments[n]}
	if x := es.g.log.shares[n]; x != nil {
		use.Pinned, use.Live, use.Overhead = use.Pinned || x.newest >= es.g.log.first, x.live, x.overhead()
	}
	return use
}

// Oldest returns the oldest segment that recovery of the group needs, beside live entries in others; zero when it needs none.
func (es *Entries) Oldest() uint64 {
	if es.g.log.applied == es.g.log.checkpoint.Index {
		return 0
	}
	return es.g.log.places.get(es.g.log.checkpoint.Index + 1).segment()
}

// LiveBytes returns how many bytes the machine needs in all segments.
func (es *Entries) LiveBytes() (n int64) {
	for _, x := range es.g.log.shares {
		n += x.live
	}
	return n
}

// ReleaseSegment prepares the group for the release of a segment that it does not need. It returns false if the group needs
// it again: a snapshot or a rebuilt state has come since Segment was asked.
func (es *Entries) ReleaseSegment(n uint64) bool {
	if es.Segment(n) != (SegmentUse{}) {
		return false
	}
	x := es.g.log.shares[n]
	if x == nil {
		return true
	}
	for i := x.first; i <= x.last; i++ {
		if es.g.log.places.get(i).segment() == n {
			es.g.log.places.set(i, gone)
		}
	}
	delete(es.g.log.shares, n)
	return true
}
