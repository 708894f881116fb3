package service

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
)

// totals are the counters of a queue.
type totals struct{ published, delivered, settled uint64 }

func totalsOf(q *shard.Queue) totals {
	m := q.Metrics()
	return totals{m.Published, m.Delivered, m.Settled}
}

// NoteCounts is called after each step of a queue, before its counts change.
func (v *service) NoteCounts(q *shard.Queue) {
	v.reviewShortcuts(q)
	if _, noted := v.changed[q]; !noted {
		v.changed[q] = totalsOf(q)
		v.mailbox.hasCounts.Store(true)
	}
}

func (v *service) countsOf(q *shard.Queue, before totals) shardrpc.Counts {
	now := q.Metrics()
	return shardrpc.Counts{
		Queue: q.Identity(), Unacked: now.Unacked, Consumers: now.Consumers, Backlog: q.IsSession() && now.Ready > 0,
		Published: since(before.published, now.Published), Delivered: since(before.delivered, now.Delivered), Settled: since(before.settled, now.Settled),
	}
}

// since returns by how much a counter has risen. Deliveries that are undone can lower one.
func since(before, now uint64) uint64 { return max(now, before) - before }

// reportCounts sends the counts that have changed to the other nodes.
func (v *service) reportCounts(int64) {
	e := shardrpc.Event{Kind: shardrpc.Counted}
	for q, before := range v.changed {
		e.Counts = append(e.Counts, v.countsOf(q, before))
	}
	clear(v.changed)
	for _, a := range v.agents {
		if a.isRemote() && a.outlet.Epoch() != 0 && len(e.Counts) > 0 {
			a.outlet.Send(&e)
		}
	}
}

func (a *agent) isRemote() bool {
	return a.watermark.Member != a.service.server.node.Member()
}

// reportAllCounts begins an epoch with the queues that have consumers or deliveries.
func (a *agent) reportAllCounts() {
	if !a.isRemote() {
		return
	}
	e := shardrpc.Event{Kind: shardrpc.Counted, All: true}
	for q := range a.service.shard.Queues {
		if c := a.service.countsOf(q, totalsOf(q)); c.Unacked+c.Consumers > 0 {
			e.Counts = append(e.Counts, c)
		}
	}
	a.outlet.Send(&e)
}
