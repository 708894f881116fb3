package shard

import (
	"context"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Capture captures the shard's durable state when nothing is on its way to the log.
func (s *Shard) Capture() func(*raftgroup.CheckpointWriter) error {
	if s.started.Load() && !bugs.CaptureInFlight && !s.Quiesce() {
		return nil // the compactor asks again
	}
	s.check.Captured()
	index, finish := s.Group().Applied(), s.Replica.Snapshot()
	return func(w *raftgroup.CheckpointWriter) error {
		c := finish()
		if s.logsDigests() {
			s.logDigest(c, index, "checkpoint")
		}
		c.Write(w)
		return nil
	}
}

func (s *Shard) logsDigests() bool {
	return s.store.Logger().Enabled(context.Background(), slog.LevelDebug)
}

func (s *Shard) logDigest(c *checkpoint.State, index uint64, when string) {
	s.store.Logger().Debug("shard digest", "shard", s.Number(), "index", index, "digest", c.Digest().String(), "when", when)
}

func (s *Shard) logCurrentDigest(when string) {
	if s.logsDigests() && s.Group().Err() == nil {
		s.logDigest(s.Replica.Snapshot()(), s.Group().Applied(), when)
	}
}

// Restore sets the shard's state from a checkpoint: its own at a start, or the leader's on a follower that is far behind.
func (s *Shard) Restore(g *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	s.SetGroup(g)
	c, err := checkpoint.Read(r)
	if err != nil {
		return err
	}
	if s.Replica.Recovering() {
		return s.Replica.Restore(c)
	}
	s.beginCheck(func() *checkpoint.State { return c })
	if err := s.replace(c); err != nil {
		return err
	}
	s.Replica.Queues.MarkMaybeDelivered() // the skipped entries may have said so
	s.Replica.Members.ReportAllClaims()
	return nil
}

var _ raftgroup.Digester = (*Shard)(nil)

// CaptureDigest captures the shard's durable state. A leader's is ahead of its log while entries are on their way.
func (s *Shard) CaptureDigest(leads bool) (sum func() []byte) {
	if leads && !s.Quiesce() {
		return nil
	}
	finish := s.Replica.Snapshot()
	return func() []byte { return []byte(finish().Digest().String()) }
}

// GroupOptions returns the options of the shard's group.
func (s *Shard) GroupOptions() raftgroup.GroupOptions {
	o := s.store.GroupOptions(uint32(s.Number()+1), s)
	o.Leading, o.LazyCommit = leadership{s}.leading, true
	o.Bodies = raftgroup.Bodies{Length: record.Length, Repaired: s.repaired, Each: func(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
		report := func(ref queue.Ref) { fn(ref.Index, ref.At, int64(ref.Share)) }
		s.Replica.EachRef(first, last, report)
		s.lastLetters.eachRef(first, last, report)
	}}
	o.Bodies.Unordered = s.Replica.Documents.Len
	return o
}

// replace replaces the state of a follower. The new state may have bodies that the cached entries lack.
func (s *Shard) replace(c *checkpoint.State) error {
	s.bodies.Reset()
	clear(s.lastLetters)
	return s.Replica.Replace(c)
}
