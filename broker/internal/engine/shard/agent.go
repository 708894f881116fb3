package shard

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// carryOut carries out an admitted request. Its refusals are known when it returns, except for those of a log without room.
func (a *agent) carryOut(now int64, e *shardrpc.Envelope) {
	if l, ok := e.Request.(*shardrpc.Leased); ok && a.fenced(l.Lease) {
		a.refuse(wholeRequest, reasonFenced)
		return
	}
	switch r := shardrpc.Unwrap(e.Request).(type) {
	case *shardrpc.Change:
		a.change(now, r)
	case *shardrpc.Enqueue:
		reply := &agentReply{a}
		(&enqueueOp{reply: reply, items: a.itemsOf(r), whole: true}).Run(a.service.shard, now)
		reply.agent = nil
	case *shardrpc.Retain:
		a.retain(now, r)
	case *shardrpc.Part:
		a.part(now, r)
	case *shardrpc.Write:
		a.write(now, r.Record)
	case *shardrpc.Update:
		a.update(now, r)
	case *shardrpc.Register:
		if r.Epoch == e.Epoch {
			a.register(now, r)
		}
	case *shardrpc.Call:
		if r.Epoch == e.Epoch {
			(&remoteCall{agent: a, Call: r}).run(now)
		}
	}
}

// fenced reports whether a lease of the agent's member has ended.
func (a *agent) fenced(lease uint64) bool {
	return a.service.admission.Fenced(sequence.Fence{Member: a.watermark.Member, Lease: lease})
}

// agentReply is the Reply of the request that an agent is carrying out. Afterwards the agent is nil: later refusals follow from a
// refused entry, which the service handles as a whole.
type agentReply struct{ agent *agent }

func (r *agentReply) Refuse(q *Queue, token uint64, err error) {
	if r.agent != nil {
		r.agent.refuse(token, reasonOf(q, err))
	}
}

func (*agentReply) Done() {}

// itemsOf returns the items of a request with the queues of this node. Their tokens are their indexes plus one. Delayed ones are counted.
func (a *agent) itemsOf(r *shardrpc.Enqueue) []Enqueue {
	s := a.service.shard
	items := make([]Enqueue, 0, len(r.Items))
	var q *Queue
	for i := range r.Items {
		from := &r.Items[i]
		if q == nil || q.id != from.Queue {
			q = s.liveQueue(from.Queue)
		}
		it := Enqueue{Message: from.Message, Queue: q, QoS: from.QoS, Share: from.Share, Dedup: from.Dedup, Token: uint64(i + 1)}
		if from.Delay != nil {
			h := s.store.host(r.Host.Name)
			if h == nil {
				continue // it was deleted
			}
			h.delayed.Add(1)
			it.Delay = &Delay{Host: h, Due: from.Delay.Due, ExtraKeys: from.Delay.ExtraKeys}
		}
		items = append(items, it)
	}
	return items
}

func (a *agent) retain(now int64, r *shardrpc.Retain) {
	s, m := a.service.shard, r.Message
	h := s.store.host(r.Host.Name)
	if h == nil {
		return // it was deleted
	}
	o := h.newRetainOp(m, Staging{version: h.retained.Stage(m.Topic(), m)}, wholeRequest, noReply{})
	if o.Run(s, now); o.overLimit && r.Reports {
		a.refuse(wholeRequest, reasonUnretained)
	}
}

func (a *agent) part(now int64, r *shardrpc.Part) {
	s := a.service.shard
	o := &partOp{part: &Part{Shard: s, IsMove: r.IsMove, IgnoreLimits: r.IgnoreLimits}, done: make(chan error, 1)}
	if r.Prepares {
		o.prepare = &preparedPart{id: r.ID, coordinator: r.Coordinator}
	}
	for _, it := range a.itemsOf(&r.Enqueue) {
		if it.Delay != nil {
			o.part.Delays = append(o.part.Delays, it)
		} else if it.Queue != nil {
			o.part.Items = append(o.part.Items, it)
		}
	}
	release, err := a.locate(r, o.part)
	if err == nil && (r.Coordinator < 0 || r.Coordinator >= len(s.store.shards) || len(r.Reject) > 0 && s.level < feature.Claims) {
		err = errAborted
	}
	if err == nil {
		err = o.admit(s)
	}
	if err != nil {
		o.refuse(err)
		a.refusePart(o.part, err)
	} else {
		o.write(s, now)
	}
	release()
}

func (a *agent) refusePart(p *Part, err error) {
	var full *noRoomError
	if !errors.As(err, &full) {
		a.refuse(wholeRequest, reasonOf(nil, err))
		return
	}
	i := slices.IndexFunc(p.Items, func(it Enqueue) bool { return it.Queue == full.queue })
	a.refuse(p.Items[i].Token, reasonOf(full.queue, err))
}

// locate adds settlements to a part. It fails if a delivery has gone to another consumer since, or is settled. The caller calls release
// when the part is written or refused.
func (a *agent) locate(r *shardrpc.Part, p *Part) (release func(), err error) {
	var releases []func()
	for k, settlement := range slices.Concat(r.Settle, r.Reject) {
		outcome := queue.Accept
		if k >= len(r.Settle) {
			outcome = queue.Reject
		}
		q := a.service.shard.liveQueue(settlement.Queue)
		for i := 0; q != nil && i < len(settlement.Runs); i++ {
			n, done := q.state.Locate(a.holder(q, settlement.Consumer), settlement.Runs[i], func(c *queue.Consumer, tags Range) {
				p.Settle = append(p.Settle, Settlement{Consumer: &Consumer{queue: q, state: c}, Outcome: outcome, Ranges: []Range{tags}})
			})
			if releases = append(releases, done); n < int(settlement.Runs[i].Length) {
				err = errRevoked
			}
			q.shard.touch(q)
		}
	}
	return func() {
		for _, done := range releases {
			done()
		}
	}, err
}

// holder returns the state of a consumer of a queue; nil if the agent has none such.
func (a *agent) holder(q *Queue, id uint64) *queue.Consumer {
	if c := a.consumers[id]; c != nil && c.queue == q {
		return c.state
	}
	return nil
}

func (a *agent) write(now int64, rec record.Record) {
	s := a.service.shard
	switch rec := rec.(type) {
	case *record.Decide:
		if err := s.admitDecision(rec.ID); err != nil {
			a.refuse(wholeRequest, reasonAborted)
			return
		}
	case *record.Abort, *record.Resolve, *record.Forget, *record.Complete:
	default:
		a.refuse(wholeRequest, reasonOther)
		return
	}
	a.service.write(now, rec)
	if a.unwritten { // the client waits, also if there was nothing to write
		s.Hurry()
	}
}

// update changes a consumer, and settles its deliveries even if the agent does not have it.
func (a *agent) update(now int64, u *shardrpc.Update) {
	s, c := a.service.shard, a.consumers[u.Consumer]
	if u.Waits {
		s.Hurry()
	}
	if _, leaves := u.Change.(queue.RemoveConsumer); leaves {
		defer delete(a.consumers, u.Consumer)
	}
	q := s.liveQueue(u.Queue)
	if q == nil || c != nil && c.queue != q {
		return
	}
	if c != nil && u.Round != 0 {
		undone := q.state.Rewind(c.state, u.NextTag)
		if c.sink.(*agentSink).beginRound(c, u.Round, u.Marks); undone {
			q.state.KeepOrder(marksOf)
		}
	}
	if u.Uses {
		q.setHadConsumer(true)
	}
	if u.Receives {
		a.receive(now, q, u)
	} else {
		a.settle(q, u)
	}
	if c == nil {
		q.state.Pump(now)
	} else {
		c.sink.(*agentSink).follow(c, u)
		task{consumer: c, change: u.Change}.run(q, now)
	}
	q.finishStep()
}

// receive is markReceived for deliveries that the agent's consumer may not hold.
func (a *agent) receive(now int64, q *Queue, u *shardrpc.Update) {
	for _, run := range u.Runs {
		_, done := q.state.Locate(a.holder(q, u.Consumer), run, func(c *queue.Consumer, tags Range) { q.state.Receive(c, tags.From, tags.To) })
		done()
	}
	q.writeReceived(now, func(error) {})
}

// settle refuses an update that ends deliveries for good if one of them has gone to another consumer since, or is settled.
// The others take effect.
func (a *agent) settle(q *Queue, u *shardrpc.Update) {
	var annotate queue.AnnotateFunc
	if u.Annotations != nil {
		annotate = func(old []byte) []byte { return q.host.store.options.Annotate(old, u.Annotations) }
	}
	holder, all := a.holder(q, u.Consumer), true
	for _, run := range u.Runs {
		all = q.state.SettleRun(holder, run, u.Outcome, annotate) && all
	}
	if !all && (u.Outcome == queue.Accept || u.Outcome == queue.Reject) {
		a.refuse(wholeRequest, reasonRevoked)
	}
}

// addConsumer adds a consumer without a window. One that is stopped takes no messages, and so excludes no other.
func (a *agent) addConsumer(q *Queue, id, order uint64, o shardrpc.Options, stopped bool) (*Consumer, error) {
	if o.Lease != 0 && a.fenced(o.Lease) {
		return nil, ErrClaimLost
	}
	r := &addConsumer{
		consumer: &Consumer{queue: q, sink: &agentSink{agent: a, id: id, order: order}},
		options: ConsumerOptions{
			Limit: o.Limit, Priority: o.Priority, Exclusive: o.Exclusive, Credited: o.Credited, Passive: o.Passive || stopped,
			Discard: o.Discard, Browse: o.Browse,
		},
		tentative: true,
	}
	if o.Selector != nil {
		if r.options.Select, r.err = q.host.store.options.CompileSelector(o.Selector); r.err != nil {
			return nil, r.err
		}
	}
	if r.handle(q, 0); r.err != nil {
		return nil, r.err
	}
	a.consumers[id] = r.consumer
	return r.consumer, nil
}

// remove ends a consumer.
func (a *agent) remove(now int64, id uint64, o queue.Outcome) {
	c := a.consumers[id]
	if delete(a.consumers, id); !c.queue.closed {
		task{consumer: c, change: queue.RemoveConsumer{Outcome: o}}.run(c.queue, now)
		c.queue.finishStep()
	}
}
