package inproc

import (
	"cmp"
	"context"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"iter"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Consumer takes messages from the head of a queue, as basic.get does.
type Consumer struct{ consumer *hub.Consumer }

// A Delivery is a message that a Consumer holds until it is settled.
type Delivery struct {
	queue.Delivery
	Remaining int // ready messages behind it
}

// Consume returns a consumer of a queue that the user may read. The caller must close it.
func (c *Client) Consume(name string) (*Consumer, error) {
	consumer, err := c.host.Queues.Consume(c.access, name, hub.ConsumerOptions{Passive: true}) // a passive consumer needs no sink
	if err != nil {
		return nil, err
	}
	return &Consumer{consumer}, nil
}

// Close returns the unsettled messages to their places in the queue.
func (c *Consumer) Close() { c.consumer.Close() }

// Queue returns the consumer's queue.
func (c *Consumer) Queue() *hub.Queue { return c.consumer.Queue() }

// Ready returns how many messages wait in the queue.
func (c *Consumer) Ready() (int, error) {
	return c.consumer.Queue().Count().Ready, c.whyEmpty()
}

// Get yields the queue's ready messages, and takes each only when the loop asks for it. It does not wait for new messages. An error
// is its last result: ctx has ended, the queue's leader does not answer, or the broker stops.
func (c *Consumer) Get(ctx context.Context) iter.Seq2[Delivery, error] {
	return func(yield func(Delivery, error) bool) {
		for ctx.Err() == nil {
			d, remaining, ok := c.consumer.Get()
			if !ok || d.Message == nil {
				if err := c.whyEmpty(); err != nil {
					yield(Delivery{}, err)
				}
				return
			}
			if !yield(Delivery{d, remaining}, nil) {
				return
			}
		}
		yield(Delivery{}, ctx.Err())
	}
}

// whyEmpty returns an error if the queue only seems empty: its leader has not answered, or the client has outlived the broker's queues.
func (c *Consumer) whyEmpty() error {
	_, stopped := c.consumer.Queue().Exists()
	return cmp.Or(c.consumer.GetError(), stopped)
}

// Settle settles the deliveries with some tags, which rise, and returns when the log has that. If ctx ends before, they may still
// be settled.
func (c *Consumer) Settle(ctx context.Context, o queue.Outcome, tags ...uint64) (err error) {
	var ranges []hub.Range
	for _, tag := range tags {
		ranges = unacked.AppendRange(ranges, hub.Range{From: tag, To: tag})
	}
	if len(ranges) == 0 {
		return nil
	}
	done := make(chan error, 1)
	c.consumer.SettleDurably(o, func(err error) { done <- err }, ranges...)
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return errcode.Wrap(errcode.Unavailable, "cannot settle messages of queue '"+c.consumer.Queue().Name()+"': "+err.Error(), err)
	}
	return nil
}
