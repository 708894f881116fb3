package inproc

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Filter is an MQTT topic filter to which a client may subscribe, as topic policies have renamed it.
type Filter struct {
	client *Client
	text   string
}

// Filter checks a topic filter, and the user's permission to subscribe to it.
func (c *Client) Filter(text string) (Filter, error) {
	if err := topic.CheckFilter(text, c.hub.Limits().TopicLevels); err != nil {
		return Filter{}, errcode.Errorf(errcode.BadTopic, "filter '%.200s' %v", text, err)
	}
	renamed, err := c.access.RenameFilter(text)
	if err != nil {
		return Filter{}, errcode.Errorf(errcode.BadTopic, "%v", err)
	}
	if kind, _, err := topic.Parse(renamed); err != nil || kind != topic.Plain {
		return Filter{}, errcode.Errorf(errcode.BadTopic, "filter '%.200s' is shared, exclusive or of a queue, which needs an MQTT connection", text)
	}
	if err := c.host.MaySubscribe(c.access, renamed); err != nil {
		return Filter{}, err
	}
	return Filter{c, renamed}, nil
}

// readable returns a function that reports whether a subscriber gets a message. A user may subscribe to more than it may read.
func (f Filter) readable() func(*message.Message) bool {
	access := f.client.access.Presuming()
	all := access.Subscribe(f.text) == nil
	return func(m *message.Message) bool {
		return all || access.Subscribe(m.Topic()) == nil || access.Delivers(f.text, m.Topic())
	}
}

// Retained returns the retained messages that a subscriber gets, in the order of their topics. Each loop reads them again. Large
// messages are stubs: see hub.VirtualHost.LoadRetained.
func (f Filter) Retained(ctx context.Context) (iter.Seq[*message.Message], error) {
	const pageSize = 512
	return func(yield func(*message.Message) bool) {
		mayRead, now := f.readable(), time.Now().UnixMilli()
		var page []*message.Message
		for at, more := (retain.Cursor{}), true; more; {
			page, at, more = f.client.host.Retained().Match(f.text, at, pageSize)
			for _, m := range page {
				if (m.Expiry == 0 || m.Expiry > now) && mayRead(m) && !yield(m) {
					return
				}
			}
		}
	}, f.client.host.CatchUpRetained(ctx, f.text)
}

// checkInterval is how soon a subscription without messages notices that it has ended.
const checkInterval = time.Second

// Memory counts bytes in the broker's budget. Its methods are called on the goroutines of queues too, and must not block.
type Memory interface {
	Reserve(bytes int64, what string) error
	Release(bytes int64)
}

// SubscribeOptions configure Subscribe. All are needed.
type SubscribeOptions struct {
	// Name is a noun for the subscription in the log.
	Name   string
	Logger *slog.Logger
	// New messages are dropped while MaxBytes wait for Next, or while Memory has no room. Each counts with message.Overhead.
	MaxBytes int64
	Memory   Memory
}

// A Subscription receives the messages of a Filter, with QoS 0 and without retained messages. It never slows a publisher down.
type Subscription struct {
	filter Filter
	buffer buffer
	check  *time.Ticker
	untap  func() // idempotent
}

// Subscribe begins a subscription, which the caller must close.
func (f Filter) Subscribe(ctx context.Context, o SubscribeOptions) (*Subscription, error) {
	s := &Subscription{filter: f, buffer: buffer{options: o, filled: make(chan struct{}, 1)}}
	untap, err := f.client.host.Tap(ctx, f.client.access, f.text, &s.buffer)
	if err != nil {
		return nil, err
	}
	s.check, s.untap = time.NewTicker(checkInterval), sync.OnceFunc(untap)
	return s, nil
}

// Close ends the subscription. It is idempotent.
func (s *Subscription) Close() {
	s.untap()
	s.check.Stop()
}

// Dropped returns how many messages have found no room.
func (s *Subscription) Dropped() uint64 { return s.buffer.dropped.Load() }

// Next returns the next message, or nil about once a second, so that the caller can make checks of its own. It fails when
// ctx ends, and with Err.
func (s *Subscription) Next(ctx context.Context) (*message.Message, error) {
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-s.check.C:
			return nil, s.Err()
		case <-s.buffer.filled:
			m := s.buffer.take()
			if err := s.Err(); err != nil {
				return nil, err
			}
			if s.filter.readable()(m) {
				return m, nil
			}
		}
	}
}

// Err returns why the subscription cannot continue, such as a lost permission; nil if it can.
func (s *Subscription) Err() error {
	c := s.filter.client
	switch host, err := c.hub.VirtualHost(c.host.Name()); {
	case s.buffer.failed.Load():
		return errcode.Errorf(errcode.Unavailable, "internal error; see the broker's log")
	case err != nil:
		return err
	case host != c.host:
		return errcode.Errorf(errcode.NotFound, "vhost '%s' was deleted", host.Name())
	case s.buffer.cancelled.Load():
		return errcode.Errorf(errcode.Unavailable, "this node has lost contact with the other members: subscribe again")
	}
	return c.host.MaySubscribe(c.access.Presuming(), s.filter.text)
}

// A buffer is the sink of a subscription.
type buffer struct {
	options   SubscribeOptions
	filled    chan struct{} // has a value while there are messages, except within Next
	dropped   atomic.Uint64
	failed    atomic.Bool
	cancelled atomic.Bool

	mu       sync.Mutex
	messages []*message.Message // guarded by mu
	bytes    int64              // guarded by mu; of messages
}

func bufferedBytes(m *message.Message) int64 { return int64(m.Size()) + message.Overhead }

// take removes the first message. The caller has received from filled.
func (b *buffer) take() *message.Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.messages[0]
	b.messages[0] = nil
	if b.messages = b.messages[1:]; len(b.messages) > 0 {
		b.filled <- struct{}{}
	} else {
		b.messages = nil
	}
	b.bytes -= bufferedBytes(m)
	b.options.Memory.Release(bufferedBytes(m))
	return m
}

// Deliver implements hub.Sink.
func (b *buffer) Deliver(_ *hub.Consumer, ds []queue.Delivery) (hasRoom bool) {
	hasRoom = true // also after a panic: a paused queue would grow
	defer crash.ContainCallback(b)
	o := &b.options
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range ds {
		size := bufferedBytes(ds[i].Message)
		if b.bytes >= o.MaxBytes || o.Memory.Reserve(size, o.Name) != nil {
			b.dropped.Add(1)
			continue
		}
		b.bytes += size
		if b.messages = append(b.messages, ds[i].Message.Clone()); len(b.messages) == 1 {
			b.filled <- struct{}{}
		}
	}
	return hasRoom
}

// Cancelled implements hub.Sink.
func (b *buffer) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(b)
	b.cancelled.Store(true)
}

// Stop ends the subscription after a panic in a callback. It implements crash.Owner.
func (b *buffer) Stop(cause error) {
	crash.Log(b.options.Logger, b.options.Name+" ends because of an internal error; please report it", cause)
	b.failed.Store(true)
}
