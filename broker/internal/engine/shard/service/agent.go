package service

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// carryOut carries out a request of any node, on the shard's goroutine, after agent.admit has found it to be the node's next. Its
// refusals are known when it returns, unless the log has no room.
func (a *agent) carryOut(now int64, e *shardrpc.Envelope) {
	if l, ok := e.Request.(*shardrpc.Leased); ok && a.hasEnded(l.Lease) {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonFenced)
		return
	}
	switch r := shardrpc.Unwrap(e.Request).(type) {
	case *shardrpc.Change:
		a.change(now, r)
	case *shardrpc.Enqueue:
		reply := &agentReply{a}
		(&shard.EnqueueOp{Reply: reply, Items: a.itemsOf(r), Whole: true}).Run(a.service.shard, now)
		reply.agent = nil
		a.markAgain(now, r)
	case *shardrpc.Retain:
		a.retain(now, r)
	case *shardrpc.Edit:
		a.edit(now, r)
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

// hasEnded reports whether a tenure of the agent's member has ended.
func (a *agent) hasEnded(tenure uint64) bool {
	return tenure == shardrpc.LostTenure || a.service.admission.Ended(a.watermark.Member, tenure)
}

// agentReply is the Reply of the request that an agent is carrying out. Afterwards the agent is nil: later refusals follow from a
// refused entry, which the service handles as a whole.
type agentReply struct{ agent *agent }

func (r *agentReply) Refuse(q *shard.Queue, token uint64, err error) {
	if r.agent != nil {
		r.agent.refuse(token, reasonOf(q, err))
	}
}

// Done does nothing: the client learns the outcome from its watermark; see service.Flush.
func (*agentReply) Done() {}

// itemsOf returns the items of a request with the queues of this node. Their tokens are their indexes plus one. Delayed ones are counted.
func (a *agent) itemsOf(r *shardrpc.Enqueue) []shard.Enqueue {
	s := a.service.shard
	items := make([]shard.Enqueue, 0, len(r.Items))
	var q *shard.Queue
	for i := range r.Items {
		from := &r.Items[i]
		if q == nil || q.Identity() != from.Queue {
			q = s.Queue(from.Queue)
		}
		it := shard.Enqueue{Message: from.Message, Queue: q, QoS: from.QoS, Share: from.Share, Dedup: from.Dedup, Token: uint64(i + 1)}
		it.Late = q == nil && s.HasEndedEmpty(from.Queue)
		if from.Delay != nil {
			h := s.Store().Host(r.Host.Name)
			if h == nil {
				continue // it was deleted
			}
			h.CountDelayed(1)
			it.Delay = &shard.Delay{Host: h, Due: from.Delay.Due, ExtraKeys: from.Delay.ExtraKeys}
		}
		items = append(items, it)
	}
	return items
}

func (a *agent) retain(now int64, r *shardrpc.Retain) {
	s, m := a.service.shard, r.Message
	h := s.Store().Host(r.Host.Name)
	if h == nil {
		return // it was deleted
	}
	o := &shard.RetainOp{Host: shard.HostOf(h), Message: m, Version: h.Retained().Stage(m.Topic(), m), Reply: shard.NoReply{}}
	if o.Run(s, now); o.OverLimit && r.Reports {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonUnretained)
	}
}

func (a *agent) edit(now int64, r *shardrpc.Edit) {
	s := a.service.shard
	h := s.Store().Host(r.Host.Name)
	if h == nil || h.Deleted() {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonDeleted)
		return
	}
	o := &shard.EditOp{Edit: r, In: h, Member: a.watermark.Member}
	if o.Run(s, now); o.Conflicts {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonConflict)
	}
}

func (a *agent) part(now int64, r *shardrpc.Part) {
	s := a.service.shard
	o := &shard.PartOp{Part: &shard.Part{IsMove: r.IsMove, IgnoreLimits: r.IgnoreLimits}, Done: make(chan error, 1)}
	if r.Prepares {
		o.Prepare = &state.Part{ID: r.ID, Coordinator: r.Coordinator}
	}
	o.Part.Add(a.itemsOf(&r.Enqueue))
	for _, l := range r.Unlock {
		if q := s.Queue(l.Queue); q != nil {
			o.Settle = append(o.Settle, shard.Settlement{Queue: q, Locks: l.Tokens})
		}
	}
	release, err := a.locate(r, o)
	if err == nil && (r.Coordinator < 0 || r.Coordinator >= len(s.Store().Shards())) {
		err = shard.ErrAborted
	}
	if err == nil {
		err = o.Admit(s)
	}
	if err != nil {
		o.Refuse(err)
		a.refusePart(o.Part, err)
	} else {
		o.Write(s, now)
	}
	release()
}

func (a *agent) refusePart(p *shard.Part, err error) {
	var full *shard.TransactionFullError
	if !errors.As(err, &full) {
		a.refuse(shardrpc.WholeRequest, reasonOf(nil, err))
		return
	}
	i := slices.IndexFunc(p.Items, func(it shard.Enqueue) bool { return it.Queue == full.Queue })
	a.refuse(p.Items[i].Token, reasonOf(full.Queue, err))
}

// locate adds settlements to a part. It fails if a delivery has gone to another consumer since, or is settled. The caller calls release
// when the part is written or refused.
func (a *agent) locate(r *shardrpc.Part, p *shard.PartOp) (release func(), err error) {
	var releases []func()
	for k, settlement := range slices.Concat(r.Settle, r.Reject) {
		outcome := queue.Accept
		if k >= len(r.Settle) {
			outcome = queue.Reject
		}
		q := a.service.shard.Queue(settlement.Queue)
		for i := 0; q != nil && i < len(settlement.Runs); i++ {
			n, done := q.Items().Locate(a.holder(q, settlement.Consumer), settlement.Runs[i], func(c *queue.Consumer, tags queue.Range) {
				p.Settle = append(p.Settle, shard.Settlement{Queue: q, Consumer: c, Outcome: outcome, Ranges: []queue.Range{tags}})
			})
			if releases = append(releases, done); n < int(settlement.Runs[i].Length) {
				err = shard.ErrRevoked
			}
			q.Touch()
		}
	}
	return func() {
		for _, done := range releases {
			done()
		}
	}, err
}

// holder returns the state of a consumer of a queue; nil if the agent has none such.
func (a *agent) holder(q *shard.Queue, id uint64) *queue.Consumer {
	if c := a.consumers[id]; c != nil && c.Queue() == q {
		return c.State()
	}
	return nil
}

func (a *agent) write(now int64, rec record.Record) {
	s := a.service.shard
	switch rec := rec.(type) {
	case *record.Decide:
		if err := s.AdmitDecision(rec.ID); err != nil {
			a.refuse(shardrpc.WholeRequest, shardrpc.ReasonAborted)
			return
		}
	case *record.Abort, *record.Resolve, *record.Forget, *record.Complete:
	default:
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonOther)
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
	change := u.Change
	if _, leaves := change.(queue.RemoveConsumer); leaves {
		change = queue.RemoveConsumer{Outcome: queue.Release} // the update settles all that the node knows of; no client has settled the rest
		defer delete(a.consumers, u.Consumer)
	}
	q := s.Queue(u.Queue)
	if q == nil || c != nil && c.Queue() != q {
		return
	}
	if c != nil && u.Round != 0 {
		undone := c.State().Rewind(u.NextTag)
		if u.Progress != nil {
			c.State().Continue(*u.Progress)
		}
		if c.beginRound(u.Round, u.Marks); undone {
			q.Items().KeepOrder(marksOf)
		}
	}
	if u.Uses {
		q.Removal().SetHadConsumer(true)
	}
	if u.Receives {
		a.receive(now, q, u)
	} else {
		a.settle(q, u)
	}
	if c == nil {
		q.Items().Pump(now)
	} else {
		c.follow(u)
		c.ChangeNow(now, change)
	}
	q.FinishStep()
}

// receive is shard.Consumer.Receive for deliveries that the agent's consumer may not hold.
func (a *agent) receive(now int64, q *shard.Queue, u *shardrpc.Update) {
	for _, run := range u.Runs {
		_, done := q.Items().Locate(a.holder(q, u.Consumer), run, func(c *queue.Consumer, tags queue.Range) { c.Receive(tags.From, tags.To) })
		done()
	}
	q.SessionQueue().WriteReceived(now, func(error) {})
}

// settle refuses an update that ends deliveries for good if one of them has gone to another consumer since, or is settled.
// The others take effect.
func (a *agent) settle(q *shard.Queue, u *shardrpc.Update) {
	holder, all := a.holder(q, u.Consumer), true
	for _, run := range u.Runs {
		var annotate queue.AnnotateFunc
		if u.Annotations != nil && q.MayAnnotate(u.Annotations, uint64(run.Length)) {
			annotate = func(old []byte) []byte { return a.service.shard.Store().Options.Annotate(old, u.Annotations) }
		}
		all = q.Items().SettleRun(holder, run, u.Outcome, annotate) && all
	}
	if !all && (u.Outcome.Accepts() || u.Outcome == queue.Reject || u.Outcome == queue.SetAside) {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonRevoked)
	}
}

// addConsumer adds a consumer without a window. A stopped consumer takes no messages, and so excludes no other.
func (a *agent) addConsumer(q *shard.Queue, id, order uint64, o shardrpc.Options, stopped bool) (c *consumer, err error) {
	if o.Lease != 0 && a.hasEnded(o.Lease) {
		return nil, claim.ErrLost
	}
	c = &consumer{agent: a, id: id, order: order}
	options := shard.ConsumerOptions{Options: o, Sink: c, Tentative: true}
	options.Passive = o.Passive || stopped
	if o.Selector != nil {
		if options.Select, err = a.service.shard.Store().Options.CompileSelector(o.Selector); err != nil {
			return nil, err
		}
	}
	if err := q.AddConsumer(&c.Consumer, options); err != nil {
		return nil, err
	}
	a.consumers[id] = c
	return c, nil
}

// remove ends a consumer.
func (a *agent) remove(now int64, id uint64, o queue.Outcome) {
	c := a.consumers[id]
	if delete(a.consumers, id); !c.Queue().Closed() {
		c.ChangeNow(now, queue.RemoveConsumer{Outcome: o})
		c.Queue().FinishStep()
	}
}

// reasonOf returns the reason for an error of the leader; q is the queue that has refused, or nil.
func reasonOf(q *shard.Queue, err error) shardrpc.Reason {
	switch {
	case errors.Is(err, journal.ErrFull):
		return shardrpc.ReasonNoSpace
	case errors.Is(err, journal.ErrTooLarge):
		return shardrpc.ReasonTooLarge
	case errors.Is(err, shard.ErrAborted):
		return shardrpc.ReasonAborted
	case errors.Is(err, shard.ErrRevoked):
		return shardrpc.ReasonRevoked
	case errors.Is(err, shardrpc.ErrLockLost):
		return shardrpc.ReasonLockLost
	case errors.Is(err, shard.ErrMemberLeft):
		return shardrpc.ReasonMemberLeft
	case q == nil, errors.Is(err, shard.ErrUndecided):
		return shardrpc.ReasonOther
	case q.Sealed():
		return shardrpc.ReasonSealed
	}
	return shardrpc.ReasonFull
}
