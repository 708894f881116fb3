package raftgroup

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

// sideloads keep the data of a group's proposals beside raft while the group has no peers. Raft copies each proposal into new memory,
// which would be the largest part of a busy node's garbage. It gets a short placeholder instead, and the data wait in pooled memory.
//
// A placeholder never leaves raft's unstable log. The journal gets the entry with its data, and with asynchronous storage writes raft
// applies only entries that it has read back from the log. A peer is added by an entry that is applied after all placeholders have
// become stable, and from its proposal on the group has peers and sideloads nothing.
type sideloads struct {
	list    []sideload // oldest first
	written int        // how many of them were handed to the journal
	serial  uint64     // of the newest
}

type sideload struct {
	serial uint64
	index  uint64 // of its entry, once that was handed to the journal
	data   *[]byte
}

// minSideload is the size in bytes from which a placeholder costs less than raft's copy.
const minSideload = 512

// placeholderMark begins each placeholder. It is random, so that no other entry begins with it.
var placeholderMark = []byte(rand.Text())

// propose passes a placeholder to raft through a function, and keeps a copy of the data if that succeeds.
func (s *sideloads) propose(data []byte, toRaft func([]byte) error) error {
	s.serial++
	if err := toRaft(binary.BigEndian.AppendUint64(slices.Clip(placeholderMark), s.serial)); err != nil {
		return err
	}
	kept := pool.GetBytes(len(data))
	*kept = append(*kept, data...)
	s.list = append(s.list, sideload{serial: s.serial, data: kept})
	return nil
}

// resolve returns raft's entries with the data in place of the placeholders.
func (s *sideloads) resolve(entries []*raftpb.Entry) []*raftpb.Entry {
	if s.written == len(s.list) {
		return entries
	}
	entries = slices.Clone(entries)
	for i, e := range entries {
		serial, ok := bytes.CutPrefix(e.Data, placeholderMark)
		if !ok {
			continue
		}
		for s.list[s.written].serial != binary.BigEndian.Uint64(serial) { // raft has overwritten that entry
			s.written++
		}
		l := &s.list[s.written]
		l.index, entries[i] = e.GetIndex(), &raftpb.Entry{Term: e.Term, Index: e.Index, Data: *l.data}
		s.written++
	}
	return entries
}

// release frees the data of the entries that are applied. A peer that joins later reads them from the journal.
func (s *sideloads) release(l *log) {
	for s.written > 0 && s.list[0].index <= l.applied {
		l.trimRecent(false)
		pool.PutBytes(s.list[0].data)
		s.list[0] = sideload{}
		s.list, s.written = s.list[1:], s.written-1
	}
}
