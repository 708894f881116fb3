package raftgroup

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// SetShortage sets whether too few nodes have room for a majority. Leaders then accept only essential proposals, and followers
// with a full disk store them in their reserve, so that consumers can make room. Any goroutine may call it.
func (s *Store) SetShortage(short bool) {
	if s.shortage.Swap(short) != short {
		s.admitted.Store(0)
	}
}

// Shortage reports what SetShortage has set.
func (s *Store) Shortage() bool { return s.shortage.Load() }

var errShortage = fmt.Errorf("%w: too few nodes of the cluster have room", journal.ErrFull)

// CheckSpace returns why only essential entries may be proposed; nil allows all.
func (s *Store) CheckSpace() error {
	if s.shortage.Load() {
		return errShortage
	}
	return s.journal.CheckSpace()
}

// hasRoom reports whether a follower may append entries. The last spare segment stays for votes and checkpoints: an append that
// waits for space would hold up those of all groups.
func (s *Store) hasRoom(bytes int) bool {
	j := s.journal
	if j.Behind() {
		return false
	}
	return j.CheckSpace() == nil || s.shortage.Load() && s.hasReserve(bytes)
}

// hasReserve reports whether a full disk can take some bytes without its last spare segment.
func (s *Store) hasReserve(bytes int) bool {
	j := s.journal
	return j.SpaceWhenFull() >= int64(j.Stats().Waiting+bytes)+j.SegmentBytes()
}

// admittedShare is the fraction of a segment that the leaders of a node may fill with admitted entries in one shortage. Followers need
// the rest of their reserves for settlements.
const admittedShare = 4

// takesAdmitted reports whether a log without room takes an entry whose messages were admitted before.
func (s *Store) takesAdmitted(bytes int, hasPeers bool) bool {
	if !s.hasReserve(bytes) {
		return false
	}
	return !hasPeers || s.Shortage() && s.admitted.Add(int64(bytes)) <= s.journal.SegmentBytes()/admittedShare
}

// A follower with a full disk drops entries, and with them the settlements that would make room. So its leader sends it a snapshot
// when few of the messages that it lacks are still alive: the snapshot fits into the follower's reserve, and frees its old segments.

// SetFull sets the members whose disks are full. Any goroutine may call it.
func (s *Store) SetFull(members []uint64) { s.full.Store(&members) }

func (s *Store) isFull(member uint64) bool {
	full := s.full.Load()
	return full != nil && slices.Contains(*full, member)
}

const (
	reliefTicks = 300 // between two snapshots for a full follower
	reliefShare = 16  // such a snapshot has at most this fraction of a segment
)

// tickRelief chooses the full followers that get a snapshot, and asks for its checkpoint.
func (r *retention) tickRelief() {
	if r.ticks++; r.ticks%reliefTicks != 0 {
		return
	}
	if r.relieved = nil; !r.g.election.leading {
		return
	}
	r.g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != r.g.options.Replica && r.g.store.isFull(id) && p.Match < r.g.log.applied && r.fitsReserve(p.Match+1) {
			r.relieved = append(r.relieved, id)
		}
	})
	if len(r.relieved) > 0 && !r.g.store.Shortage() {
		r.g.log.wanted = max(r.g.log.wanted, r.g.log.applied)
	}
}

// relieves reports whether a full follower gets a snapshot in place of the entries that it lacks. In a shortage it takes entries.
func (r *retention) relieves(member uint64) bool {
	return slices.Contains(r.relieved, member) && r.g.store.isFull(member) && !r.g.store.Shortage()
}

// fitsReserve reports whether the live pieces of the entries from an index on are few enough for a full follower.
func (r *retention) fitsReserve(first uint64) bool {
	limit, least, live := r.g.store.journal.SegmentBytes()/reliefShare, int64(0), int64(0)
	for _, x := range r.g.log.shares {
		if x.first >= first {
			least += x.live
		}
	}
	if least > limit { // without a visit to every message of a large backlog
		return false
	}
	r.g.Entries.eachBody(first, r.g.log.applied, func(_ uint64, _ uint32, bytes int64) { live += bytes })
	return live <= limit
}
