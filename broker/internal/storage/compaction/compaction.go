// Package compaction frees disk space that a log no longer needs. A group whose recovery begins far back makes a checkpoint;
// segments without live entries are released, in any order; and when the log holds more than twice the live bytes, the live
// entries of the sparsest segment are moved. So space stays within about twice the live bytes, and a queue that keeps up never
// causes a second write.
package compaction

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Options of New.
type Options struct {
	Journal      *journal.Journal
	Groups       []Owner // of all groups of the log
	SegmentBytes func() int64
	Logger       *slog.Logger
	// Yield, if set, is called instead of blocking while the journal works. For simulations under one seed.
	Yield func()
}

// An Owner runs a question on the goroutine that owns a group, and waits for it. It returns false if that has ended.
type Owner func(question func(*raftgroup.Group)) bool

// A Compactor belongs to one goroutine; Checkpoint, CheckpointIf and Evacuate are safe for concurrent use.
type Compactor struct {
	o         Options
	stuck     map[uint64]bool // segments that cannot be moved before the next start
	repairing map[uint64]bool // segments that cannot be moved before the next run
	failed    atomic.Bool     // the last checkpoint
	damaged   sync.Map        // has the segments of Evacuate as its keys
}

// New returns a compactor.
func New(o Options) *Compactor {
	return &Compactor{o: o, stuck: make(map[uint64]bool), repairing: make(map[uint64]bool)}
}

// spareSegments is how many segments the log may always hold.
const spareSegments = 4

// Run frees the space that can be freed now.
func (c *Compactor) Run() {
	clear(c.repairing)
	c.vacateDamaged()
	c.checkpointStale()
	for c.release() && c.compactSparsest() {
		continue
	}
}

// Evacuate has the next runs free a segment that is damaged or must be erased, however much of it is alive. It stays as long as it has a live entry that
// neither this node nor a peer can read; recovery does not need it even then.
func (c *Compactor) Evacuate(segment uint64) { c.damaged.Store(segment, nil) }

// vacateDamaged ends the damaged segments, and asks for the checkpoints that replace their logs.
func (c *Compactor) vacateDamaged() {
	for key := range c.damaged.Range {
		segment := key.(uint64)
		if !c.o.Journal.HasAny(segment, segment) {
			c.damaged.Delete(key)
		} else if c.o.Journal.Seal(segment) == nil { // otherwise the disk is full, and the next run tries again
			for _, own := range c.o.Groups {
				own(func(g *raftgroup.Group) { g.Checkpoints.Vacate(segment) })
			}
		}
	}
}

// CheckpointAll makes a checkpoint of every group.
func (c *Compactor) CheckpointAll() {
	for _, own := range c.o.Groups {
		c.CheckpointIf(own, Always)
	}
}

// Always is the condition of a checkpoint that is wanted in any case.
func Always(*raftgroup.Group) bool { return true }

// checkpointStale makes checkpoints of groups whose recovery begins too far back. A group may also ask for one. While the
// room is short, every segment that a checkpoint can free counts.
func (c *Compactor) checkpointStale() {
	newest, segment := c.o.Journal.Newest(), c.o.SegmentBytes()
	_, free := c.o.Journal.Room()
	short, full := free < spareSegments*segment, c.o.Journal.CheckSpace() != nil // a quota may leave much free
	// On a full disk a checkpoint cuts off the entries that peers lack. That pays only if the usual span would keep every segment.
	shortWithPeers := short && (!full || c.o.Journal.Stats().Segments <= spareSegments)
	for _, own := range c.o.Groups {
		c.CheckpointIf(own, func(g *raftgroup.Group) bool {
			oldest := g.Entries.Oldest()
			span := checkpointSpan(g.Checkpoints.Newest().Size, segment)
			if shortWithPeers || (short || full) && !g.HasPeers() {
				span = 1
			}
			return oldest != 0 && oldest+span <= newest || g.Checkpoints.Needed()
		})
	}
}

// checkpointOverhead is about how many bytes of the log cost as much as the fsyncs of a checkpoint.
const checkpointOverhead = 128 << 10

// checkpointSpan returns after how many segments a group makes its next checkpoint: four, or twice the size of the last one. A checkpoint
// that costs next to nothing follows each segment. The journal then reuses its files from the third on, while they are in the page cache.
func checkpointSpan(size, segment int64) uint64 {
	if (size+checkpointOverhead)*256 <= segment {
		return 1
	}
	return max(spareSegments, uint64(2*size/segment))
}

// CheckpointIf makes a checkpoint of a group if one is wanted and possible.
func (c *Compactor) CheckpointIf(own Owner, wanted func(*raftgroup.Group) bool) {
	var write func(func(raftgroup.Checkpoint, error))
	own(func(g *raftgroup.Group) {
		if wanted(g) {
			write = g.Checkpoints.Capture()
		}
	})
	if write != nil {
		c.Checkpoint(own, write)
	}
}

// Checkpoint writes a checkpoint that a group has captured, and returns when the group has recorded it.
func (c *Compactor) Checkpoint(own Owner, write func(func(raftgroup.Checkpoint, error))) {
	type result struct {
		checkpoint raftgroup.Checkpoint
		err        error
	}
	done := make(chan result, 1)
	write(func(written raftgroup.Checkpoint, err error) { done <- result{written, err} })
	r := await(c, done)
	switch failed := r.err != nil; { // Run tries again every second
	case failed == c.failed.Swap(failed):
	case failed:
		c.o.Logger.Warn("cannot write checkpoints; the log keeps the segments that they would replace", "error", r.err)
	default:
		c.o.Logger.Info("checkpoints are written again")
	}
	own(func(g *raftgroup.Group) { g.Checkpoints.Captured(r.checkpoint, r.err) })
}

// await returns the outcome of an append.
func await[T any](c *Compactor, done <-chan T) T {
	for c.o.Yield != nil && len(done) == 0 {
		c.o.Yield()
	}
	return <-done
}

// usage is how much all groups together need of a segment.
type usage struct {
	sequence uint64
	bytes    int64
	live     int64 // with the overhead of records: a segment of small messages that were moved is not sparse
	needed   bool  // by a group, for live entries or because it is pinned
	pinned   bool  // see raftgroup.SegmentUse
}

// usages asks every group about the sealed segments; it returns false if one has ended.
func (c *Compactor) usages() (all []usage, ok bool) {
	for _, s := range c.o.Journal.Segments() {
		if s.Sealed {
			all = append(all, usage{sequence: s.Sequence, bytes: s.Bytes})
		}
	}
	for _, own := range c.o.Groups {
		if !own(func(g *raftgroup.Group) {
			for i := range all {
				u := g.Entries.Segment(all[i].sequence)
				all[i].live += u.Live + u.Overhead
				all[i].pinned = all[i].pinned || u.Pinned
				all[i].needed = all[i].needed || u.Pinned || u.Live != 0
			}
		}) {
			return nil, false
		}
	}
	return all, true
}

// release deletes the segments that no group needs; it returns false if a group has ended.
func (c *Compactor) release() bool {
	all, ok := c.usages()
	if !ok {
		return false
	}
	var free []uint64
	for _, u := range all {
		if !u.needed {
			free = append(free, u.sequence)
		}
	}
	if len(free) == 0 {
		return true
	}
	for _, own := range c.o.Groups {
		if !own(func(g *raftgroup.Group) {
			free = slices.DeleteFunc(free, func(n uint64) bool { return !g.Entries.ReleaseSegment(n) })
		}) {
			return false
		}
	}
	if err := c.o.Journal.Release(free...); err != nil {
		c.o.Logger.Warn("cannot release segments", "segments", free, "error", err)
		return false
	}
	return true
}

// compactSparsest moves the live entries of the segment with the fewest live bytes, when the log holds more than twice the
// live bytes, and that segment is less than half alive. It returns false when there is nothing to move, or no room. A
// segment that cannot be moved, or is still needed afterwards, is stuck: it is skipped, so that the others are compacted.
func (c *Compactor) compactSparsest() bool {
	segment, ok := c.sparsest()
	if !ok {
		return false
	}
	for _, own := range c.o.Groups {
		var unreadable *raftgroup.ReadError
		switch err := c.compactSegment(own, segment); {
		case errors.Is(err, errcode.ErrClosed) || errors.Is(err, journal.ErrClosed):
			return false
		case errors.As(err, &unreadable) && c.repair(own, unreadable.Index):
			c.repairing[segment] = true
			return true
		case err != nil:
			c.stuck[segment] = true
			c.o.Logger.Error("cannot compact segment before the next start", "segment", segment, "error", err)
			return true
		}
	}
	return true
}

// sparsest returns the segment to compact. On a full disk there is one whatever the log holds: the moved entries fit into the
// journal's reserve and free a segment.
func (c *Compactor) sparsest() (segment uint64, ok bool) {
	all, _ := c.usages()
	full := c.o.Journal.CheckSpace() != nil
	var live, bytes int64
	var sparse []usage
	for _, u := range all {
		live, bytes = live+u.live, bytes+u.bytes
		if u.pinned || c.stuck[u.sequence] || c.repairing[u.sequence] {
			continue
		}
		if _, damaged := c.damaged.Load(u.sequence); damaged && !full {
			return u.sequence, true
		}
		if 2*u.live < u.bytes {
			sparse = append(sparse, u)
		}
	}
	if len(sparse) == 0 || !full && bytes <= 2*live+spareSegments*c.o.SegmentBytes() {
		return 0, false
	}
	minimum := slices.MinFunc(sparse, func(a, b usage) int { return cmp.Compare(a.live, b.live) })
	return minimum.sequence, !full || 2*minimum.live <= c.o.Journal.SpaceWhenFull() // other entries may have to be written, too
}

// repair has a group fetch an entry from its peers, and reports whether it does.
func (c *Compactor) repair(own Owner, index uint64) (repairs bool) {
	own(func(g *raftgroup.Group) {
		_, err := g.Entries.Read(index)
		g.Entries.EndRead()
		repairs = err != nil && g.HasPeers()
	})
	return repairs
}

// compactSegment moves the entries that a group needs of a segment, some of them at a time, so that traffic continues.
func (c *Compactor) compactSegment(own Owner, segment uint64) error {
	for {
		var group *raftgroup.Group
		var moves []raftgroup.Move
		var left raftgroup.SegmentUse
		if !own(func(g *raftgroup.Group) {
			group, moves, left = g, g.Entries.LiveIn(segment), g.Entries.Segment(segment)
		}) {
			return errcode.ErrClosed
		}
		if len(moves) == 0 && left.Live != 0 && !left.Pinned {
			return fmt.Errorf("group %d counts %d bytes that no message has", group.ID(), left.Live)
		}
		if len(moves) == 0 {
			return nil
		}
		if err := c.move(own, group, moves); err != nil {
			return err
		}
	}
}

// move moves entries of a group: together, or in parts that fit into a segment.
func (c *Compactor) move(own Owner, g *raftgroup.Group, moves []raftgroup.Move) error {
	done := make(chan error, 1)
	g.Entries.Relocate(moves, func(err error) { done <- err })
	err := await(c, done)
	if n := len(moves) / 2; n > 0 && errors.Is(err, journal.ErrTooLarge) {
		if err := c.move(own, g, moves[:n]); err != nil {
			return err
		}
		return c.move(own, g, moves[n:])
	}
	if err == nil && !own(func(g *raftgroup.Group) { g.Entries.ApplyMoves(moves) }) {
		return errcode.ErrClosed
	}
	return err
}
