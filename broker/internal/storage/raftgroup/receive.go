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

func (g *Group) handleChunk(from uint64, c *Chunk) {
	in := g.incoming
	switch {
	case c.Term < g.Term() || c.Checkpoint.Size <= 0 || in != nil && (in.writing || in.installing):
		return
	case c.Checkpoint.Index <= g.log.applied: // raft answers the MsgSnap with the commit index
		g.send(from, Message{Cursor: &Cursor{Index: c.Checkpoint.Index, Entry: c.Checkpoint.Index + 1, Offset: c.Checkpoint.Size}})
		return
	case c.At == (Cursor{}):
		in = g.acceptOffer(c.Checkpoint)
	case in == nil || c.Checkpoint != in.checkpoint || c.At != in.cursor:
		return
	}
	in.from, in.silent = from, 0
	if len(c.Pieces) > 0 {
		g.storePieces(c)
		return
	}
	if err := g.storeFile(c.File); err != nil {
		g.store.logger.Warn("cannot store a snapshot", "group", g.id, "error", err)
		g.dropFile()
		return
	}
	in.cursor.Entry = max(in.cursor.Entry, c.Next)
	g.sendCursor()
}

func (g *Group) sendCursor() { g.send(g.incoming.from, Message{Cursor: new(g.incoming.cursor)}) }

// acceptOffer prepares for the snapshot of a checkpoint. Pieces that came for an older checkpoint serve for it too.
func (g *Group) acceptOffer(c Checkpoint) *incoming {
	if g.incoming != nil && g.incoming.checkpoint.Index > c.Index {
		g.abandonIncoming()
	}
	if g.incoming == nil {
		g.incoming = &incoming{cursor: Cursor{Entry: g.log.applied + 1}, segments: make(map[uint64]bool)}
	}
	in := g.incoming
	if in.checkpoint != c {
		g.dropFile()
		in.checkpoint, in.cursor.Index = c, c.Index
	}
	return in
}

// storePieces writes the pieces of a chunk, and asks for the next one when they are durable.
func (g *Group) storePieces(c *Chunk) {
	in, j := g.incoming, g.store.journal
	records, bytes := make([]journal.Record, len(c.Pieces)), 0
	for i, p := range c.Pieces {
		if p.Index < c.At.Entry || p.Index > c.Checkpoint.Index {
			return
		}
		records[i] = journal.Record{Type: journal.Received, Group: g.id, Term: c.Checkpoint.Index, Index: p.Index, Data: p.Data}
		bytes += len(p.Data) + journal.RecordOverhead
	}
	if j.Behind() || j.CheckSpace() != nil && !g.store.hasReserve(bytes) {
		return // the leader offers it again
	}
	in.writing = true
	for len(records) > 0 {
		n := g.fit(len(records), func(i int) []byte { return records[i].Data })
		part, isLast := records[:n], n == len(records)
		g.write(&Write{records: part, onDone: func(at []journal.Position) {
			for i := range part {
				in.pieces = append(in.pieces, receivedPiece{part[i].Index, newPlace(at[i], true)})
				in.segments[at[i].Segment] = true
			}
			if isLast {
				in.writing, in.cursor.Entry = false, c.Next
				g.sendCursor()
			}
		}}, journal.Always)
		records = records[n:]
	}
}

// incomingName returns the name of the checkpoint's file while it is received.
func (g *Group) incomingName() string {
	return g.store.checkpointName(g.id, g.incoming.checkpoint) + ".received" + unfinishedSuffix
}

// storeFile appends to the checkpoint's file, and makes that durable when it is whole.
func (g *Group) storeFile(data []byte) (err error) {
	in := g.incoming
	if len(data) == 0 {
		return nil
	}
	if in.file == nil {
		if in.file, err = g.store.create(g.incomingName()); err != nil {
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
func (g *Group) dropFile() {
	in := g.incoming
	if in.file != nil {
		in.file.Close() // its content is given up
		g.store.removeCheckpoint(g.incomingName())
	}
	in.file, in.crc, in.cursor.Offset, in.snap = nil, 0, 0, nil
}

func (g *Group) abandonIncoming() {
	if g.incoming != nil {
		g.dropFile()
		g.incoming = nil
	}
}

func (g *Group) tickIncoming() {
	in := g.incoming
	if in == nil || in.writing || in.installing {
		return
	}
	if in.silent++; in.silent > maxIncomingTicks || in.checkpoint.Index <= g.log.applied {
		g.abandonIncoming()
	}
}

// handleSnapshot handles raft's MsgSnap. Raft sees it only if it will ignore it, or if its data are here.
func (g *Group) handleSnapshot(m *raftpb.Message) {
	meta, in := m.GetSnapshot().GetMetadata(), g.incoming
	switch {
	case meta.GetIndex() <= g.log.applied:
		g.step(m)
	case in != nil && !in.installing && in.checkpoint.Index == meta.GetIndex() && in.cursor.complete(in.checkpoint):
		in.snap = m
	}
}

// resumeIncoming passes a MsgSnap to raft when nothing of the group is on its way to the disk: the Checkpoint record must
// name the places of all entries that it replaces, and no record of an older checkpoint may follow it.
func (g *Group) resumeIncoming() bool {
	in := g.incoming
	if in == nil || in.snap == nil || g.Pending() || g.capturing != nil {
		return false
	}
	m := in.snap
	in.snap = nil
	g.step(m)
	return true
}

// storeSnapshot makes the checkpoint of a snapshot that raft has accepted the valid one. One record replaces the old state and the old log.
func (g *Group) storeSnapshot(s *raftpb.Snapshot) error {
	in, l, fs := g.incoming, &g.log, g.store.fs
	err := in.file.Close()
	in.file, in.installing = nil, true
	if err == nil {
		err = fs.Rename(g.incomingName(), g.store.checkpointName(g.id, in.checkpoint))
	}
	if err == nil {
		err = fs.SyncDir(g.store.dir)
	}
	if err != nil {
		return fmt.Errorf("install the snapshot of group %d: %w", g.id, err)
	}
	l.truncated = l.truncated.remaining(l.journal)
	saved := savedCheckpoint{in.checkpoint, s.GetMetadata().GetConfState(), slices.Clone(l.truncated)}
	if l.last > l.applied {
		saved.truncated = append(saved.truncated, l.tail(l.applied+1))
	}
	w := &Write{onDone: func([]journal.Position) { g.install(saved) }}
	g.addHardState(w, 0)
	w.records = append(w.records, saved.record(g.id))
	g.write(w, journal.Always)
	return nil
}

// install replaces the log and the machine's state by a snapshot that is durable.
func (g *Group) install(saved savedCheckpoint) {
	g.dropPending(ErrUnknownOutcome)
	g.dropCheckpoint()
	l := &g.log
	l.cut(l.applied + 1)
	l.reset(saved)
	for _, p := range g.incoming.pieces {
		l.locate(p.index, p.at)
	}
	g.incoming = nil
	g.writes.committed = max(g.writes.committed, saved.Index)
	g.setMembers(saved.conf, saved.Index)
	g.ResetLive()
	if err := g.restoreMachine(); err != nil {
		g.fail(err)
		return
	}
	g.store.logger.Info("installed a snapshot", "group", g.id, "index", saved.Index)
}
