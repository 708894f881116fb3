package inproc

import (
	"context"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// StreamOptions configure Client.Stream. The callbacks run on the goroutine of the queue: they must not block or call the hub.
type StreamOptions struct {
	// Tag names the consumer in lists.
	Tag string
	// Limit is how many deliveries may be unsettled.
	Limit int
	// Selector leaves other messages in the queue; empty selects all.
	Selector string
	// Account counts the deliveries that OnDeliver keeps. Large ones wait in the queue until it has room for them.
	Account *budget.Account
	// OnDeliver gets deliveries, which are valid during the call unless their messages are Owned. If it returns false, the stream
	// pauses until Resume.
	OnDeliver func([]queue.Delivery) (hasRoom bool)
	// OnEnd gets the reason for which no more deliveries come.
	OnEnd  func(error)
	Logger *slog.Logger
}

// A Stream is a consumer that gets the messages of a queue as they come, for a service that keeps many in flight. Their locks last
// until they are settled.
type Stream struct {
	consumer *hub.Consumer
	locks    *locks
	ranges   []hub.Range // scratch
}

// Stream joins a queue that the user may read. Deliveries begin with Resume. The caller must close the stream.
func (c *Client) Stream(name string, o StreamOptions) (*Stream, error) {
	s := &streamSink{options: o, queue: name}
	joining := hub.ConsumerOptions{Tag: o.Tag, Sink: s, Limit: o.Limit}
	if o.Selector != "" {
		var err error
		if s.selector, err = filter.OfSelector(o.Selector); err != nil {
			return nil, err
		}
		joining.Select, joining.Selector = s.selects, s.selector.Append(nil)
	}
	consumer, err := c.host.Queues.Consume(c.access, name, joining)
	if err != nil {
		return nil, err
	}
	s.locks.setQueue(consumer.Queue())
	return &Stream{consumer: consumer, locks: &s.locks}, nil
}

// Resume begins the deliveries, and continues them after a pause. Any goroutine may call it.
func (s *Stream) Resume() { s.consumer.Resume() }

// SetLimit changes StreamOptions.Limit.
func (s *Stream) SetLimit(n int) { s.consumer.SetLimit(n) }

// Settle settles the deliveries with some tags, which rise. It does not wait for the log.
func (s *Stream) Settle(o queue.Outcome, tags []uint64) {
	s.locks.remove(tags)
	s.ranges = s.ranges[:0]
	for _, tag := range tags {
		s.ranges = unacked.AppendRange(s.ranges, hub.Range{From: tag, To: tag})
	}
	s.consumer.Settle(o, s.ranges...)
}

// SetAside is Settle with the outcome queue.SetAside for one delivery, whose message keeps some annotations.
func (s *Stream) SetAside(tag uint64, annotations []byte) {
	s.locks.remove([]uint64{tag})
	s.consumer.SettleAnnotated(queue.SetAside, hub.Range{From: tag, To: tag}, annotations)
}

// Stop ends new deliveries. None comes after it has returned.
func (s *Stream) Stop() { s.consumer.Stop() }

// Close returns the unsettled messages to their places in the queue. It first waits until the log has the settlements, or ctx ends.
func (s *Stream) Close(ctx context.Context) {
	settled := make(chan error, 1)
	s.consumer.SettleDurably(queue.Accept, func(err error) { settled <- err })
	select {
	case <-settled: //nolint:errcheck // a lost settlement causes only a redelivery
	case <-ctx.Done():
	}
	s.locks.setQueue(nil)
	s.consumer.Close()
}

// A streamSink is the hub's side of a Stream. It belongs to the owner of the queue.
type streamSink struct {
	options  StreamOptions
	queue    string
	selector *filter.Set
	locks    locks
}

// Deliver implements hub.Sink.
func (s *streamSink) Deliver(_ *hub.Consumer, ds []queue.Delivery) (hasRoom bool) {
	defer crash.ContainCallback(s)
	s.locks.add(ds)
	return s.options.OnDeliver(ds)
}

// Denied implements hub.WatchedSink.
func (s *streamSink) Denied(why error) {
	defer crash.ContainCallback(s)
	s.options.OnEnd(why)
}

// Account implements client.CountedSink.
func (s *streamSink) Account() *budget.Account { return s.options.Account }

// Cancelled implements hub.Sink.
func (s *streamSink) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(s)
	s.options.OnEnd(errcode.Errorf(errcode.Unavailable, "queue '%s' was deleted, or has another leader", s.queue))
}

func (s *streamSink) selects(it *queue.Item) (matches bool, cost int) {
	defer crash.ContainCallback(s)
	return s.selector.Matches(it)
}

// Stop ends the stream after a panic in a callback. It implements crash.Owner.
func (s *streamSink) Stop(cause error) {
	crash.Log(s.options.Logger, "consumer ends because of an internal error; please report it", cause)
	s.options.OnEnd(cause)
}
