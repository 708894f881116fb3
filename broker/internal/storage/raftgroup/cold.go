package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// Entries that the journal wrote directly are cold: reading them waits for the disk. A peer that joins or returns may need a hundred
// megabytes of them, while the leader must go on sending heartbeats. So the leader spreads these reads over its ticks. It also
// reads no more while much that it has read still waits in the connections.

// maxColdReads is how many windows of the journal a group reads from the disk for its peers in a tick.
const maxColdReads = 32

// prefetch prepares the read of an entry that later entries will follow.
func (l *log) prefetch(index uint64) {
	if p := l.places.get(index); p != gone && l.journal.Prefetch(p.position()) {
		l.coldReads++
	}
}

// isThrottled reports whether reads for peers must wait.
func (l *log) isThrottled() bool { return l.coldReads >= maxColdReads || !l.memory.read.HasRoom() }

// fetch is entry for raft. It returns nil for an applied entry that is not in memory, while reads for peers must wait.
func (l *log) fetch(index uint64) (*raftpb.Entry, error) {
	if index > l.applied || l.isRecent(index) {
		return l.entry(index)
	}
	if l.isThrottled() {
		return nil, nil
	}
	l.prefetch(index) // other groups do not wait for this read of the disk
	l.memory.reading.Lock()
	defer l.memory.reading.Unlock()
	if !l.memory.read.HasRoom() {
		return nil, nil
	}
	e, err := l.entry(index)
	if err == nil {
		l.countRead(memoryOf(e))
	}
	return e, err
}

// countRead counts data that was read for a peer, until the end of the next Advance.
func (l *log) countRead(bytes int) {
	l.readBytes += int64(bytes)
	l.memory.read.Add(int64(bytes))
}

// hasRead reports whether the data of a message was read from the journal for a peer.
func (l *log) hasRead(m *Message) bool {
	if l.readBytes == 0 {
		return false
	}
	entries := m.Raft.GetEntries()
	return m.Chunk != nil || len(entries) > 0 && !l.isRecent(entries[0].GetIndex())
}
