package inproc

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// An Outgoing is a message with everything by which it is routed beside its exchange and its key.
type Outgoing struct {
	Message    message.Message
	ExtraKeys  []string          // as in the headers CC and BCC
	Attributes router.Attributes // may be nil
	Delay      time.Duration     // before it is routed
}

// Publish publishes one message, and returns to how many queues it went when they have confirmed it.
func (c *Client) Publish(ctx context.Context, o *Outgoing) (queues int, err error) {
	b := c.NewBatch(ctx, o.Message.Encoding)
	if queues, err = b.Add(o); err != nil {
		return 0, err
	}
	return queues, b.Publish()[0]
}

// SetAside is Publish for a message that waits in the sub-queue of object.UnroutedQueue until it is returned. The user must be allowed to
// publish to an exchange with a key.
func (c *Client) SetAside(ctx context.Context, m *message.Message, exchange, key string, why queue.DeathReason) error {
	b := c.NewBatch(ctx, m.Encoding)
	_, err := b.route(exchange, key, nil)
	if err == nil {
		err = b.publisher.SetAside(m, why, 1)
	}
	if err != nil {
		return err
	}
	b.size++
	return b.Publish()[0]
}

// CheckAlarms returns an error of code errcode.Unavailable while the publishers of the virtual host are blocked. A connection would
// be left unread then; a client in the process gives up, or tries again later.
func (c *Client) CheckAlarms() error {
	if alarm := c.host.Alarm(); alarm != "" {
		return errcode.Errorf(errcode.Unavailable, "cannot publish: the broker is %s", alarm)
	}
	return nil
}

// A Batch collects messages and publishes them together. The messages must not change until Publish returns, which empties the batch
// for further messages. A message whose addition fails is not in the batch.
type Batch struct {
	ctx       context.Context
	client    *Client
	publisher *hub.Publisher
	published uint64             // messages so far; the next message has the next number as its token
	size      int                // messages since then
	confirmed chan []hub.Refusal // has room for the confirmation of one Publish
}

// NewBatch returns an empty batch for keys in the form of an encoding. The user's rates slow it down until ctx ends.
func (c *Client) NewBatch(ctx context.Context, keys message.Encoding) *Batch {
	if c.limiter == nil {
		c.limiter = c.hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.access, MayDrop: func(*message.Message) bool { return true }})
	}
	b := &Batch{ctx: ctx, client: c, confirmed: make(chan []hub.Refusal, 1)}
	b.publisher = c.host.NewPublisher(hub.PublisherOptions{
		Access: c.access, Encoding: keys, Ended: ctx.Done(), ReportsUnretained: true, RateLimiter: c.limiter, Patience: hub.FailsWhenFull,
		Confirmed: func(c hub.Confirmation) { b.confirmed <- slices.Clone(c.Refused) },
	})
	return b
}

// SpareHeads is hub.Publisher.SpareHeads.
func (b *Batch) SpareHeads() { b.publisher.SpareHeads() }

// SetSource is hub.Publisher.SetSource.
func (b *Batch) SetSource(queue string) { b.publisher.SetSource(queue) }

// KeepSenders is hub.Publisher.KeepSenders.
func (b *Batch) KeepSenders() { b.publisher.KeepSenders() }

// IgnoreDelays is hub.Publisher.IgnoreDelays.
func (b *Batch) IgnoreDelays() { b.publisher.IgnoreDelays() }

// Len returns how many messages the batch has.
func (b *Batch) Len() int { return b.size }

// MustWait reports whether the next message may wait. The caller first calls Publish, since other clients may wait for the batch.
func (b *Batch) MustWait() bool { return b.publisher.MustWait() }

// Check returns an error if an exchange does not exist, or the user may not publish to it with a key.
func (b *Batch) Check(exchange, key string) error {
	_, err := b.publisher.Route([]byte(exchange), []byte(key))
	return err
}

// Add adds a message for its exchange, and returns to how many queues it goes. A topic policy may change the message's key. The
// first message of a batch is refused during an alarm.
func (b *Batch) Add(o *Outgoing) (queues int, err error) {
	m := &o.Message
	route, err := b.route(m.Exchange, m.Key, o.ExtraKeys)
	if err != nil {
		return 0, err
	}
	if route.NeedsPreparation() {
		if err := route.Prepare(b.ctx); err != nil {
			return 0, err
		}
	}
	if m.Key = route.Key; o.Delay > 0 {
		b.publisher.Delay(o.Delay)
	}
	if queues, err = b.add(route, m, o.Attributes); err == nil && o.Delay == 0 {
		const confirmed = true
		b.publisher.Observe(route, m.Payload, confirmed)
	}
	return queues, err
}

// AddToQueue is Add through the default exchange, for a message that keeps its own exchange and key. It reports whether the queue exists.
func (b *Batch) AddToQueue(queue string, m *message.Message) (exists bool, err error) {
	route, err := b.route("", queue, nil)
	if err != nil {
		return false, err
	}
	queues, err := b.add(route, m, nil)
	return queues > 0, err
}

// ClearRetained adds the empty message that deletes the retained message of an MQTT topic. That makes room, so no alarm refuses it.
func (b *Batch) ClearRetained(topic string) error {
	route, err := b.publisher.Route([]byte(b.client.hub.Configuration().MQTT.Exchange), []byte(topic))
	if err != nil {
		return err
	}
	if route.Key != topic || route.Limits.RetainForbidden {
		return errcode.Errorf(errcode.Refused, "cannot delete retained message of '%s': a topic policy renames the topic or forbids retained messages", topic)
	}
	_, err = b.add(route, &message.Message{Exchange: route.Exchange, Key: route.Key, Encoding: message.MQTT, Retain: true}, nil)
	return err
}

func (b *Batch) route(exchange, key string, extraKeys []string) (*hub.Route, error) {
	route, err := b.publisher.RouteKeys([]byte(exchange), []byte(key), extraKeys)
	if err == nil && b.size == 0 {
		err = b.client.CheckAlarms()
	}
	return route, err
}

func (b *Batch) add(r *hub.Route, m *message.Message, a router.Attributes) (queues int, err error) {
	if queues, err = b.publisher.Publish(r, m, a, b.published+uint64(b.size)+1); err == nil {
		b.size++
	}
	return queues, err
}

// Publish hands the messages to their queues, and waits for the confirmation and for the user's rates. It returns a result for each
// message in their order: nil, or why the message was refused. The end of the context does not end the wait for the confirmation.
func (b *Batch) Publish() []error {
	if b.size == 0 {
		return nil
	}
	results := make([]error, b.size)
	b.publisher.Submit()
	for _, r := range <-b.confirmed { // also comes when the broker stops
		code := cmp.Or(errcode.CodeOf(r.Err), errcode.Unavailable)
		results[r.Token-b.published-1] = errcode.Wrap(code, "message was refused: "+r.Err.Error(), r.Err)
	}
	b.published, b.size = b.published+uint64(b.size), 0
	if b.client.host.Alarm() == "" { // an alarm refuses the next message instead
		b.publisher.Wait()
	}
	return results
}
