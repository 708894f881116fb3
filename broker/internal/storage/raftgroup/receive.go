package raftgroup

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A receiver receives and installs a follower's snapshots.
type receiver struct {
	g        *Group
	incoming *incoming // nil unless a snapshot is being received
}

// incoming is a snapshot that a follower receives; see Chunk. It changes nothing before its Checkpoint record is durable.
type incoming struct {
	from       uint64 // the leader
	checkpoint Checkpoint
	cursor     Cursor
	pieces     []receivedPiece
	segments   map[uint64]bool // that they lie in
	file       vfs.File        // nil before its first chunk
	crc        uint32          // of the file so far

	writing    bool            // pieces are on their way to the disk
	silent     int             // ticks since the last chunk
	snap       *raftpb.Message // raft's MsgSnap, until the group has no other work
	installing bool            // raft has accepted it
}

type receivedPiece struct {
	index uint64
	at    place
}

// maxIncomingTicks is how long a follower keeps the part of a snapshot that no leader continues.
const maxIncomingTicks = 600

func (r *receiver) handleChunk(from uint64, c *Chunk) {
	in := r.incoming
	switch {
	case c.Term < r.g.Term() || c.Checkpoint.Size <= 0 || in != nil && (in.writing || in.installing):
		return
	case c.Checkpoint.Index <= r.g.log.applied: // raft answers the MsgSnap with the commit index
		r.g.send(from, Message{Cursor: &Cursor{Index: c.Checkpoint.Index, Entry: c.Checkpoint.Index + 1, Offset: c.Checkpoint.Size}})
		return
	case c.At == (Cursor{}):
		in = r.acceptOffer(c.Checkpoint)
	case in == nil || c.Checkpoint != in.checkpoint || c.At != in.cursor:
		return
	}
	in.from, in.silent = from, 0
	if len(c.Pieces) > 0 {
		r.storePieces(c)
		return
	}
	if err := r.storeFile(c.File); err != nil {
		r.g.store.logger.Warn("cannot store a snapshot", "group", r.g.id, "error", err)
		r.dropFile()
		return
	}
	in.cursor.Entry = max(in.cursor.Entry, c.Next)
	r.sendCursor()
}

func (r *receiver) sendCursor() { r.g.send(r.incoming.from, Message{Cursor: new(r.incoming.cursor)}) }

// acceptOffer prepares for the snapshot of a checkpoint. Pieces that came for an older checkpoint serve for it too.
func (r *receiver) acceptOffer(c Checkpoint) *incoming {
	if r.incoming != nil && r.incoming.checkpoint.Index > c.Index {
		r.abandon()
	}
	if r.incoming == nil {
		r.incoming = &incoming{cursor: Cursor{Entry: r.g.log.applied + 1}, segments: make(map[uint64]bool)}
	}
	in := r.incoming
	if in.checkpoint != c {
		r.dropFile()
		in.checkpoint, in.cursor.Index = c, c.Index
	}
	return in
}

// storePieces writes the pieces of a chunk, and asks for the next one when they are durable.
func (r *receiver) storePieces(c *Chunk) {
	in, j := r.incoming, r.g.store.journal
	records, bytes := make([]journal.Record, len(c.Pieces)), 0
	for i, p := range c.Pieces {
		if p.Index < c.At.Entry || p.Index > c.Checkpoint.Index {
			return
		}
		records[i] = journal.Record{Type: journal.Received, Group: r.g.id, Term: c.Checkpoint.Index, Index: p.Index, Data: p.Data}
		bytes += len(p.Data) + journal.RecordOverhead
	}
	if j.Behind() || j.CheckSpace() != nil && !r.g.store.hasReserve(bytes) {
		return // the leader offers it again
	}
	in.writing = true
	for len(records) > 0 {
		n := r.g.writes.fit(len(records), func(i int) []byte { return records[i].Data })
		part, isLast := records[:n], n == len(records)
		r.g.writes.write(&Write{records: part, onDone: func(at []journal.Position) {
			for i := range part {
				in.pieces = append(in.pieces, receivedPiece{part[i].Index, newPlace(at[i], true)})
				in.segments[at[i].Segment] = true
			}
			if isLast {
				in.writing, in.cursor.Entry = false, c.Next
				r.sendCursor()
			}
		}}, journal.Always)
		records = records[n:]
	}
}

// fileName returns the name of the checkpoint's file while it is received.
func (r *receiver) fileName() string {
	return r.g.store.checkpointName(r.g.id, r.incoming.checkpoint) + ".received" + unfinishedSuffix
}

// storeFile appends to the checkpoint's file, and makes that durable when it is whole.
func (r *receiver) storeFile(data []byte) (err error) {
	in := r.incoming
	if len(data) == 0 {
		return nil
	}
	if in.file == nil {
		if in.file, err = r.g.store.create(r.fileName()); err != nil {
			in.file = nil
			return err
		}
	}
	if _, err := in.file.WriteAt(data, in.cursor.Offset); err != nil {
		return err
	}
	in.cursor.Offset += int64(len(data))
	in.crc = crc32.Update(in.crc, castagnoli, data)
	switch {
	case in.cursor.Offset < in.checkpoint.Size:
		return nil
	case in.cursor.Offset > in.checkpoint.Size || in.crc != in.checkpoint.CRC:
		return errors.New("the checkpoint has changed on its way")
	}
	return in.file.Sync()
}

// dropFile removes the part of the checkpoint's file that has come.
func (r *receiver) dropFile() {
	in := r.incoming
	if in.file != nil {
		in.file.Close() // its content is given up
		r.g.store.removeCheckpoint(r.fileName())
	}
	in.file, in.crc, in.cursor.Offset, in.snap = nil, 0, 0, nil
}

func (r *receiver) abandon() {
	if r.incoming != nil {
		r.dropFile()
		r.incoming = nil
	}
}

func (r *receiver) tick() {
	in := r.incoming
	if in == nil || in.writing || in.installing {
		return
	}
	if in.silent++; in.silent > maxIncomingTicks || in.checkpoint.Index <= r.g.log.applied {
		r.abandon()
	}
}

// handleSnapshot handles raft's MsgSnap. Raft sees it only if it will ignore it, or if its data are here.
func (r *receiver) handleSnapshot(m *raftpb.Message) {
	meta, in := m.GetSnapshot().GetMetadata(), r.incoming
	switch {
	case meta.GetIndex() <= r.g.log.applied:
		r.g.step(m)
	case in != nil && !in.installing && in.checkpoint.Index == meta.GetIndex() && in.cursor.complete(in.checkpoint):
		in.snap = m
	}
}

// resume passes a MsgSnap to raft when nothing of the group is on its way to the disk: the Checkpoint record must
// name the places of all entries that it replaces, and no record of an older checkpoint may follow it.
func (r *receiver) resume() bool {
	in := r.incoming
	if in == nil || in.snap == nil || r.g.Pending() || r.g.Checkpoints.capturing != nil {
		return false
	}
	m := in.snap
	in.snap = nil
	r.g.step(m)
	return true
}

// storeSnapshot makes the checkpoint of a snapshot that raft has accepted the valid one. One record replaces the old state and the old log.
func (r *receiver) storeSnapshot(s *raftpb.Snapshot) error {
	in, l, fs := r.incoming, &r.g.log, r.g.store.fs
	err := in.file.Close()
	in.file, in.installing = nil, true
	if err == nil {
		err = fs.Rename(r.fileName(), r.g.store.checkpointName(r.g.id, in.checkpoint))
	}
	if err == nil {
		err = fs.SyncDir(r.g.store.dir)
	}
	if err != nil {
		return fmt.Errorf("install the snapshot of group %d: %w", r.g.id, err)
	}
	l.truncated = l.truncated.remaining(l.journal)
	saved := savedCheckpoint{in.checkpoint, s.GetMetadata().GetConfState(), slices.Clone(l.truncated)}
	if l.last > l.applied {
		saved.truncated = append(saved.truncated, l.tail(l.applied+1))
	}
	w := &Write{onDone: func([]journal.Position) { r.install(saved) }}
	r.g.writes.addHardState(w, 0)
	w.records = append(w.records, saved.record(r.g.id))
	r.g.writes.write(w, journal.Always)
	return nil
}

// install replaces the log and the machine's state by a snapshot that is durable.
func (r *receiver) install(saved savedCheckpoint) {
	r.g.proposals.dropPending(ErrUnknownOutcome)
	r.g.Checkpoints.drop()
	l := &r.g.log
	l.cut(l.applied + 1)
	l.reset(saved)
	for _, p := range r.incoming.pieces {
		l.locate(p.index, p.at)
	}
	r.incoming = nil
	r.g.writes.committed = max(r.g.writes.committed, saved.Index)
	r.g.members.set(saved.conf, saved.Index)
	r.g.Entries.ResetLive()
	if err := r.g.Checkpoints.restoreMachine(); err != nil {
		r.g.fail(err)
		return
	}
	r.g.store.logger.Info("installed a snapshot", "group", r.g.id, "index", saved.Index)
}
