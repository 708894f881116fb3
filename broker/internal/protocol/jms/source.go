package jms

import (
	"cmp"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A source is a subscription's consumer of one queue, and the hub's sink for it.
type source struct {
	subscription *Subscription
	queue        *hub.Queue
	consumer     *hub.Consumer           // set before its first delivery
	destination  destination.Destination // zero if the queue collects the messages of topics
	private      bool                    // no other consumer has the queue
	synced       bool                    // see Delivery
	counted      int64                   // bytes in the account

	// Owned by the reader.
	touched  bool        // in Client.touched
	accepted []hub.Range // since the last flush
	seen     uint32      // deliveries that the application has had, by serial arithmetic
	granted  uint32      // the last grant

	// Guarded by Client.mu.
	delivered uint64
	skipped   uint32 // credit that was given up
	dry       bool   // the last grant has found no more messages
	delivery  Delivery
}

type sourceOptions struct {
	selector                     string
	ofTopics, private, exclusive bool
	check                        review.Check // which has just passed; nil for the client's own temporary queue
}

// A Delivery is a message on its way to a client.
type Delivery struct {
	*queue.Delivery
	// Number rises with each delivery of the connection, and names it in acknowledgements.
	Number uint64
	Queue  *hub.Queue
	// From is the queue as a destination. It is zero if the queue collects the messages of topics.
	From destination.Destination
	// Synced is hub.Queues.Syncs for the queue.
	Synced bool
}

// Destinations returns the destination that ActiveMQ shows for a delivery, and the one to which its message was sent if that is another.
// DiedIn is the queue in which a dead letter has died; nil for other messages.
func (d *Delivery) Destinations(in destination.Space, diedIn []byte) (shown, original destination.Destination) {
	sent := in.OfRoute(d.Message.Exchange, d.Message.RoutingKey())
	switch {
	case d.From.Kind == 0:
		return sent, original
	case diedIn != nil:
		original = destination.OfQueue(string(diedIn))
	case sent.Kind == destination.Topic:
		original = sent
	}
	return d.From, original
}

// join adds a queue to the subscription.
func (s *Subscription) join(q *hub.Queue, o sourceOptions) (err error) {
	c := s.client
	if limit := c.Config.Limits.ConsumersPerChannel; int(c.sources.Load()) >= limit {
		return errcode.Errorf(errcode.TooMany, "a connection may consume from %d queues: narrow its wildcards, or raise limits.consumersPerChannel", limit)
	}
	k := &source{subscription: s, queue: q, private: o.private, synced: c.Host.Queues.Syncs(q)}
	text, origin := o.selector, uint64(0)
	if !o.ofTopics {
		k.destination = destination.OfQueue(q.Name())
	} else if text = selector.Without(text, s.Unwanted); s.NoLocal {
		origin = c.Origin
	}
	k.counted = int64(sourceBytes + selectorFactor*len(text))
	if err := c.Account().Take(k.counted, "a consumer"); err != nil {
		return err
	}
	options := hub.ConsumerOptions{
		Tag: s.Tag, Sink: k, NoAck: s.AutoAck, Exclusive: o.exclusive, Limit: s.limit(0), Priority: s.Priority, Credited: s.Credited, Browse: s.Browse, Origin: c.Origin,
		SettlesInBatches: s.SettlesInBatches || s.Credited && o.ofTopics,
	}
	if s.Exclusive && !s.Browse {
		options.Priority = queue.SolePriority + min(max(s.Priority, 0), math.MaxInt8)
	}
	if err = k.selectBy(&options, text, origin); err == nil {
		k.consumer, err = q.Join(options)
	}
	if err != nil {
		c.Account().Add(-k.counted)
		return err
	}
	if o.check != nil {
		c.Host.Queues.Watch(k.consumer, k, c.Access, o.check)
	}
	c.sources.Add(1)
	c.mu.Lock()
	s.sources = append(s.sources, k)
	c.mu.Unlock()
	if s.started {
		k.start()
	}
	return nil
}

// limit returns how many deliveries of a queue may be unsettled, with some more than the prefetch.
func (s *Subscription) limit(more int) int {
	most := s.client.Config.Limits.UnackedPerChannel
	if s.Credited || s.Prefetch == 0 {
		return most
	}
	return min(s.Prefetch+more, most)
}

func (k *source) selectBy(o *hub.ConsumerOptions, text string, withoutOrigin uint64) error {
	set, err := filter.New(text, withoutOrigin)
	if err != nil || set.MatchesAll() {
		return err
	}
	o.Selector, o.Discard = set.Append(nil), k.private
	o.Select = func(it *queue.Item) (matches bool, cost int) {
		defer crash.ContainCallback(k.subscription.client)
		matches = true // after a panic: the message must not be discarded unseen
		return set.Matches(it)
	}
	return nil
}

func (k *source) start() {
	k.consumer.Resume()
	if s := k.subscription; s.Credited {
		k.refill()
		if s.isPulling() {
			k.grantMore(1, false)
		}
	}
}

func (k *source) close(unsettled queue.Outcome) {
	c := k.subscription.client
	k.consumer.CloseWith(unsettled)
	c.sources.Add(-1)
	c.Account().Add(-k.counted)
}

// Deliver implements hub.Sink.
func (k *source) Deliver(from *hub.Consumer, ds []queue.Delivery) bool {
	c := k.subscription.client
	defer crash.ContainCallback(c)
	c.TraceDeliveries(from, ds...)
	return k.append(ds) && c.backpressure.Writable(from, c.Out)
}

func (k *source) append(ds []queue.Delivery) (open bool) {
	s, c := k.subscription, k.subscription.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.closed {
		return false
	}
	s.held.SkipTo(c.nextNumber)
	now, d := c.endpoint.Seconds(), &k.delivery
	if c.unsettled == 0 {
		c.progress.Store(now)
	}
	c.Out.Append(func(dst []byte) []byte {
		size := 0
		for i := range ds {
			size += int(ds[i].Size)
		}
		dst = slices.Grow(dst, size)
		for i := range ds {
			k.delivered++
			tag := cmp.Or(ds[i].Tag, k.delivered) // a browser's deliveries have none
			*d = Delivery{Delivery: &ds[i], Queue: k.queue, From: k.destination, Synced: k.synced}
			if s.AutoAck {
				d.Number = s.held.Skip()
			} else {
				d.Number = s.held.Add(k, tag, now)
				c.unsettled++
			}
			dst = s.Receiver.AppendMessage(dst, d)
		}
		return dst
	})
	c.nextNumber, *d = s.held.Next(), Delivery{}
	if s.waiting && s.Prefetch == 0 { // a pull has its message
		if s.waiting = false; len(s.sources) > 1 {
			c.later(s.revokePull)
		}
	}
	return true
}

// Cancelled implements hub.Sink.
func (k *source) Cancelled(*hub.Consumer) {
	c := k.subscription.client
	defer crash.ContainCallback(c)
	c.later(func() { k.lost(nil) })
}

// Denied implements hub.WatchedSink.
func (k *source) Denied(why error) {
	c := k.subscription.client
	defer crash.ContainCallback(c)
	c.NoteDenial(why)
	c.later(func() { k.lost(why) })
}

// ErrSubscriptionLost is the cause with which a subscription ends whose own queue is gone. A client can only connect again then.
var ErrSubscriptionLost = errcode.Errorf(errcode.Unavailable, "the queue of the subscription was deleted, or this node has lost contact with its cluster")

// lost handles the end of the source's queue, or with a denial the end of the right to it.
func (k *source) lost(denial error) {
	s, c := k.subscription, k.subscription.client
	i := slices.Index(s.sources, k)
	switch {
	case i < 0 || s.state != open:
	case denial != nil && (!s.patterns || k.destination.Kind == 0):
		s.fail(denial)
	case k.queue.Exclusive():
		s.fail(ErrSubscriptionLost)
	case !s.patterns:
		s.fail(errcode.Errorf(errcode.NotFound, "queue %q was deleted", k.queue.Name()))
	default:
		c.submitSettled()
		k.close(queue.Release)
		c.mu.Lock()
		held := s.held.Len()
		s.held.Drop(k, allDeliveries(&s.held))
		c.unsettled -= held - s.held.Len()
		s.sources = slices.Delete(s.sources, i, i+1)
		c.mu.Unlock()
		s.endIfEmpty()
	}
}

// Account implements hub.CountedSink.
func (k *source) Account() *budget.Account { return k.subscription.client.Account() }

// Location implements hub.Located.
func (k *source) Location() (origin uint64, channel uint16) { return k.subscription.client.Origin, 0 }

// HasConsumers reports whether the client consumes any queue.
func (c *Client) HasConsumers() bool { return c.sources.Load() > 0 }
