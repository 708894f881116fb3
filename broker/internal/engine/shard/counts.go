package shard

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
)

// A follower's replica has all unsettled items as ready, and no consumers. The leader tells the other nodes the rest now and then, so that
// their lists show the same.

// ReceiveCounts is shardrpc.ClientOptions.OnCounts.
func (s *Shard) ReceiveCounts(counts []shardrpc.Counts, all bool) {
	s.Later(func(s *Shard, _ int64) {
		if s.IsLeader() {
			return
		}
		if all {
			s.forgetCounts()
		}
		for _, c := range counts {
			s.followCounts(c)
		}
	})
}

func (s *Shard) followCounts(c shardrpc.Counts) {
	delete(s.reported, c.Queue)
	if saved := s.Replica.Queues.Get(c.Queue); saved != nil {
		q := QueueOf(saved)
		if c.Unacked+c.Consumers > 0 {
			s.reported[c.Queue] = c
		}
		if q.log.Session != nil {
			q.log.Session.Backlog.Store(c.Backlog && c.Consumers > 0)
		}
		q.Items().Totals.Add(c.Published, c.Delivered, c.Settled)
		q.Touch()
	}
}

func (s *Shard) forgetCounts() {
	for id := range s.reported {
		s.followCounts(shardrpc.Counts{Queue: id})
	}
}

// shownStats returns the counts of a queue as its leader has them; its owner calls it.
func (q *Queue) shownStats() tally.QueueStats {
	stats := tally.QueueStats{Ready: q.Items().Ready(), Unacked: q.Items().Unacked(), Consumers: q.Items().Consumers.Active()}
	if s := q.shard; s != nil && s.service != nil {
		s.service.NoteCounts(q)
	} else if s != nil && len(s.reported) > 0 {
		c := s.reported[q.log.ID]
		stats.Unacked, stats.Consumers = min(c.Unacked, stats.Ready), c.Consumers
		stats.Ready -= stats.Unacked
	}
	return stats
}

// Reported returns the counts that the last leader has reported. The shard's goroutine calls it, before it takes over.
func (s *Shard) Reported() map[uint64]shardrpc.Counts { return maps.Clone(s.reported) }
