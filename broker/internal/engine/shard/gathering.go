package shard

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A new leader does not know which of its items are with consumers. It stores and confirms messages at once, but holds its queues
// and the calls until every holder of a lease has registered its consumers. If one does not, any item may have been delivered, and
// all count as redelivered.

// gatherTimeout is how long a new leader waits for a node that is not known to be gone.
const gatherTimeout = 2 * time.Second

// gathering is the state of a service that waits for registrations.
type gathering struct {
	since    time.Time
	missing  []sequence.Origin
	deferred []*remoteCall
	reported map[uint64]shardrpc.Counts // by the last leader
}

func (v *service) gather(now int64) {
	s := v.shard
	v.gathering = &gathering{since: time.Now(), reported: maps.Clone(s.reported)}
	s.gathers.Store(true)
	leases := s.store.options.Leases()
	v.releaseAbandoned(now, leases)
	for _, l := range leases {
		if !s.watermarks.Fenced(fenceOf(l)) {
			v.gathering.missing = append(v.gathering.missing, holderOf(l))
		}
	}
	for _, q := range s.queues {
		q.holdIfGathering()
	}
	v.review(now)
}

func fenceOf(l visibility.Lease) sequence.Fence {
	return sequence.Fence{Member: l.Member, Lease: l.Number}
}

func (q *Queue) holdIfGathering() {
	if v := q.shard.service; v != nil && v.gathering != nil {
		q.state.Hold(true)
	}
}

// unreported estimates how many of the ready items of a queue on hold are with consumers that have not registered yet, and their bytes.
func (q *Queue) unreported() (n int, bytes int64) {
	v, ready := q.shard.service, q.state.Ready()
	if v == nil || v.gathering == nil || ready == 0 {
		return 0, 0
	}
	n = min(max(v.gathering.reported[q.id].Unacked-q.state.Unacked(), 0), ready)
	return n, q.bytesOf(n)
}

// review gives up the processes that are gone, fences the leases that have ended, and asks again for missing registrations.
func (v *service) review(now int64) {
	if v == nil {
		return
	}
	leases, absent := v.shard.store.forwarding.holders()
	for _, a := range v.agents {
		if slices.Contains(absent, a.watermark.Origin) {
			a.giveUp(now)
		}
	}
	if g := v.gathering; g != nil {
		late := time.Since(g.since) >= v.shard.store.forwarding.node.Stretch(gatherTimeout)
		v.skip(now, func(o sequence.Origin) bool { return late || slices.Contains(absent, o) })
		for _, o := range slices.Clone(g.missing) {
			v.announce(o)
		}
		v.resumeIfGathered(now)
	}
	for _, l := range leases {
		if f := fenceOf(l); l.State == visibility.Ended && v.admission.Fence(f) {
			if a := v.agentOf(holderOf(l)); a != nil {
				a.giveUp(now)
			}
			v.write(now, &record.Fence{Fence: f})
		}
	}
	v.endAbsences(v.isOver)
}

// write writes a record for which no client waits, and proposes it at once.
func (v *service) write(now int64, rec record.Record) {
	(&recordOp{records: []record.Record{rec}, done: func(error) {}}).Run(v.shard, now)
}

// skip ends the wait for some processes. A node without peers knows from its last stop what it may have delivered.
func (v *service) skip(now int64, which func(sequence.Origin) bool) {
	g, s := v.gathering, v.shard
	before := len(g.missing)
	if g.missing = slices.DeleteFunc(g.missing, which); len(g.missing) < before && (s.store.withPeers || s.Group().HasPeers()) {
		s.markMaybeDelivered()
		v.write(now, &record.MaybeDelivered{})
	}
}

// registered records that a process has registered its consumers.
func (v *service) registered(now int64, o sequence.Origin) {
	v.endAbsences(func(a *absence) bool { return a.Member == o.Member })
	if g := v.gathering; g != nil {
		g.missing = slices.DeleteFunc(g.missing, func(m sequence.Origin) bool { return m == o })
		v.resumeIfGathered(now)
	}
}

// resumeIfGathered starts the queues, and makes the calls that have waited.
func (v *service) resumeIfGathered(now int64) {
	g, s := v.gathering, v.shard
	if len(g.missing) > 0 {
		return
	}
	v.gathering = nil
	v.awaitUnregistered()
	for _, q := range s.queues {
		if q.state.OnHold() {
			q.state.Hold(false)
			q.expired = false
			q.expiry.Renew()
			q.state.KeepOrder(marksOf)
			s.resume(q, now)
		}
	}
	for _, c := range g.deferred {
		c.run(now)
	}
}

// giveUp ends the consumers of a process, whose deliveries return without counting towards a limit. If it lives, it registers them again.
func (a *agent) giveUp(now int64) {
	if a.outlet.Epoch() == 0 {
		return
	}
	a.outlet.Begin(0)
	a.outlet.Send(nil)
	used := make(map[*Queue]bool)
	for _, c := range a.consumers {
		if c.state.Pause(true); c.state.Active() || c.state.Suspended() {
			used[c.queue] = true
		}
	}
	a.service.beginAbsence(&absence{Origin: a.watermark.Origin, queues: used})
	for id := range a.consumers {
		a.remove(now, id, queue.Release)
	}
}

// register makes the consumers of a client those of a new epoch.
func (a *agent) register(now int64, r *shardrpc.Register) {
	a.outlet.Begin(r.Epoch)
	a.reportAllCounts()
	listed, queues := make(map[uint64]bool, len(r.Consumers)), make(map[*Queue]bool)
	for i := range r.Consumers {
		k := &r.Consumers[i]
		listed[k.Consumer] = true
		if c := a.continueConsumer(k); c != nil {
			queues[c.queue] = true
		} else {
			a.outlet.Send(&shardrpc.Event{Kind: shardrpc.Cancelled, Consumer: k.Consumer})
		}
	}
	for q := range queues {
		q.state.SortConsumers(compareOrder)
		q.state.KeepOrder(marksOf)
		q.shard.resume(q, now)
	}
	for id := range a.consumers {
		if !listed[id] { // its client never learned that it had joined
			a.remove(now, id, queue.Release)
		}
	}
	a.service.registered(now, a.watermark.Origin)
}

// continueConsumer gives a consumer the state that its node reports. It returns nil if the consumer cannot go on.
func (a *agent) continueConsumer(k *shardrpc.Registration) *Consumer {
	q, c := a.service.shard.liveQueue(k.Queue), a.consumers[k.Consumer]
	if q == nil || c != nil && c.queue != q {
		delete(a.consumers, k.Consumer)
		return nil
	}
	if c != nil {
		q.state.Rewind(c.state, k.NextTag)
		c.state.SetLimit(k.Limit)
	} else if c = a.adoptConsumer(q, k); c == nil {
		return nil
	}
	if k.Suspended {
		q.state.Suspend(c.state)
	}
	q.state.Continue(c.state, k.Progress)
	sink := c.sink.(*agentSink)
	sink.asks = k.Asks
	sink.beginRound(c, k.Round, k.Marks)
	sink.widen(c, k.Window)
	return c
}

// adoptConsumer adds a consumer of another leader, or one that this leader has given up.
func (a *agent) adoptConsumer(q *Queue, k *shardrpc.Registration) *Consumer {
	c, err := a.addConsumer(q, k.Consumer, k.Order, k.Options, k.Stopped)
	if err != nil {
		if !errors.Is(err, ErrClaimLost) {
			q.host.store.Logger().Warn("cannot continue a consumer of a peer", "vhost", q.host.name, "queue", q.name, "error", err)
		}
		return nil
	}
	if c.state.Active() && !k.Browse {
		q.setHadConsumer(true)
	}
	q.state.Adopt(c.state, k.Runs, k.NextTag)
	return c
}
