package shard

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// Sink is a connection's side of a consumer.
type Sink interface {
	// Deliver encodes deliveries into the connection's outbox; it must not block and must not call the hub. The
	// slice and messages that are not Owned are valid during the call. It returns false when the outbox is now full
	// (it has taken the deliveries all the same): the queue then pauses until Consumer.Resume.
	Deliver(c *Consumer, ds []queue.Delivery) bool
	// Cancelled is called when the queue was deleted, and the consumer with it, or has another leader. It must not call the hub.
	Cancelled(c *Consumer)
}

// CreditSink is the Sink of a consumer that counts its credit.
type CreditSink interface {
	Sink
	// Credit is the response to Grant, after the deliveries that the grant led to. The rules of Deliver apply.
	Credit(c *Consumer, s queue.Credit)
}

// Consumer takes messages from one queue for one connection.
type Consumer struct {
	// Tag is the endpoint's own name for the consumer.
	Tag string

	queue      *Queue
	sink       Sink
	state      *queue.Consumer // belongs to the queue's owner, except for Revoked
	attachment any             // see ConsumerOptions, and proxy.go
}

var errRevoked = errcode.Errorf(errcode.Unavailable, "the leader of the queue has changed: its messages will be delivered again")

// ConsumerOptions of VirtualHost.Consume.
type ConsumerOptions struct {
	Tag       string
	Sink      Sink
	NoAck     bool
	Exclusive bool
	Limit     int // deliveries that may be unsettled; zero is no limit
	Priority  int
	// Flow is a prefetch limit shared with other consumers of the connection; nil for none.
	Flow *queue.Flow
	// Credited consumers get as many messages as they have credit for, see Grant; their Sink is a CreditSink.
	Credited bool
	// Passive consumers take messages by Get alone.
	Passive bool
	// Select decides whether the consumer takes a message, wherever it waits; nil selects all. The queue's owner
	// calls it, with the item's message loaded, and it must not retain the item.
	Select queue.Filter
	// Selector is Select as data, for a queue that another node leads; see Options.CompileSelector. It is set if Select is.
	Selector []byte
	// Discard accepts the messages that Select rejects: the queue has no other consumer for them.
	Discard bool
	// Browse shows the consumer the waiting messages and leaves them in the queue: its deliveries have the tag zero
	// and are not settled.
	Browse bool
	// Attachment is a value by which the caller recognizes the consumer.
	Attachment any
	// Origin is the connection, which must own an exclusive queue.
	Origin uint64
}

// Range is a range of delivery tags, both ends included.
type Range = queue.Range

// Join adds a consumer, paused.
func (q *Queue) Join(o ConsumerOptions) (*Consumer, error) {
	c := &Consumer{Tag: o.Tag, queue: q, sink: o.Sink}
	join := q.joinLocally
	if q.forwards() {
		join = q.joinRemotely
	}
	there, err := join(c, o)
	switch {
	case err != nil:
		return nil, err
	case !there:
		return nil, errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", q.name, q.host.name)
	}
	return c, nil
}

func (q *Queue) joinLocally(c *Consumer, o ConsumerOptions) (there bool, err error) {
	r := &addConsumer{consumer: c, options: o}
	there, err = q.sendUnlessDeleting(r)
	return there, cmp.Or(err, r.err)
}

// admits reports whether a new consumer may join.
func (q *Queue) admits(o ConsumerOptions) error {
	if o.Passive || o.Browse {
		return nil
	}
	if (q.exclusiveConsumer || o.Exclusive) && q.state.HasActiveConsumer() {
		return errcode.Errorf(errcode.Refused, "queue '%s' in vhost '%s' in exclusive use", q.name, q.host.name)
	}
	return nil
}

// Resume begins deliveries after Consume, and again when the connection's outbox has room after Deliver returned false.
func (c *Consumer) Resume() { c.post(queue.ResumeConsumer{}) }

// Keep sets whether a consumer with NoAck holds deliveries until they are settled, from now on, and runs a function of the endpoint
// between the deliveries of either kind. That must not call the hub. It returns false if the queue is gone; then nothing ran.
func (c *Consumer) Keep(keep bool, between func()) bool {
	if k := c.proxy(); k != nil {
		return k.Keep(keep, between)
	}
	return c.send(keepDeliveries{consumer: c, keep: keep, onChange: between}, wait)
}

// SetLimit changes how many deliveries may be unsettled; zero is no limit.
func (c *Consumer) SetLimit(n int) { c.post(queue.SetPrefetch{Limit: n}) }

// Grant sets up to which count of deliveries the consumer accepts them, by serial arithmetic, counted from the first.
// With drain, credit that cannot be used at once is given up. The sink gets the resulting state if drain or ask is set.
func (c *Consumer) Grant(upTo uint32, drain, ask bool) {
	c.post(queue.GrantCredit{UpTo: upTo, Drain: drain, Ask: ask})
}

// SetFlow adds the consumer to a flow. No delivery that the flow forbids arrives after SetFlow has returned.
func (c *Consumer) SetFlow(f *queue.Flow) { c.call(queue.JoinFlow{Flow: f}) }

// Settle ends deliveries and ignores tags that the consumer does not hold. The ranges are copied if need be.
func (c *Consumer) Settle(o queue.Outcome, ranges ...Range) {
	if c.queue.shard != nil {
		ranges = slices.Clone(ranges)
	}
	c.post(queue.Settle{Outcome: o, Ranges: ranges})
}

// SettleAnnotated is Settle for one range, with annotations for the next consumer of the messages: see
// queue.Delivery. It keeps the slice, which must not change; see Options.Annotate.
func (c *Consumer) SettleAnnotated(o queue.Outcome, r Range, annotations []byte) {
	c.post(queue.SettleAnnotated{Outcome: o, Range: r, Annotations: annotations})
}

// Get takes the next message, for basic.get. The body is owned by the delivery.
func (c *Consumer) Get() (d queue.Delivery, remaining int, ok bool) {
	c.queue.expiry.Renew()
	r := &get{consumer: c}
	if k := c.proxy(); k != nil {
		r.delivery, r.remaining, r.ok = k.Get()
	} else {
		c.send(r, waitInOrder)
	}
	c.queue.countGet(r)
	return r.delivery, r.remaining, r.ok
}

// GetError returns why the last Get has no message although the queue may have one: its leader has not answered.
func (c *Consumer) GetError() error {
	if k := c.proxy(); k != nil {
		return k.Err()
	}
	return nil
}

// Stop ends new deliveries (basic.cancel); the consumer keeps its unsettled deliveries until they are settled or
// Close is called. No delivery arrives after Stop has returned.
func (c *Consumer) Stop() { c.call(queue.StopConsumer{}) }

// Close ends the consumer; its unsettled deliveries return to their old places in the queue.
func (c *Consumer) Close() { c.CloseWith(queue.Release) }

// CloseWith is Close with an outcome for the unsettled deliveries. Requeue is for a consumer whose connection is
// lost or whose channel is closed: a message that makes its consumers crash reaches its queue's delivery limit.
func (c *Consumer) CloseWith(o queue.Outcome) { c.call(queue.RemoveConsumer{Outcome: o}) }

// Revoked reports whether the queue's shard has lost its leadership since the consumer joined. Its deliveries are void
// then, and it gets no more.
func (c *Consumer) Revoked() bool { return c.state != nil && c.state.Revoked.Load() }

// Attachment returns the Attachment of the consumer's ConsumerOptions.
func (c *Consumer) Attachment() any {
	if p, ok := c.attachment.(*proxyAttachment); ok {
		return p.callers
	}
	return c.attachment
}

// Queue returns the queue that the consumer takes from.
func (c *Consumer) Queue() *Queue { return c.queue }

// Put gives a message to a consumer of ConsumeReplies, by way of its queue.
func (c *Consumer) Put(m *message.Message) { c.queue.send(putReply{m}, noWait) }

// A consumer can outlive its connection: it is suspended, keeps its unacked deliveries under the same tags, and is
// resumed with another sink.

// Suspend ends deliveries; the consumer keeps the unacked ones. No delivery arrives after Suspend has returned.
func (c *Consumer) Suspend() { c.call(queue.SuspendConsumer{}) }

// Reattach gives a suspended consumer a new sink. It is paused, as after Consume, and its credit is counted from
// zero. It returns false if its queue is gone, and an error if the consumer may not resume now.
func (c *Consumer) Reattach(sink Sink, exclusive bool) (ok bool, err error) {
	if k := c.proxy(); k != nil {
		r, err := k.Reattach(proxySink{c, sink}, exclusive)
		return !r.Gone, err
	}
	r := &reattachConsumer{consumer: c, sink: sink, exclusive: exclusive}
	ok = c.send(r, wait)
	return ok, r.err
}

// Holdings returns the deliveries that the consumer holds, in the order in which they were made.
func (c *Consumer) Holdings() []queue.Holding {
	if k := c.proxy(); k != nil {
		return k.Holdings()
	}
	r := &listHoldings{consumer: c}
	c.send(r, wait)
	return r.holdings
}

// Claim gives the consumer ready messages of its durable queue that it held before the broker was started: see
// queue.Delivery for their IDs. Messages that are no longer ready are skipped.
func (c *Consumer) Claim(ids []uint64) { c.call(queue.Claim{IDs: ids}) }

// CountLost counts deliveries that the client lost in a failure towards the queue's delivery limit; see queue.Queue.CountLost.
func (c *Consumer) CountLost(tags []uint64) { c.call(queue.CountLost{Tags: tags}) }

// Redeliver sends deliveries that the consumer holds once more, before new ones, when it has credit and is resumed.
// With only, it gets nothing new until it was suspended again.
func (c *Consumer) Redeliver(tags []uint64, only bool) {
	c.call(queue.Redeliver{Tags: tags, Only: only})
}

// SettleDurably is Settle, and calls done when the log has it, if the queue is durable. The rules for done are those
// of a Sink.
func (c *Consumer) SettleDurably(o queue.Outcome, done func(error), ranges ...Range) {
	c.Settle(o, ranges...)
	switch k := c.proxy(); {
	case k != nil:
		k.AwaitSettled(done)
	case c.queue.shard == nil:
		done(nil)
	default:
		c.queue.shard.Post(&settledOp{consumer: c, done: done})
	}
}

// settledOp waits until the log has the settlements of a consumer. Unlike a recordOp it needs no closure for its check.
type settledOp struct {
	consumer *Consumer
	done     func(error)
}

func (o *settledOp) Size() int64                  { return 0 }
func (o *settledOp) Abandon()                     { o.done(errcode.ErrClosed) }
func (o *settledOp) Commit(*Shard, int64, uint64) { o.done(nil) }

func (o *settledOp) Run(s *Shard, now int64) {
	if err := cmp.Or(s.CheckLeader(), o.consumer.check()); err != nil {
		o.done(err)
		return
	}
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

func (o *settledOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) {
		o.Run(s, s.store.Now())
		return
	}
	o.done(unavailable(err))
}

// check returns why the consumer can settle nothing; nil if it can.
func (c *Consumer) check() error {
	if c.Revoked() {
		return errRevoked
	}
	return nil
}
