package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// local is the transport to a shard that this node leads, and to transient queues. It passes requests in memory.
type local struct{}

func (local) enqueue(s *Shard, _ *Claim, items []shard.Enqueue, reply shard.Reply) {
	s.Post(&shard.EnqueueOp{Items: items, Reply: reply})
}

func (local) stage(h *Host, m *message.Message) Staging {
	return Staging{version: h.Retained().Stage(m.Topic(), m)}
}

func (local) retain(h *Host, _ *Claim, m *message.Message, staging Staging, token uint64, reply shard.Reply) {
	o := &shard.RetainOp{Host: h.Host, Message: m, Version: staging.version, Reply: reply, Token: token, Reports: staging.reports}
	h.store.ShardFor(h.Name(), m.Topic()).Post(o)
}

func (local) writePart(p *Part, prepare *state.Part, done chan<- error) {
	o := &shard.PartOp{Part: &p.Part, Settle: p.PassOn, Prepare: prepare, Done: done}
	for _, s := range p.Settle {
		if s.Consumer == nil {
			o.Settle = append(o.Settle, shard.Settlement{Queue: s.Locked.Unwrap(), Locks: s.Tokens})
		} else {
			o.Settle = append(o.Settle, s.Consumer.local.Settlement(s.Outcome, s.Ranges))
		}
	}
	p.Shard.Post(o)
}

func (local) write(s *Shard, _ *Claim, rec record.Record, done func(error)) {
	o := &shard.RecordOp{Records: []record.Record{rec}, Done: done}
	switch rec := rec.(type) {
	case *record.Complete:
		o.Durability = s.store.Durability()
	case *record.Abort:
		o.Admit = func() error { return s.AdmitAbort(rec.ID) }
	case *record.Decide:
		o.Admit = func() error { return s.AdmitDecision(rec.ID) }
		o.Done = func(err error) {
			if err == nil && !s.Replica.Transactions.Decided[rec.ID] {
				err = shard.ErrAborted
			}
			done(err)
		}
	}
	s.Post(o)
}

func (local) call(q *Queue, c shardrpc.Call) (shard.Result, error) { return q.Unwrap().Call(c) }

func (local) startWork(q *Queue, c shardrpc.Call, done func(*shardrpc.Result)) {
	q.Unwrap().StartWork(c, done)
}

func (local) join(q *Queue, c *Consumer, o shard.ConsumerOptions) (bool, error) {
	c.local = new(shard.Consumer)
	return q.Unwrap().Join(c.local, o)
}

func (local) attach(q *Queue, c *Consumer, o shard.ConsumerOptions, recheck func() bool) (bool, error) {
	c.local = new(shard.Consumer)
	return q.Unwrap().SessionQueue().Attach(c.local, o, recheck)
}

func (local) inspect(q *Queue, fn func(shardrpc.Sink, bool, queue.ConsumerState)) {
	q.Unwrap().Inspect(fn)
}

func (t local) change(ctx context.Context, s *Shard, c *Claim, h *Host, records ...record.Record) error {
	_, err := t.begin(ctx, s, c, h, records...)
	return err
}

// begin may return the error of ctx although the records are committed later.
func (local) begin(ctx context.Context, s *Shard, _ *Claim, h *Host, records ...record.Record) (*shard.RecordOp, error) {
	o := &shard.RecordOp{Host: h.State(), Records: records}
	select {
	case err := <-s.Send(o):
		return o, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// decideWill has no context that could end it: until the outcome is known, no other decision about the will is possible.
func (local) decideWill(s Session, o *shard.WillOp) error {
	s.Deciding.Lock()
	defer s.Deciding.Unlock()
	o.Session, o.Done = s.Session, make(chan error, 1)
	s.Queue().Shard().Post(o)
	return <-o.Done
}

func (local) awaitDue(ctx context.Context, s *Shard) { s.AwaitDue(ctx) }
