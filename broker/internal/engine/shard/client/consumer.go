package client

import (
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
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

// ConsumerOptions of Queue.Join.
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
	// SettlesInBatches exempts the consumer from limits.unackedBytes: its client settles nothing before it has much of its prefetch.
	SettlesInBatches bool
	// Passive consumers take messages by Get alone.
	Passive bool
	// Select decides whether the consumer takes a message, wherever it waits; nil selects all. The queue's owner
	// calls it, with the item's message loaded, and it must not retain the item.
	Select queue.Filter
	// Selector is Select as data, for a queue that another node leads; see shard.Options.CompileSelector. It is set if Select is.
	Selector []byte
	// Discard accepts the messages that Select rejects: the queue has no other consumer for them.
	Discard bool
	// Browse shows the consumer the waiting messages and leaves them in the queue: its deliveries have the tag zero
	// and are not settled.
	Browse bool
	// Locks gives each delivery a lock, which outlasts the consumer. The deliveries are settled by Work alone.
	Locks bool
	// Group is the secret of the GroupLock whose messages the consumer gets; zero for none. The lock ends with the consumer, and
	// its sink is cancelled when the lock ends.
	Group uint64
	// Attachment is a value by which the caller recognizes the consumer.
	Attachment any
	// Origin is the connection, which must own an exclusive queue.
	Origin uint64
}

// Range is a range of delivery tags, both ends included.
type Range = queue.Range

// A CountedSink is a Sink that copies deliveries into counted memory. Large deliveries wait in their queue until it has room for them.
type CountedSink interface {
	Sink
	// Account returns the account of the sink's connection.
	Account() *budget.Account
}

// A Located sink knows where its consumer is. The queue's owner calls Location, which must take no lock.
type Located interface {
	Location() (origin uint64, channel uint16)
}

// A Consumer takes messages from one queue for one connection.
type Consumer struct {
	// Tag is the front end's own name for the consumer.
	Tag string

	queue      *Queue
	attachment any
	// It has one of these links, by the transport of its queue.
	local  *shard.Consumer
	remote *shardrpc.Consumer

	screened atomic.Bool
	onStop   atomic.Pointer[func()]
}

// OnStop sets a function that the next Stop, Suspend or Close calls. An earlier function is called at once.
func (c *Consumer) OnStop(f func()) { c.swapOnStop(&f) }

func (c *Consumer) swapOnStop(next *func()) {
	if f := c.onStop.Swap(next); f != nil {
		(*f)()
	}
}

// stopBy makes a request after which the consumer gets no deliveries.
func (c *Consumer) stopBy(r queue.Request) {
	c.swapOnStop(nil)
	c.link().Change(r)
}

// Screen passes all further deliveries of a session's consumer through Hooks.Withhold.
func (c *Consumer) Screen() { c.screened.Store(true) }

// IsScreened reports whether Screen was called.
func (c *Consumer) IsScreened() bool { return c.screened.Load() }

func (c *Consumer) link() link {
	if c.remote != nil {
		return c.remote
	}
	return c.local
}

func (q *Queue) newConsumer(o ConsumerOptions) (*Consumer, shard.ConsumerOptions) {
	c := &Consumer{Tag: o.Tag, queue: q, attachment: o.Attachment}
	return c, shard.ConsumerOptions{
		Options: shardrpc.Options{
			Limit: o.Limit, Priority: o.Priority, Selector: o.Selector, Locks: o.Locks, Group: o.Group,
			Exclusive: o.Exclusive, Credited: o.Credited, Passive: o.Passive, Discard: o.Discard, Browse: o.Browse, SettlesInBatches: o.SettlesInBatches,
		},
		Sink: &linkSink{c, o.Sink}, NoAck: o.NoAck, Flow: o.Flow, Select: o.Select,
	}
}

// Join adds a consumer, paused.
func (q *Queue) Join(o ConsumerOptions) (*Consumer, error) {
	c, options := q.newConsumer(o)
	switch there, err := q.Shard().transport().join(q, c, options); {
	case err != nil:
		return nil, err
	case !there:
		return nil, errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", q.Name(), q.VirtualHost())
	}
	return c, nil
}

// A ConsumerInfo describes a consumer. Origin is zero if its sink is not Located.
type ConsumerInfo struct {
	queue.ConsumerState
	Tag       string
	Origin    uint64
	Channel   uint16
	Exclusive bool
}

// Consumers returns this node's consumers that get messages without Get. It waits for the queue's owner.
func (q *Queue) Consumers() (all []ConsumerInfo) {
	q.Shard().transport().inspect(q, func(sink shardrpc.Sink, exclusive bool, s queue.ConsumerState) {
		own, ok := sink.(*linkSink)
		if !ok {
			return
		}
		info := ConsumerInfo{ConsumerState: s, Tag: own.consumer.Tag, Exclusive: exclusive}
		if l, ok := own.sink.(Located); ok {
			info.Origin, info.Channel = l.Location()
		}
		all = append(all, info)
	})
	return all
}

// Resume begins deliveries after Consume, and again when the connection's outbox has room after Deliver returned false.
func (c *Consumer) Resume() { c.link().Change(queue.ResumeConsumer{}) }

// SetLimit changes how many deliveries may be unsettled; zero is no limit.
func (c *Consumer) SetLimit(n int) { c.link().Change(queue.SetPrefetch{Limit: n}) }

// Grant sets up to which count of deliveries the consumer accepts them, by serial arithmetic, counted from the first.
// With drain, credit that cannot be used at once is given up. The sink gets the resulting state if drain or ask is set.
func (c *Consumer) Grant(upTo uint32, drain, ask bool) {
	c.link().Change(queue.GrantCredit{UpTo: upTo, Drain: drain, Ask: ask})
}

// SetFlow adds the consumer to a flow. No delivery that the flow forbids arrives after SetFlow has returned.
func (c *Consumer) SetFlow(f *queue.Flow) { c.link().Change(queue.JoinFlow{Flow: f}) }

// Settle ends deliveries and ignores tags that the consumer does not hold. The ranges are copied if need be.
func (c *Consumer) Settle(o queue.Outcome, ranges ...Range) {
	if c.queue.Durable() {
		ranges = slices.Clone(ranges)
	}
	if o, ok := c.known(o); ok {
		c.link().Change(queue.Settle{Outcome: o, Ranges: ranges})
	}
}

// SettleAnnotated is Settle for one range, with annotations for the next consumer of the messages: see
// queue.Delivery. It keeps the slice, which must not change; see shard.Options.Annotate.
func (c *Consumer) SettleAnnotated(o queue.Outcome, r Range, annotations []byte) {
	if o, ok := c.known(o); ok {
		c.link().Change(queue.SettleAnnotated{Outcome: o, Range: r, Annotations: annotations})
	}
}

// known returns the form of an outcome that every member of the cluster knows. Without one the deliveries stay unsettled, since a released
// delivery would come again at once.
func (c *Consumer) known(o queue.Outcome) (_ queue.Outcome, ok bool) {
	if o < queue.SetAside || c.queue.Unwrap().Host().Store().FeatureLevel() >= feature.Fates {
		return o, true
	}
	return queue.Accept, o.Accepts()
}

// Stop ends new deliveries (basic.cancel); the consumer keeps its unsettled deliveries until they are settled or
// Close is called. No delivery arrives after Stop has returned.
func (c *Consumer) Stop() { c.stopBy(queue.StopConsumer{}) }

// Close ends the consumer; its unsettled deliveries return to their old places in the queue.
func (c *Consumer) Close() { c.CloseWith(queue.Release) }

// CloseWith is Close with an outcome for the unsettled deliveries. Requeue is for a consumer whose connection is
// lost or whose channel is closed: a message that makes its consumers crash reaches its queue's delivery limit.
func (c *Consumer) CloseWith(o queue.Outcome) { c.stopBy(queue.RemoveConsumer{Outcome: o}) }

// Suspend ends deliveries until Reattach, so that the consumer can outlive its connection. It keeps its unacked deliveries under
// the same tags. No delivery arrives after Suspend has returned.
func (c *Consumer) Suspend() { c.stopBy(queue.SuspendConsumer{}) }

// Claim gives the consumer ready messages of its durable queue that it held before the broker was started: see
// queue.Delivery for their IDs. Messages that are no longer ready are skipped.
func (c *Consumer) Claim(ids []uint64) { c.link().Change(queue.Claim{IDs: ids}) }

// CountLost counts deliveries that the client lost in a failure towards the queue's delivery limit; see queue.Queue.CountLost.
func (c *Consumer) CountLost(tags []uint64) { c.link().Change(queue.CountLost{Tags: tags}) }

// Redeliver sends deliveries that the consumer holds once more, before new ones, when it has credit and is resumed.
// With only, it gets nothing new until it was suspended again.
func (c *Consumer) Redeliver(tags []uint64, only bool) {
	c.link().Change(queue.Redeliver{Tags: tags, Only: only})
}

// Keep sets whether a consumer with NoAck holds deliveries until they are settled, from now on, and runs a function of the front end
// between the deliveries of either kind. That must not call the hub. It returns false if the queue is gone; then nothing ran.
func (c *Consumer) Keep(keep bool, between func()) bool { return c.link().Keep(keep, between) }

// Get takes the next message. The body is owned by the delivery.
func (c *Consumer) Get() (d queue.Delivery, remaining int, ok bool) {
	return c.GetWithin(queue.AnySize)
}

// GetWithin is Get for a caller with memory for maxBytes. A larger message stays in the queue: ok is false then, and the delivery has
// only the message's size.
func (c *Consumer) GetWithin(maxBytes uint32) (d queue.Delivery, remaining int, ok bool) {
	if c.remote != nil {
		_ = c.queue.Shard().awaitPassages(c.queue, keepPermits) // otherwise those messages are still on their way to a consumer
	}
	d, remaining, ok = c.link().Get(maxBytes)
	totals := &c.queue.totals().Messages
	switch {
	case !ok && d.Size > 0:
	case !ok:
		totals.GetEmpty.Add(1)
	case d.Tag != 0:
		totals.GetToAck.Add(1)
	default:
		totals.GetAutoAck.Add(1)
	}
	if ok && d.Returned {
		totals.Redelivered.Add(1)
	}
	return d, remaining, ok
}

// GetError returns why the last Get has no message although the queue may have one: its leader has not answered.
func (c *Consumer) GetError() error { return c.link().Err() }

// Reattach gives a suspended consumer a new sink. It is paused, as after Consume, and its credit is counted from
// zero. It returns false if its queue is gone, and an error if the consumer may not resume now.
func (c *Consumer) Reattach(sink Sink, exclusive bool) (ok bool, err error) {
	return c.link().Reattach(&linkSink{c, sink}, exclusive)
}

// Holdings returns the deliveries that the consumer holds, in the order in which they were made.
func (c *Consumer) Holdings() []queue.Holding { return c.link().Holdings() }

// SettleDurably is Settle, and calls done when the log has it, if the queue is durable. The rules of a Sink apply to done.
func (c *Consumer) SettleDurably(o queue.Outcome, done func(error), ranges ...Range) {
	c.Settle(o, ranges...)
	c.link().AwaitSettled(done)
}

// Receive records that the client of a session has received deliveries of QoS 2, and calls done when that is as
// durable as the deliveries are.
func (c *Consumer) Receive(done func(error), ranges []Range) { c.link().Receive(ranges, done) }

// Revoked reports whether the queue's shard has lost its leadership since the consumer joined on its node. Its deliveries are void
// then, and it gets no more. A forwarded consumer continues with the next leader instead.
func (c *Consumer) Revoked() bool { return c.local != nil && c.local.Revoked() }

// InShard reports whether the goroutine of a shard calls the consumer's sink. The sink may then settle deliveries.
func (c *Consumer) InShard() bool { return c.local != nil && c.queue.Durable() }

// Attachment returns the Attachment of the consumer's ConsumerOptions.
func (c *Consumer) Attachment() any { return c.attachment }

// Queue returns the queue that the consumer takes from.
func (c *Consumer) Queue() *Queue { return c.queue }

// Put gives a message to a consumer of ConsumeReplies, by way of its queue.
func (c *Consumer) Put(m *message.Message) {
	c.queue.Unwrap().Put(func(*message.Message) uint8 { return 0 }, m)
}

// A linkSink is the Sink of a connection as the sink of a link. On the consumer's node it checks permissions and counts deliveries.
type linkSink struct {
	consumer *Consumer
	sink     Sink
}

func (l *linkSink) Deliver(ds []queue.Delivery) bool {
	q := l.consumer.queue
	if q.IsSession() && len(ds) > 0 && (q.Rechecks(&ds[0]) || l.consumer.IsScreened()) {
		ds = q.Hooks().Withhold(q, l.consumer, ds)
	}
	if len(ds) == 0 {
		return true
	}
	totals, again := q.totals(), uint64(0)
	for i := range ds {
		if ds[i].Returned {
			again++
		}
	}
	totals.Messages.Redelivered.AddAny(again)
	if ds[0].Tag != 0 {
		totals.Messages.DeliveredToAck.Add(uint64(len(ds)))
	}
	totals.Delivered.Add(uint64(len(ds)))
	return l.sink.Deliver(l.consumer, ds)
}

func (l *linkSink) Credit(s queue.Credit) { l.sink.(CreditSink).Credit(l.consumer, s) }
func (l *linkSink) Cancelled()            { l.sink.Cancelled(l.consumer) }

// Account returns nil, which has room for everything, unless the sink is a CountedSink.
func (l *linkSink) Account() *budget.Account {
	if counted, ok := l.sink.(CountedSink); ok {
		return counted.Account()
	}
	return nil
}

func (q *Queue) totals() *counters.Totals { return q.Unwrap().Host().Store().Stats() }
