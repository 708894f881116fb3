package service

import (
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// A new leader does not know which of its items are with consumers. It stores and confirms messages at once, but holds its queues
// and the calls until every holder of a lease has registered its consumers. If one does not, any item may have been delivered, and
// all count as redelivered.

// reregistrationTimeout is how long a new leader waits for a node that is not known to be gone.
const reregistrationTimeout = 2 * time.Second

// reregistration is the state of a service that waits for registrations.
type reregistration struct {
	since    time.Time
	missing  []sequence.Origin
	deferred []*remoteCall
	reported map[uint64]shardrpc.Counts // by the last leader
}

func (v *service) Begin(now int64) {
	s := v.shard
	v.reregistration = &reregistration{since: time.Now(), reported: s.Reported()}
	v.mailbox.waits.Store(true)
	leases := s.Store().Options.Leases()
	v.releaseAbandoned(now, leases)
	for _, l := range leases {
		if !s.Replica.Members.Watermarks.Fenced(fenceOf(l)) {
			v.reregistration.missing = append(v.reregistration.missing, holderOf(l))
		}
	}
	for q := range s.Queues {
		q.Items().OnHold = true
	}
	v.review(now)
}

func fenceOf(l visibility.Lease) sequence.Fence {
	return sequence.Fence{Member: l.Member, Lease: l.Number}
}

func (v *service) AwaitsRegistrations() bool { return v.reregistration != nil }

func (v *service) Unregistered(q *shard.Queue) int {
	if v.reregistration == nil {
		return 0
	}
	return min(max(v.reregistration.reported[q.Identity()].Unacked-q.Items().Unacked(), 0), q.Items().Ready())
}

// review gives up the processes that are gone, fences the leases that have ended, and asks again for missing registrations.
func (v *service) review(now int64) {
	leases, absent := v.server.holders()
	for _, a := range v.agents {
		if slices.Contains(absent, a.watermark.Origin) {
			a.giveUp(now)
		}
	}
	if g := v.reregistration; g != nil {
		late := time.Since(g.since) >= v.server.node.Stretch(reregistrationTimeout)
		v.skip(now, func(o sequence.Origin) bool { return late || slices.Contains(absent, o) })
		for _, o := range slices.Clone(g.missing) {
			v.announce(o)
		}
		v.resumeIfRegistered(now)
	}
	v.endAbsences(v.isOver)
	for _, l := range leases {
		v.followLease(now, l)
	}
}

// followLease writes the record that the state of a lease asks for, unless the shard has it.
func (v *service) followLease(now int64, l visibility.Lease) {
	f := fenceOf(l)
	suspension := sequence.Suspension{Fence: f, Tenure: l.Tenure()}
	var fence record.Record
	switch {
	case l.State == visibility.Lapsed && v.shard.Level() < feature.Fates:
		v.mailbox.waits.Store(true) // the shard's level is about to follow the metadata
	case l.State == visibility.Lapsed && v.admission.Suspend(suspension):
		fence = &record.Suspension{Suspension: suspension}
	case l.State == visibility.Ended && v.admission.Fence(f):
		fence = &record.Fence{Fence: f}
	case l.State == visibility.Held && v.admission.Resume(sequence.Resumption(f)):
		v.write(now, &record.Resumption{Resumption: sequence.Resumption(f)})
	}
	if fence == nil {
		return
	}
	if a := v.agentOf(holderOf(l)); a != nil {
		a.giveUp(now)
	}
	v.write(now, fence)
}

// write writes a record for which no client waits, and proposes it at once.
func (v *service) write(now int64, rec record.Record) {
	(&shard.RecordOp{Records: []record.Record{rec}, Done: func(error) {}}).Run(v.shard, now)
}

// skip ends the wait for some processes. A node without peers knows from its last stop what it may have delivered.
func (v *service) skip(now int64, which func(sequence.Origin) bool) {
	g, s := v.reregistration, v.shard
	before := len(g.missing)
	if g.missing = slices.DeleteFunc(g.missing, which); len(g.missing) < before && (s.Store().StartedWithPeers() || s.Group().HasPeers()) {
		s.Replica.Queues.MarkMaybeDelivered()
		v.write(now, &record.MaybeDelivered{})
	}
}

// registered records that a process has registered its consumers.
func (v *service) registered(now int64, o sequence.Origin) {
	v.endAbsences(func(a *absence) bool { return a.Member == o.Member })
	if g := v.reregistration; g != nil {
		g.missing = slices.DeleteFunc(g.missing, func(m sequence.Origin) bool { return m == o })
		v.resumeIfRegistered(now)
	}
}

// resumeIfRegistered starts the queues, and makes the calls that have waited.
func (v *service) resumeIfRegistered(now int64) {
	g, s := v.reregistration, v.shard
	if len(g.missing) > 0 {
		return
	}
	v.reregistration = nil
	v.awaitUnregistered()
	for q := range s.Queues {
		if q.Items().OnHold {
			q.Items().OnHold = false
			q.Removal().Renew()
			q.Items().KeepOrder(marksOf)
			q.Resume(now)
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
	used := make(map[*shard.Queue]bool)
	for _, c := range a.consumers {
		if c.State().Pause(true); c.State().Active() || c.State().Suspended() {
			used[c.Queue()] = true
		}
	}
	a.service.beginAbsence(&absence{Origin: a.watermark.Origin, queues: used})
	for id, c := range a.consumers {
		c.Queue().Items().NoteLostConsumer()
		a.remove(now, id, queue.Release)
	}
}

// register begins a new epoch with the consumers that a client lists.
func (a *agent) register(now int64, r *shardrpc.Register) {
	a.outlet.Begin(r.Epoch)
	a.reportAllCounts()
	listed, queues := make(map[uint64]bool, len(r.Consumers)), make(map[*shard.Queue]bool)
	for i := range r.Consumers {
		k := &r.Consumers[i]
		listed[k.Consumer] = true
		if c := a.continueConsumer(k); c != nil {
			queues[c.Queue()] = true
		} else {
			a.outlet.Send(&shardrpc.Event{Kind: shardrpc.Cancelled, Consumer: k.Consumer})
		}
	}
	for q := range queues {
		q.Items().Consumers.Sort(compareOrder)
		q.Items().KeepOrder(marksOf)
		q.Resume(now)
	}
	for id := range a.consumers {
		if !listed[id] { // its client never learned that it had joined
			a.remove(now, id, queue.Release)
		}
	}
	a.service.registered(now, a.watermark.Origin)
}

// continueConsumer gives a consumer the state that its node reports. It returns nil if the consumer cannot go on.
func (a *agent) continueConsumer(k *shardrpc.Registration) *consumer {
	q, c := a.service.shard.Queue(k.Queue), a.consumers[k.Consumer]
	if q == nil || c != nil && c.Queue() != q {
		delete(a.consumers, k.Consumer)
		return nil
	}
	if c != nil && c.State().IsRemoved() { // the lock of its group has ended
		delete(a.consumers, k.Consumer)
		return nil
	}
	if c != nil {
		c.State().Rewind(k.NextTag)
		c.State().SetLimit(k.Limit)
	} else if c = a.adoptConsumer(q, k); c == nil {
		return nil
	}
	if k.Suspended {
		c.State().Suspend()
	}
	c.State().Continue(k.Progress)
	c.asks = k.Asks
	c.beginRound(k.Round, k.Marks)
	c.widen(k.Window)
	return c
}

// adoptConsumer adds a consumer of another leader, or one that this leader has given up.
func (a *agent) adoptConsumer(q *shard.Queue, k *shardrpc.Registration) *consumer {
	c, err := a.addConsumer(q, k.Consumer, k.Order, k.Options, k.Stopped)
	if err != nil {
		if !errors.Is(err, claim.ErrLost) && !errors.Is(err, shardrpc.ErrGroupLost) {
			a.service.shard.Store().Logger().Warn("cannot continue a consumer of a peer", "vhost", q.VirtualHost(), "queue", q.Name(), "error", err)
		}
		return nil
	}
	if c.State().Active() && !k.Browse {
		q.Removal().SetHadConsumer(true)
	}
	if k.Locks { // its node does not know which items it has
		q.Items().EndRestore()
	}
	c.State().Adopt(k.Runs, k.NextTag)
	return c
}

// releaseAbandoned frees the claims whose tenures the catalogue, which is current, does not list: no fence will come for them. A cluster
// has such claims after it was forced from a member whose catalogue was behind.
func (v *service) releaseAbandoned(now int64, leases visibility.Leases) {
	for _, c := range v.shard.Replica.Members.Claims.All() {
		if !slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.Member == c.Member && l.Tenure() == c.Lease }) {
			v.write(now, &record.Release{Claim: c})
		}
	}
}
