package sim

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// publisher is a connection that publishes. It routes each message when it arrives, and hands over the whole batch. A slow one
// pauses between any two steps, while the rest of its process runs, and meanwhile routes only the messages that follow an answer.
type publisher struct {
	batch   []*message
	lease   uint64 // as noted before the first message was routed
	checked bool   // the routes may be handed over
	slow    bool   // it pauses
	paused  int64  // until when
}

const (
	maxBatch = 16
	// maxRequests is how many requests to a shard may wait before the clients of a node are held back.
	maxRequests = 8
)

func (a *router) eagerness(group, _ int) int {
	if a.senders[group].Len() >= maxRequests {
		return 0
	}
	return (10 + a.w.settings.load) / len(a.shards)
}

func (a *router) act(group int) {
	if a.w.chance(15) {
		a.useClaim(group)
	} else if a.w.chance(10) {
		a.changeSubscription(a.w.rng.IntN(subscriptions))
	} else if p := &a.clients[a.w.rng.IntN(len(a.clients))]; a.w.now >= p.paused {
		a.publish(p)
	}
}

// publish routes the next message of a publisher.
func (a *router) publish(p *publisher) {
	if len(p.batch) == 0 {
		p.lease = a.lease()
	}
	if p.lease == 0 || p.checked || len(p.batch) == maxBatch {
		return
	}
	m := a.newMessage()
	m.routes, p.batch = a.routes, append(p.batch, m)
	a.mayPause(p)
}

func (a *router) mayPause(p *publisher) {
	if w := a.w; p.slow && w.chance(70) {
		p.paused = max(w.now, a.routesHang) + w.between(0, 2000)
	}
}

// continuePublisher takes the next step of a batch.
func (a *router) continuePublisher(p *publisher) {
	switch {
	case len(p.batch) == 0 || a.w.now < p.paused && !a.w.weather.ended:
	case p.checked:
		a.handOver(p.batch, p.lease)
		*p = publisher{slow: p.slow}
	case a.covered(p.lease):
		p.checked = true
		a.mayPause(p)
	case a.lease() != 0:
		a.w.report["batches routed again"]++
		p.lease = a.lease()
		for _, m := range p.batch {
			m.routes = a.routes
		}
	}
}

// covered reports whether routes that were found under a lease may be used.
func (a *router) covered(noted uint64) bool {
	switch c := a.w.o.InjectedBugs; {
	case c.CheckLeaseEarly:
		return true
	case c.IgnoreLeaseNumber:
		return a.lease() != 0
	}
	return a.holder.Validity().Covers(noted, a.now())
}

// handOver gives each shard one request. A message without a route is confirmed at once, which is right only if the clock is.
func (a *router) handOver(batch []*message, lease uint64) {
	for group := range a.shards {
		var part []*message
		for _, m := range batch {
			if m.routes&^m.decided&a.inGroup(group) != 0 {
				part = append(part, m)
				m.parts++
			}
		}
		if part != nil {
			a.submit(group, &request{messages: part, routed: lease})
		}
	}
	for _, m := range batch {
		if m.parts == 0 && lease > a.suspended {
			a.finished(m)
		}
	}
}

func (a *router) changeSubscription(session int) {
	if s := &a.subscriptions[session]; a.lease() != 0 && a.w.now >= s.rests && a.free(s) {
		*s = subscription{on: !s.on, changed: a.event(), through: a.process}
		a.submit(session%len(a.shards), &request{session: session, on: s.on})
	}
}

// submit queues a request. Its size is made up, so that a few fill the window.
func (a *router) submit(group int, q *request) {
	q.serial, a.requests = uint64(len(a.requests)), append(a.requests, q)
	a.senders[group].Add(q, len(q.messages)<<19)
}

// done gets the outcome of a request.
func (a *router) done(group int, q *request, refusals []sequence.Refusal) {
	switch a.answered(q, refusals); {
	case q.claim != nil:
		q.claim.index = cmp.Or(q.claim.index, q.index)
	case q.messages != nil:
		a.partDone(group, q, refusals)
	case !q.on && a.w.o.InjectedBugs.RemoveAtOnce:
		a.acknowledge(q)
	default:
		a.barrier.Add(visibility.Position{Source: uint64(group), Number: q.index}, q)
		a.passBarrier()
	}
}

// partDone ends the messages whose last request has its outcome, or has them routed again.
func (a *router) partDone(group int, q *request, refusals []sequence.Refusal) {
	stale := len(refusals) > 0 && refusals[0].Reason == staleRoutes
	for _, r := range refusals {
		m := q.messages[r.Token]
		m.stale, m.refused = m.stale || stale, m.refused || !stale
	}
	for _, m := range q.messages {
		if !stale {
			m.decided |= a.inGroup(group)
		}
		switch m.parts--; {
		case m.parts > 0:
		case m.stale:
			a.w.report["messages with stale routes"]++
			m.stale, a.returned = false, append(a.returned, m)
		default:
			a.finished(m)
		}
	}
}

// routeReturned publishes messages again that had stale routes.
func (a *router) routeReturned() {
	if lease, n := a.lease(), min(len(a.returned), maxBatch); lease != 0 {
		batch := a.returned[:n]
		for _, m := range batch {
			m.routes = a.routes
		}
		a.returned = a.returned[n:]
		a.handOver(batch, lease)
	}
}

// acknowledge sends a SUBACK or an UNSUBACK. Its client publishes at once, through every node.
func (a *router) acknowledge(q *request) {
	w := a.w
	w.report["passed barriers"]++
	s := &a.subscriptions[q.session]
	s.through, s.rests = nil, w.now+pick[int64](w.rng, 0, 0, 2000, 10_000)
	for _, n := range w.nodes {
		if n.process != nil && w.now >= n.paused && !w.weather.ended {
			other := n.process.app.(*router)
			other.publish(&other.clients[0])
			other.publish(&other.clients[w.rng.IntN(len(other.clients))])
		}
	}
}
