package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Consumer takes messages from a queue whose owner is on this node. It belongs to a connection of this node, or stands for a
// shardrpc.Consumer. Its methods send requests to the queue's owner, like the methods of a shardrpc.Consumer.
type Consumer struct {
	queue *Queue
	sink  shardrpc.Sink
	state *queue.Consumer // belongs to the queue's owner, except for Revoked
}

// ConsumerOptions are the options of a consumer that concern its queue.
type ConsumerOptions struct {
	shardrpc.Options
	Sink   shardrpc.Sink
	NoAck  bool
	Flow   *queue.Flow
	Select queue.Filter
	// Tentative keeps the consumer from counting for auto-delete; see shardrpc.Update.Uses.
	Tentative bool
}

// ErrRevoked is the error of a consumer whose queue has had another leader since it joined.
var ErrRevoked = errcode.Errorf(errcode.Unavailable, "the leader of the queue has changed: its messages will be delivered again")

// SinkOf returns the sink of a consumer in a queue's state.
func SinkOf(c *queue.Consumer) shardrpc.Sink { return c.Owner.(*room).sink }

// Join sends a request that adds c to the queue, paused. It returns false if the queue is gone.
func (q *Queue) Join(c *Consumer, o ConsumerOptions) (there bool, err error) {
	r, err := (&call{Call: shardrpc.Call{Operation: shardrpc.Join}, consumer: c, options: &o}).send(q)
	return !r.Gone, err
}

// AddConsumer adds c to the queue, paused: a front end first confirms the consumer to its client.
func (q *Queue) AddConsumer(c *Consumer, o ConsumerOptions) error {
	switch {
	case o.Group != 0 && !q.Items().MayJoinGroup(o.Group):
		return shardrpc.ErrGroupLost
	case q.Items().HasExclusiveGroups() && (o.Browse || o.Select != nil):
		return errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' has exclusive groups, whose consumers cannot select or browse", q.name, q.host.Name())
	}
	if !o.Passive && !o.Browse {
		if err := q.admit(o.Exclusive, !o.Tentative); err != nil {
			return err
		}
	}
	c.add(q, o.Sink, queue.ConsumerOptions{
		NoAck: o.NoAck, Passive: o.Passive, Limit: o.Limit, Priority: o.Priority, Flow: o.Flow, Credited: o.Credited,
		Filter: q.selection().filter(o.Select), Discard: o.Discard, Browse: o.Browse, Locks: o.Locks, Group: o.Group, AnyBytes: o.SettlesInBatches,
	})
	return nil
}

func (c *Consumer) add(q *Queue, sink shardrpc.Sink, o queue.ConsumerOptions) {
	c.queue, c.sink, o.Owner = q, sink, (*room)(c)
	c.state = q.Items().AddConsumer(o)
	c.state.Pause(true)
}

// admit lets a further consumer take messages, unless the queue or the consumer is for exclusive use.
func (q *Queue) admit(exclusive, uses bool) error {
	if (q.exclusiveConsumer || exclusive) && q.Items().Consumers.HasActive() {
		return errcode.Errorf(errcode.Refused, "queue '%s' in vhost '%s' in exclusive use", q.name, q.host.Name())
	}
	q.Removal().SetHadConsumer(q.hadConsumer || uses)
	q.exclusiveConsumer = exclusive
	return nil
}

// Inspect sends a request that calls fn for the consumers that get messages without Get.
func (q *Queue) Inspect(fn func(sink shardrpc.Sink, exclusive bool, s queue.ConsumerState)) {
	q.do(func(q *Queue, _ int64) {
		q.Items().Inspect(func(c *queue.Consumer, s queue.ConsumerState) { fn(SinkOf(c), q.exclusiveConsumer, s) })
	})
}

func (q *Queue) cancelConsumers() {
	q.groups().dismissAcceptors()
	q.Items().Consumers.Each(func(c *queue.Consumer) {
		if c.Active() && !q.IsSession() {
			SinkOf(c).Cancelled()
		}
	})
}

// Queue returns the queue that the consumer takes from.
func (c *Consumer) Queue() *Queue { return c.queue }

// State returns the consumer in its queue's state, for the queue's owner.
func (c *Consumer) State() *queue.Consumer { return c.state }

// Revoked reports whether the queue's shard has lost its leadership since the consumer joined. Its deliveries are void then.
func (c *Consumer) Revoked() bool { return c.state != nil && c.state.Revoked.Load() }

// Change changes the consumer. It waits for the owner where later requests or the end of deliveries depend on the change.
func (c *Consumer) Change(r queue.Request) {
	mode := wait
	switch r.(type) {
	case queue.Settle, queue.SettleAnnotated, queue.GrantCredit, queue.SetPrefetch, queue.ResumeConsumer:
		mode = noWait
	}
	c.queue.submit(task{consumer: c, change: r}, mode)
}

// ChangeNow is Change for the queue's owner.
func (c *Consumer) ChangeNow(now int64, r queue.Request) {
	if a, ok := r.(queue.SettleAnnotated); ok && !c.queue.MayAnnotate(a.Annotations, a.To-a.From+1) {
		r = queue.Settle{Outcome: a.Outcome, Ranges: []queue.Range{a.Range}}
	}
	if c.queue.postponesReads() && c.state.HandleLater(r) {
		return
	}
	if c.state.Handle(now, r, c.queue.host.store.Options.Annotate) {
		c.queue.expiry.Renew()
	}
}

// do has the queue's owner run a function for the consumer, and returns false if it did not run.
func (c *Consumer) do(f step, mode waitMode) bool {
	return c.queue.submit(task{consumer: c, request: f}, mode)
}

// Keep sets whether a consumer with NoAck holds its deliveries, and calls a function between the deliveries of either kind.
func (c *Consumer) Keep(keep bool, between func()) bool {
	return c.do(func(q *Queue, now int64) {
		c.state.Keep(keep)
		between()
		q.Items().Pump(now)
	}, wait)
}

// Holdings returns the deliveries that the consumer holds.
func (c *Consumer) Holdings() (all []queue.Holding) {
	c.do(func(*Queue, int64) { all = c.state.Holdings() }, wait)
	return all
}

// Get takes the next message; see queue.Consumer.Get.
func (c *Consumer) Get(maxBytes uint32) (d queue.Delivery, remaining int, ok bool) {
	r := &get{consumer: c, maxBytes: maxBytes}
	c.queue.submit(task{consumer: c, request: r}, waitInOrder)
	return r.delivery, r.remaining, r.ok
}

// Err returns nil: the owner of the queue always answers a Get.
func (*Consumer) Err() error { return nil }

// get is the request of Get. It is a type, so that a Get needs only one allocation.
type get struct {
	consumer  *Consumer
	delivery  queue.Delivery
	remaining int
	maxBytes  uint32
	ok        bool
}

func (r *get) handle(_ *Queue, now int64) {
	r.delivery, r.remaining, r.ok = r.consumer.GetNow(now, r.maxBytes)
}

// GetNow is Get for the queue's owner. It skips messages that cannot be read.
func (c *Consumer) GetNow(now int64, maxBytes uint32) (d queue.Delivery, remaining int, ok bool) {
	q := c.queue
	for q.expiry.Renew(); ; {
		d, remaining, ok = c.state.Get(now, maxBytes)
		if !ok || d.Message != nil {
			return d, remaining, ok
		}
		if one := q.readable(c.state, []queue.Delivery{d}); len(one) > 0 {
			return one[0], remaining, true
		}
	}
}

// Reattach gives a suspended consumer a new sink. It returns false if the queue is gone.
func (c *Consumer) Reattach(sink shardrpc.Sink, exclusive bool) (ok bool, err error) {
	ok = c.queue.submit(task{consumer: c, request: &leaderStep{
		step: func(*Queue, int64) { err = c.ReattachNow(sink, exclusive) }, refused: func(why error) { err = why },
	}}, wait)
	return ok, err
}

// ReattachNow is Reattach for the queue's owner.
func (c *Consumer) ReattachNow(sink shardrpc.Sink, exclusive bool) error {
	if err := c.queue.admit(exclusive, true); err != nil {
		return err
	}
	c.sink = sink
	c.state.Reattach()
	return nil
}

// Receive records that the client of a session has received deliveries, and calls done when that is as durable as the deliveries are.
func (c *Consumer) Receive(ranges []queue.Range, done func(error)) {
	if c.queue.shard != nil {
		ranges = slices.Clone(ranges)
	}
	c.queue.submit(task{consumer: c, request: &receive{consumer: c, ranges: ranges, done: done}}, noWait)
}

// receive is the request of Receive.
type receive struct {
	consumer *Consumer
	ranges   []queue.Range
	done     func(error)
}

func (r *receive) handle(q *Queue, now int64) {
	for _, tags := range r.ranges {
		r.consumer.state.Receive(tags.From, tags.To)
	}
	q.SessionQueue().WriteReceived(now, r.done)
}

func (r *receive) follow(_ *Queue, _ int64, err error) { r.done(err) }

// AwaitSettled calls done when the log has the settlements so far, or at once for a transient queue.
func (c *Consumer) AwaitSettled(done func(error)) {
	if c.queue.shard == nil {
		done(nil)
		return
	}
	c.queue.shard.Post(&RecordOp{Admit: c.check, Done: done})
}

// check returns why the consumer can settle nothing; nil if it can.
func (c *Consumer) check() error {
	if c.Revoked() {
		return ErrRevoked
	}
	return nil
}
