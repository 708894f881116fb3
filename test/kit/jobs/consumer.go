package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

const maxConsumerPause = 200 * time.Millisecond

// A consumer works on the queue without sessions, and on the sub-queues.
type consumer struct {
	*worker
	locks    *sb.Receiver
	dead     []source
	expiring *delivery // is completed when its lock has expired
}

func (w *worker) consume() (err error) {
	c := &consumer{worker: w}
	if c.locks, err = c.NewReceiverForQueue(lockQueue, nil); err != nil {
		return err
	}
	if c.dead, err = c.subQueues(); err != nil {
		return err
	}
	if err := c.loop(maxConsumerPause, c.work, c.work, c.work, c.workOnDeadLetters); err != nil {
		return err
	}
	return c.tolerate(c.completeExpiring())
}

// work receives messages and gives each some fate, and takes a deferred message.
func (c *consumer) work() error {
	if c.expiring != nil && time.Since(c.expiring.at) > expiryTime {
		c.ledger.count("expired message locks")
		return c.completeExpiring()
	}
	from := source{c.locks, lockQueue}
	waiting, err := c.peek(from, 0, 20)
	if err != nil {
		return err
	}
	all, err := c.receive(from)
	for _, d := range all {
		err = errors.Join(err, c.tolerate(c.handle(d)))
	}
	i := slices.IndexFunc(waiting, func(m *sb.ReceivedMessage) bool { return m.State == sb.MessageStateDeferred })
	if i < 0 || err != nil {
		return err
	}
	return c.takeDeferred(from, waiting[i])
}

func (c *consumer) handle(d *delivery) error {
	switch n := c.random.IntN(6); {
	case d.wrong != "":
		return c.settle(d, completion, settleTimeout)
	case n == 0 && c.expiring == nil:
		c.expiring = d
		return nil
	case n == 1:
		if err := c.call("renew "+d.MessageID, func(ctx context.Context) error { return c.locks.RenewMessageLock(ctx, d.ReceivedMessage, nil) }); err != nil {
			return err
		}
		c.ledger.count("renewals")
	}
	return c.settle(d, pick(c.worker, completion, completion, completion, abandonment, abandonment, deferral, deadLettering), settleTimeout)
}

func (c *consumer) completeExpiring() error {
	d := c.expiring
	if c.expiring = nil; d == nil {
		return nil
	}
	return c.settle(d, completion, settleTimeout)
}

func (c *consumer) takeDeferred(from source, m *sb.ReceivedMessage) error {
	const byNumber = true
	messages, err := ask(c.connection, "take "+m.MessageID, func(ctx context.Context) ([]*sb.ReceivedMessage, error) {
		return c.locks.ReceiveDeferredMessages(ctx, []int64{*m.SequenceNumber}, nil)
	})
	if err != nil {
		return err
	}
	return c.settleAll(c.deliveries(from, messages, byNumber), pick(c.worker, completion, completion, deadLettering))
}

func (c *consumer) workOnDeadLetters() error {
	from := pick(c.worker, c.dead...)
	if waiting, err := c.peek(from, 0, 1); len(waiting) == 0 {
		return err
	}
	all, err := c.receive(from)
	if err != nil {
		return err
	}
	return c.settleAll(all, completion)
}
