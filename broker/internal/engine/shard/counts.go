package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// A follower's replica has all unsettled items as ready, and no consumers. The leader tells the other nodes the rest now and then, so that
// their lists show the same.

// countTicks is after how many ticks a leader reports the counts that have changed.
const countTicks = 3

// totals are the counters of a queue.
type totals struct{ published, delivered, settled uint64 }

func (q *Queue) totals() totals {
	return totals{q.live.published.Load(), q.live.delivered.Load(), q.live.settled.Load()}
}

// noteCounts is called before the counts of a queue change.
func (v *service) noteCounts(q *Queue) {
	if _, noted := v.changed[q]; !noted {
		v.changed[q] = q.totals()
		v.shard.hasCounts.Store(true)
	}
}

func (q *Queue) counts(before totals) shardrpc.Counts {
	now := q.totals()
	return shardrpc.Counts{
		Queue: q.id, Unacked: int(q.live.unacked.Load()), Consumers: int(q.live.consumers.Load()),
		Backlog:   q.session != nil && q.shard.level >= feature.Claims && q.live.ready.Load() > 0,
		Published: since(before.published, now.published), Delivered: since(before.delivered, now.delivered), Settled: since(before.settled, now.settled),
	}
}

// since returns by how much a counter has risen. Deliveries that are undone can lower one.
func since(before, now uint64) uint64 { return max(now, before) - before }

// reportCounts sends the counts that have changed to the other nodes.
func (v *service) reportCounts() {
	if v == nil {
		return
	}
	e := shardrpc.Event{Kind: shardrpc.Counted}
	for q, before := range v.changed {
		e.Counts = append(e.Counts, q.counts(before))
	}
	clear(v.changed)
	for _, a := range v.agents {
		if a.isRemote() && a.outlet.Epoch() != 0 && len(e.Counts) > 0 {
			a.outlet.Send(&e)
		}
	}
}

func (a *agent) isRemote() bool {
	return a.watermark.Member != a.service.shard.store.forwarding.node.Member()
}

// reportAllCounts begins an epoch with the queues that have consumers or deliveries.
func (a *agent) reportAllCounts() {
	if !a.isRemote() {
		return
	}
	e := shardrpc.Event{Kind: shardrpc.Counted, All: true}
	for _, q := range a.service.shard.queues {
		if c := q.counts(q.totals()); c.Unacked+c.Consumers > 0 {
			e.Counts = append(e.Counts, c)
		}
	}
	a.outlet.Send(&e)
}

// receiveCounts is shardrpc.ClientOptions.OnCounts.
func (s *Shard) receiveCounts(counts []shardrpc.Counts, all bool) {
	s.Post(localOp(func(s *Shard, _ int64) {
		if !s.following.Load() {
			return
		}
		if all {
			s.forgetCounts()
		}
		for _, c := range counts {
			s.followCounts(c)
		}
	}))
}

func (s *Shard) followCounts(c shardrpc.Counts) {
	delete(s.reported, c.Queue)
	if q := s.queues[c.Queue]; q != nil {
		if c.Unacked+c.Consumers > 0 {
			s.reported[c.Queue] = c
		}
		if q.session != nil {
			q.session.member.backlog.Store(c.Backlog && c.Consumers > 0)
		}
		q.state.AddCounters(c.Published, c.Delivered, c.Settled)
		s.touch(q)
	}
}

func (s *Shard) forgetCounts() {
	for id := range s.reported {
		s.followCounts(shardrpc.Counts{Queue: id})
	}
}

// shownStats returns the counts of a queue as its leader has them; its owner calls it.
func (q *Queue) shownStats() QueueStats {
	stats := QueueStats{Ready: q.state.Ready(), Unacked: q.state.Unacked(), Consumers: q.state.Active()}
	if s := q.shard; s != nil && s.service != nil {
		s.service.noteCounts(q)
	} else if s != nil && len(s.reported) > 0 {
		c := s.reported[q.id]
		stats.Unacked, stats.Consumers = min(c.Unacked, stats.Ready), c.Consumers
		stats.Ready -= stats.Unacked
	}
	return stats
}

// bytesOf estimates the size of n of the items that this replica has as ready. It is exact for none and for all.
func (q *Queue) bytesOf(n int) int64 {
	if ready := q.state.Ready(); n < ready {
		return q.state.Bytes() / int64(ready) * int64(n)
	}
	return q.state.Bytes()
}
