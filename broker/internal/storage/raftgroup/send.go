package raftgroup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A snapshot is a checkpoint with the live pieces of the entries that the receiver has not applied. The receiver pulls it, one Chunk
// for each Cursor, so that a transfer continues where it stopped, also from another leader or with a newer checkpoint:
//
//	leader                                  follower
//	Chunk without data: the offer      ──►
//	                                   ◄──  Cursor: the first entry that it lacks
//	Chunk with pieces, in their order  ──►  Received records, fsync
//	Chunk of the checkpoint's file     ──►  a file beside the valid checkpoint
//	                                   ◄──  Cursor at the end
//	raft's MsgSnap                     ──►  Checkpoint record, fsync, Machine.Restore
//
// The leader sends the pieces that are alive when it reads them, and pins no segment. Those that were settled since the checkpoint are
// missing until the follower has applied their settlement, which it must have done before it can lead.

// A Chunk is a part of a snapshot.
type Chunk struct {
	Term       uint64 // of the leader
	Checkpoint Checkpoint
	At         Cursor  // that it answers; zero in an offer
	Next       uint64  // the entry at which the next chunk begins
	Pieces     []Piece // of the entries from At.Entry to before Next
	File       []byte  // from At.Offset on
}

// A Piece has the live pieces of one entry.
type Piece struct {
	Index uint64
	Data  []byte // see packPieces
}

// A Cursor is the position of a receiver in a snapshot.
type Cursor struct {
	Index  uint64 // of the checkpoint
	Entry  uint64 // it has the pieces of all entries before this one
	Offset int64  // and so many bytes of the file
}

func (c Cursor) after(o Cursor) bool {
	return c.Entry > o.Entry || c.Entry == o.Entry && c.Offset > o.Offset
}

func (c Cursor) complete(of Checkpoint) bool { return c.Entry > of.Index && c.Offset == of.Size }

// A sender sends a leader's snapshots.
type sender struct {
	g        *Group
	outgoing []*outgoing
}

// outgoing is a snapshot that a leader sends.
type outgoing struct {
	snap       *raftpb.Message // raft's MsgSnap, for the end
	checkpoint Checkpoint
	file       vfs.File // nil while the transfer waits for its turn
	cursor     Cursor   // the newest one; zero after an offer
	furthest   Cursor
	waiting    bool   // the cursor is not answered yet
	silent     int    // ticks since the receiver made progress
	budget     int64  // bytes that may be sent before the next tick
	window     uint64 // how many entries the next chunk examines
}

const (
	maxOutgoing    = 2       // snapshots that a node sends at once
	maxChunk       = 1 << 20 // bytes, unless one entry has more
	offerTicks     = 3       // of silence before the offer is repeated
	maxSilentTicks = 50      // before other receivers get their turn
)

// begin begins the transfer for raft's MsgSnap.
func (s *sender) begin(m *raftpb.Message) {
	s.end(func(o *outgoing) bool { return o.snap.GetTo() == m.GetTo() })
	o := &outgoing{snap: m, window: 1}
	s.outgoing = append(s.outgoing, o)
	s.start(o)
}

// start offers a snapshot, if it is its turn and its checkpoint is still the newest. A new leader does not wait for its first
// entry to be applied: the receiver may be needed to commit it.
func (s *sender) start(o *outgoing) {
	c := s.g.log.checkpoint
	if c.Index != o.index() {
		return
	}
	if !membersOf(s.g.log.savedConf).Has(o.snap.GetTo()) { // raft would ignore it. A voter never waits here: a checkpoint may need its vote
		s.g.log.wanted = max(s.g.log.wanted, s.g.log.confIndex)
		return
	}
	if s.g.store.sending.Add(1) > maxOutgoing {
		s.g.store.sending.Add(-1)
		return
	}
	r, err := s.g.Checkpoints.open(c)
	if err != nil {
		s.g.store.sending.Add(-1)
		if errors.Is(err, ErrDamaged) { // otherwise the next tick tries again
			s.g.fail(err)
		}
		return
	}
	o.checkpoint, o.file, o.budget = c, r.file, s.tickBudget()
	s.g.store.logger.Info("sending a snapshot", "group", s.g.id, "member", o.snap.GetTo(), "index", c.Index)
	s.sendChunk(o, &Chunk{})
}

func (o *outgoing) index() uint64 { return o.snap.GetSnapshot().GetMetadata().GetIndex() }

func (s *sender) tickBudget() int64 {
	return max(1, s.g.store.snapshotRate/int64(time.Second/TickInterval))
}

func (s *sender) sendChunk(o *outgoing, c *Chunk) {
	c.Term, c.Checkpoint = o.snap.GetTerm(), o.checkpoint
	o.cursor = c.At
	s.g.send(o.snap.GetTo(), Message{Chunk: c})
}

// end ends some transfers.
func (s *sender) end(ends func(*outgoing) bool) {
	s.outgoing = slices.DeleteFunc(s.outgoing, func(o *outgoing) bool {
		if !ends(o) {
			return false
		}
		if o.file != nil {
			o.file.Close() // it was only read
			s.g.store.sending.Add(-1)
		}
		return true
	})
}

func (s *sender) tick() {
	if len(s.outgoing) == 0 {
		return
	}
	s.end(s.isOver)
	for _, o := range slices.Clone(s.outgoing) {
		o.budget = min(o.budget, 0) + s.tickBudget()
		switch {
		case s.g.failed != nil:
		case o.file == nil:
			s.start(o)
		case o.waiting:
			s.serve(o)
		default:
			if o.silent++; o.silent%offerTicks == 0 {
				s.sendChunk(o, &Chunk{})
			}
		}
	}
}

// isOver reports whether the receiver has installed a snapshot, or the transfer has failed. Raft then begins another one.
func (s *sender) isOver(o *outgoing) bool {
	expected := false
	s.g.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		expected = expected || id == o.snap.GetTo() && p.State == tracker.StateSnapshot
	})
	outdated := o.index()+1 < s.g.log.first || o.file == nil && o.index() != s.g.log.checkpoint.Index
	if expected && (outdated || o.silent > maxSilentTicks) {
		s.g.raw.ReportSnapshot(o.snap.GetTo(), raft.SnapshotFailure)
		return true
	}
	return !expected
}

// handleCursor handles a receiver's request. A repeated one gets no second answer, or each chunk would be sent twice from then on.
func (s *sender) handleCursor(from uint64, c Cursor) {
	for _, o := range s.outgoing {
		if o.snap.GetTo() != from || o.file == nil || c.Index != o.checkpoint.Index || c.Offset < 0 || c.Offset > o.checkpoint.Size {
			continue
		}
		if c.after(o.furthest) { // a receiver that begins again and again has no claim to the turn
			o.furthest, o.silent = c, 0
		}
		if c.after(o.cursor) {
			o.cursor, o.waiting = c, true
			s.serve(o)
		}
		return
	}
}

// serve sends the chunk at the receiver's cursor, as soon as the limits of rate and cold reads allow it.
func (s *sender) serve(o *outgoing) {
	if o.budget <= 0 || s.g.log.isThrottled() {
		return
	}
	o.waiting = false
	c := &Chunk{At: o.cursor, Next: o.cursor.Entry}
	switch limit := min(maxChunk, s.g.store.journal.MaxAppend()/2); {
	case c.At.complete(o.checkpoint):
		s.g.send(o.snap.GetTo(), Message{Raft: o.snap})
		return
	case c.At.Entry <= o.checkpoint.Index:
		if !s.addPieces(o, c, limit) {
			return // the next offer follows the repair
		}
		if to := o.snap.GetTo(); len(c.Pieces) > 0 && s.g.store.isFull(to) && !slices.Contains(s.g.retention.relieved, to) {
			return // they would use up its reserve
		}
	default:
		c.File = make([]byte, min(int64(limit), o.checkpoint.Size-c.At.Offset))
		if n, cause := o.file.ReadAt(c.File, c.At.Offset); n < len(c.File) {
			s.g.fail(fmt.Errorf("read checkpoint %d: %w", o.checkpoint.Index, asDamage(cause)))
			return
		}
		o.budget -= int64(len(c.File))
		s.g.log.countRead(len(c.File))
	}
	s.sendChunk(o, c)
}

// addPieces adds the live pieces of the next entries to a chunk, and reports whether there was progress. It examines twice as many
// entries as the last chunk took: the machine lists all its references to them.
func (s *sender) addPieces(o *outgoing, c *Chunk, limit int) bool {
	defer s.g.Entries.EndRead()
	for size := 0; c.Next <= o.checkpoint.Index && len(c.Pieces) == 0; {
		first := s.g.log.places.next(c.Next, o.checkpoint.Index+1)
		last := min(first+o.window-1, o.checkpoint.Index)
		c.Next = last + 1
		for _, m := range s.g.Entries.live(first, last, always) {
			s.g.log.prefetch(m.Index)
			data, err := s.g.Entries.readPieces(m.Index, m.pieces)
			if errors.Is(err, ErrReleased) || err != nil && s.g.repairs.givesUp(m.Index, err) {
				continue
			}
			if size += len(data) + journal.RecordOverhead; err != nil || (size > limit || s.g.log.isThrottled()) && len(c.Pieces) > 0 {
				c.Next, o.window = m.Index, min(max(1, 2*(m.Index-first)), maxWindow)
				return c.Next > c.At.Entry
			}
			c.Pieces = append(c.Pieces, Piece{m.Index, data})
			o.budget -= int64(len(data))
			s.g.log.countRead(len(data))
		}
		if o.window == maxWindow { // the owner has other work
			break
		}
		o.window = min(2*o.window, maxWindow)
	}
	return true
}

// maxWindow is the largest number of entries that a chunk examines at once.
const maxWindow = 1 << 14

// readPieces reads and packs some pieces of an applied entry.
func (es *Entries) readPieces(index uint64, pieces []uint32) ([]byte, error) {
	body, err := es.Read(index)
	if err != nil {
		return nil, err
	}
	return packPieces(body, pieces, es.g.options.Bodies.Length)
}
