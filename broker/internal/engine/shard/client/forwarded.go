package client

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// forwarded is the transport of a cluster. It sends requests through the shardrpc.Client of their shard.
type forwarded struct{}

// enqueue sends the items in requests that each fit into an entry. The shardrpc.Client numbers a request, and sends it to the member
// that has last announced itself as the leader, until it has an outcome.
// The leader's service admits it once, and calls agent.carryOut with it. The callback gets the outcome after the commit.
func (forwarded) enqueue(s *Shard, c *Claim, items []shard.Enqueue, reply shard.Reply) {
	s.forward(c, items, reply, nil)
}

// forward is forwarded.enqueue. Retries may be nil.
func (s *Shard) forward(c *Claim, items []shard.Enqueue, reply shard.Reply, retries *Retries) {
	if len(items) == 0 {
		local{}.enqueue(s, c, items, reply)
		return
	}
	if err := s.awaitPassagesOf(items, keepPermits); err != nil {
		s.finishEnqueue(items, reply, nil, err)
		reply.Done()
		return
	}
	left := new(atomic.Int64) // items without an outcome
	left.Store(int64(len(items)))
	for len(items) > 0 {
		part := items[:entryLength(items)]
		items = items[len(part):]
		r := s.store.requestOf(part)
		done := func(refusals []sequence.Refusal, err error) {
			s.finishEnqueue(part, reply, refusals, err)
			if left.Add(-int64(len(part))) == 0 {
				reply.Done()
			}
		}
		if retries == nil {
			s.rpc.Publish(s.under(c, &r), done)
		} else {
			retries.publish(&attempt{shard: s, claim: c, request: r, done: done})
		}
	}
}

// entryLength returns how many of the items fill an entry. The items of one message stay together.
func entryLength(items []shard.Enqueue) int {
	size := 0
	for i := range items {
		if i == 0 || items[i].Message != items[i-1].Message {
			if size >= commit.MaxEntry {
				return i
			}
			size += items[i].Message.Size()
		}
		size += itemBytes
	}
	return len(items)
}

// itemBytes is about how many bytes an entry has for an item, beside its message.
const itemBytes = 32

func (st *Store) requestOf(items []shard.Enqueue) shardrpc.Enqueue {
	r := shardrpc.Enqueue{Items: make([]shardrpc.Item, len(items))}
	for i := range items {
		from, to := &items[i], &r.Items[i]
		*to = shardrpc.Item{Message: from.Message, QoS: from.QoS, Share: from.Share, Dedup: from.Dedup}
		if from.Queue != nil {
			to.Queue = from.Queue.Identity()
		}
		if d := from.Delay; d != nil {
			to.Delay = &shardrpc.Delay{Due: d.Due, ExtraKeys: d.ExtraKeys}
			if r.Host.Name == "" {
				r.Host = st.reference(d.Host)
			}
		}
	}
	return r
}

// finishEnqueue reports the refused items of a request.
func (s *Shard) finishEnqueue(items []shard.Enqueue, reply shard.Reply, refusals []sequence.Refusal, err error) {
	shard.UncountDelays(items) // each replica counts the delayed messages that it stores
	for _, r := range refusals {
		if r.Token == shardrpc.WholeRequest || r.Token > uint64(len(items)) {
			err = s.errorOf(nil, r.Reason)
		} else {
			it := &items[r.Token-1]
			reply.Refuse(it.Queue, it.Token, s.errorOf(it.Queue, r.Reason))
		}
	}
	for i := 0; err != nil && i < len(items); i++ {
		reply.Refuse(items[i].Queue, items[i].Token, err)
	}
}

// errorOf returns the error for a refusal by the leader; q is the queue that has refused, or nil.
func (s *Shard) errorOf(q *shard.Queue, r shardrpc.Reason) error {
	switch {
	case r == shardrpc.ReasonNoSpace:
		s.store.Pressure().HandleRefusal(journal.ErrFull)
		return shard.Unavailable(journal.ErrFull)
	case r == shardrpc.ReasonTooLarge:
		return shard.Unavailable(journal.ErrTooLarge)
	case r == shardrpc.ReasonAborted:
		return shard.ErrAborted
	case r == shardrpc.ReasonRevoked:
		return shard.ErrRevoked
	case r == shardrpc.ReasonLockLost:
		return shardrpc.ErrLockLost
	case r == shardrpc.ReasonConflict:
		return shardrpc.ErrConflict
	case r == shardrpc.ReasonMemberLeft:
		return shard.ErrMemberLeft
	case r == shardrpc.ReasonFenced:
		return ErrClaimLost
	case r == shardrpc.ReasonDeleted:
		return errcode.Errorf(errcode.NotFound, "the vhost was deleted")
	case r == shardrpc.ReasonUnforwarded:
		return ErrUnforwarded
	case q != nil && (r == shardrpc.ReasonFull || r == shardrpc.ReasonSealed):
		return queue.ErrNoRoom(q.Name(), r == shardrpc.ReasonSealed)
	}
	return errcode.Errorf(errcode.Unavailable, "the leader of shard %d has refused the request", s.Number())
}

// outcome returns the error of a request without items.
func (s *Shard) outcome(refusals []sequence.Refusal, err error) error {
	if len(refusals) > 0 {
		return s.errorOf(nil, refusals[0].Reason)
	}
	return err
}

// reference returns the name by which another node finds a virtual host.
func (st *Store) reference(h *state.Host) shardrpc.Host {
	return shardrpc.Host{Name: h.Name(), Revision: st.Options.Revision()}
}

func (forwarded) stage(h *Host, _ *message.Message) Staging {
	h.store.cluster.retained.staged.Add(1)
	return Staging{write: h.store.cluster.barrier.BeginWrite(), lease: h.store.cluster.lease.Load()}
}

// A retainer is the publisher of a retained message that was routed under a lease. The message must not be stored under a later lease:
// a subscription may have passed the barrier in between, and would get neither the message nor its retained copy.
type retainer struct {
	claim   *Claim
	cluster *cluster
	lease   uint64
}

func (r retainer) IsVoid() bool { return r.claim.IsVoid() || r.cluster.lease.Load() != r.lease }

func (forwarded) retain(h *Host, c *Claim, m *message.Message, staging Staging, token uint64, reply shard.Reply) {
	s := h.store.ShardFor(h.Name(), m.Topic())
	r := &shardrpc.Retain{Host: s.store.reference(h.State()), Message: m, Reports: staging.reports}
	request := s.under(c, r)
	if leased, ok := request.(*shardrpc.Leased); ok {
		leased.Claim = retainer{c, s.store.cluster, staging.lease}
	}
	s.rpc.Publish(request, func(refusals []sequence.Refusal, err error) {
		if err = s.outcome(refusals, err); len(refusals) > 0 && refusals[0].Reason == shardrpc.ReasonUnretained {
			err = h.ErrTooManyRetained()
		}
		if err != nil {
			reply.Refuse(nil, token, err)
		}
		s.store.cluster.retained.note(s.Number(), s.rpc.Applied())
		s.store.cluster.endWrite(staging.write)
		reply.Done()
	})
}

func (forwarded) writePart(p *Part, prepare *state.Part, done chan<- error) {
	s, items := p.Shard, append(p.Items[:len(p.Items):len(p.Items)], p.Delays...)
	if err := s.awaitPassagesOf(items, endPermits); err != nil {
		shard.UncountDelays(items)
		done <- err
		return
	}
	r := &shardrpc.Part{Enqueue: s.store.requestOf(items), IsMove: p.IsMove, IgnoreLimits: p.IgnoreLimits}
	if prepare != nil {
		r.Prepares, r.ID, r.Coordinator = true, prepare.ID, prepare.Coordinator
	}
	for _, settlement := range p.Settle {
		if settlement.Consumer == nil {
			r.Unlock = append(r.Unlock, shardrpc.LockedItems{Queue: settlement.Locked.Identity(), Tokens: settlement.Tokens})
			continue
		}
		list := &r.Settle
		if settlement.Outcome == queue.Reject {
			list = &r.Reject
		}
		*list = append(*list, settlement.Consumer.remote.Settlement(settlement.Ranges))
	}
	s.rpc.Send(r, func(refusals []sequence.Refusal, err error) {
		shard.UncountDelays(items)
		if err == nil && wasAdmitted(refusals) {
			p.withdraw()
		}
		if len(refusals) == 1 && refusals[0].Token != shardrpc.WholeRequest && refusals[0].Token <= uint64(len(p.Items)) {
			done <- shard.ErrTransactionFull(items[refusals[0].Token-1].Queue, refusals[0].Reason == shardrpc.ReasonSealed)
			return
		}
		done <- s.outcome(refusals, err)
	})
}

// wasAdmitted reports whether the leader has tried to write a part with these refusals.
func wasAdmitted(refusals []sequence.Refusal) bool {
	return len(refusals) == 0 || refusals[0].Reason == shardrpc.ReasonNoSpace || refusals[0].Reason == shardrpc.ReasonTooLarge
}

// withdraw takes the deliveries of an admitted part from their consumers, as the leader has. After a rollback they are in their queues.
func (p *Part) withdraw() {
	for _, settlement := range p.Settle {
		if settlement.Consumer != nil {
			settlement.Consumer.remote.Withdraw(settlement.Ranges)
		}
	}
}

func (forwarded) write(s *Shard, c *Claim, rec record.Record, done func(error)) {
	var finish func([]sequence.Refusal, error)
	if done != nil {
		finish = func(refusals []sequence.Refusal, err error) { done(s.outcome(refusals, err)) }
	}
	s.rpc.Send(s.under(c, &shardrpc.Write{Record: rec}), finish)
}

func (forwarded) call(q *Queue, c shardrpc.Call) (r shard.Result, err error) {
	if c.Operation.IsOrdered() {
		if err := q.Shard().awaitPassages(q, keepPermits); err != nil {
			return r, err
		}
	}
	c.Queue = q.Identity()
	call := func() (shardrpc.Result, error) { return q.Shard().rpc.Call(c) }
	if c.Operation.AwaitsDeletion() {
		r.Result, err = q.unlessBusy(call)
		return r, err
	}
	switch r.Result, err = call(); {
	case c.Operation == shardrpc.Lock && r.Gone:
		err = q.awaitEnd()
	case r.Busy:
		again := make(chan struct{})
		crash.AfterFunc(busyInterval, func() { close(again) })
		r.Unlocked = again
	}
	return r, err
}

func (forwarded) startWork(q *Queue, c shardrpc.Call, done func(*shardrpc.Result)) {
	c.Queue = q.Identity()
	q.Shard().rpc.Start(c, done)
}

func (forwarded) join(q *Queue, c *Consumer, o shard.ConsumerOptions) (bool, error) {
	c.remote = q.Shard().rpc.NewConsumer(q.Identity(), o.Sink, o.Options, o.NoAck, o.Flow)
	r, err := q.unlessBusy(c.remote.Join)
	return !r.Gone, err
}

// attach asks this node's replica about the waiting messages: it has them all, since the caller holds the session.
func (forwarded) attach(q *Queue, c *Consumer, o shard.ConsumerOptions, recheck func() bool) (bool, error) {
	if recheck() {
		q.Unwrap().SessionQueue().RecheckAndWait()
	}
	held := q.Session().Claim.Load()
	o.Lease = held.Tenure()
	c.remote = q.Shard().rpc.NewConsumer(q.Identity(), o.Sink, o.Options, false, nil)
	r, err := c.remote.JoinUnder(held)
	return !r.Gone, err
}

func (forwarded) inspect(q *Queue, fn func(shardrpc.Sink, bool, queue.ConsumerState)) {
	q.Shard().rpc.Inspect(q.Identity(), fn)
}

// busyInterval is how often a node asks again about a queue that is locked for deletion.
const busyInterval = 10 * time.Millisecond

// unlessBusy repeats a call while the queue is locked for deletion.
func (q *Queue) unlessBusy(call func() (shardrpc.Result, error)) (r shardrpc.Result, err error) {
	for deadline := time.Now().Add(shardrpc.Timeout); time.Now().Before(deadline); time.Sleep(busyInterval) {
		switch r, err = call(); {
		case err == nil && r.Gone:
			return r, q.awaitEnd()
		case err != nil || !r.Busy:
			return r, err
		}
	}
	return r, errcode.Errorf(errcode.Unavailable, "the deletion of queue '%s' in vhost '%s' does not end: try again", q.Name(), q.VirtualHost())
}

// awaitEnd waits until this node has removed a queue that its leader has deleted, so that its name is free here, too.
func (q *Queue) awaitEnd() error {
	for deadline := time.Now().Add(shardrpc.Timeout); !q.Ended(); time.Sleep(time.Millisecond) {
		if q.Shard().store.Stopping() {
			return errcode.ErrClosed
		}
		if time.Now().After(deadline) {
			return errcode.Errorf(errcode.Unavailable, "queue '%s' in vhost '%s' was deleted, and this node's catalogue is behind", q.Name(), q.VirtualHost())
		}
	}
	return nil
}

func (forwarded) change(ctx context.Context, s *Shard, c *Claim, h *Host, records ...record.Record) error {
	return s.change(ctx, c, shardrpc.NewChange(s.store.reference(h.State()), records...))
}

func (t forwarded) begin(ctx context.Context, s *Shard, c *Claim, h *Host, records ...record.Record) (*shard.RecordOp, error) {
	return nil, t.change(ctx, s, c, h, records...)
}

func (forwarded) decideWill(s Session, o *shard.WillOp) error {
	own := s.Queue().Shard()
	r := shardrpc.NewChange(own.store.reference(s.Session.Queue().Host))
	if o.Next != nil {
		r = shardrpc.NewChange(r.Host, &record.KeepWill{Will: *o.Next})
		o.Made = new(state.Will) // a holder has one will at most, so the leader needs no name for it
	}
	r.Will = &shardrpc.Will{Queue: s.Queue().Identity(), Event: uint8(o.Event)}
	o.Discarded = s.HasWill() // the holder cannot tell whether the leader discards the will or publishes it
	return own.change(context.Background(), s.Claim(), r)
}

func (forwarded) awaitDue(ctx context.Context, s *Shard) {
	published := make(chan struct{})
	s.rpc.Start(shardrpc.Call{Operation: shardrpc.AwaitWills}, func(*shardrpc.Result) { close(published) }) // after an error the client goes on without its will
	select {
	case <-published:
	case <-ctx.Done():
	}
}

// under returns a request that takes effect only while a claim is not lost; without a claim, the request itself.
func (s *Shard) under(c *Claim, r shardrpc.Request) shardrpc.Request {
	if c == nil {
		return r
	}
	c.Use(s.Number())
	return &shardrpc.Leased{Lease: c.Tenure(), Request: r, Claim: c}
}

// change has the leader make a change under a claim, and returns when this node's replica has it.
func (s *Shard) change(ctx context.Context, c *Claim, r *shardrpc.Change) error {
	done := make(chan error, 1)
	s.rpc.Send(s.under(c, r), func(refusals []sequence.Refusal, err error) { done <- s.outcome(refusals, err) })
	select {
	case err := <-done:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return errcode.Wrapf(errcode.Unavailable, shard.ErrUnknownOutcome, "shard %d does not respond: check the members of the cluster", s.Number())
	}
	return s.AwaitApplied(ctx, s.rpc.Applied())
}
