package raftgroup

// Entries that the journal wrote directly are cold: reading them waits for the disk. A peer that joins or returns may need a hundred
// megabytes of them, while the leader must go on sending heartbeats. So the leader spreads these reads over its ticks.

// maxColdReads is how many windows of the journal a group reads from the disk for its peers in a tick.
const maxColdReads = 32

// prefetch prepares the read of an entry that later entries will follow.
func (l *log) prefetch(index uint64) {
	if p := l.places.get(index); p != gone && l.journal.Prefetch(p.position()) {
		l.coldReads++
	}
}

// isThrottled reports whether reads for peers must wait for the next tick.
func (l *log) isThrottled() bool { return l.coldReads >= maxColdReads }
