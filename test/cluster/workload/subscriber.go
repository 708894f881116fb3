package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

const (
	// A listener keeps most subscriptions for up to maxSubscribed, and has none for up to maxUnsubscribed.
	maxSubscribed, maxUnsubscribed = 2 * time.Second, 500 * time.Millisecond
	// A member of the group stays for up to maxMembership, and acknowledges nothing for up to maxNeglect before it leaves.
	maxMembership, maxNeglect = 5 * time.Second, 500 * time.Millisecond
)

// listen returns the role of a client that subscribes to news and unsubscribes, again and again. Each of its connections starts
// a new session, clean or persistent. The publishers on all nodes send a message as soon as it has a response.
func (w *Workload) listen(clientID string) role {
	return func(ctx context.Context, s *session) error {
		connect := s.cleanStart(clientID)
		if s.random.IntN(2) == 0 {
			connect = withExpiry(connect, time.Minute)
		}
		c, err := dialMQTT(s, connect)
		if err != nil {
			return err
		}
		subscriber := fmt.Sprintf("%s/%d", clientID, s.ID)
		c.onPublish = func(p *packet.Publish) error { return c.accept(subscriber, p) }
		for ctx.Err() == nil {
			if err := w.listenOnce(ctx, c, subscriber); err != nil {
				return err
			}
		}
		return c.close()
	}
}

func (w *Workload) listenOnce(ctx context.Context, c *connMQTT, subscriber string) error {
	record := c.history.Subscribe(history.Subscription{Connection: c.Connection, Subscriber: subscriber, Topic: news})
	if err := c.subscribe(news, 1); err != nil {
		return err
	}
	record.Return = c.history.Now()
	w.subscribed.raise()
	period := c.upTo(maxSubscribed)
	if c.random.IntN(16) == 0 {
		period = maxLifetime // through whole faults
	}
	if err := c.receiveFor(ctx, period); err != nil {
		return err
	}
	record.Cancelling = c.history.Now()
	if err := c.unsubscribe(news); err != nil {
		return err
	}
	record.Cancelled = c.history.Now()
	w.subscribed.raise()
	return c.receiveFor(ctx, c.upTo(maxUnsubscribed))
}

// witness is the role of a clean session that subscribes with QoS 2 to the messages of the roaming devices. They repeat their messages
// through other nodes, and it must get each once all the same.
func witness(ctx context.Context, s *session) error {
	subscriber := s.uniqueID()
	c, err := dialMQTT(s, s.cleanStart(subscriber))
	if err != nil {
		return err
	}
	c.onPublish = func(p *packet.Publish) error { return c.accept(subscriber, p) }
	record := c.history.Subscribe(history.Subscription{Connection: c.Connection, Subscriber: subscriber, Topic: exactlyOnce})
	if err := c.subscribe(exactlyOnce, 2); err != nil {
		return err
	}
	record.Return = c.history.Now()
	if err := c.receiveFor(ctx, maxLifetime); err != nil {
		return err
	}
	return c.close()
}

// receiveFor handles messages for a period, or until ctx ends.
func (c *connMQTT) receiveFor(ctx context.Context, period time.Duration) (err error) {
	for end := time.Now().Add(period); err == nil && ctx.Err() == nil && time.Now().Before(end); {
		err = c.readUntil(time.Now().Add(min(receiveTimeout, time.Until(end))), c.handleMessage)
	}
	return err
}

// share is the role of a member of the group with a clean session. It leaves with messages that it has neither recorded nor
// acknowledged, and which another member must get.
func share(ctx context.Context, s *session) error {
	c, err := dialMQTT(s, s.cleanStart(s.uniqueID()))
	if err != nil {
		return err
	}
	c.onPublish = func(p *packet.Publish) error { return c.accept(workers, p) }
	if err := c.subscribe(workers, 1); err != nil {
		return err
	}
	if err := c.receiveFor(ctx, s.upTo(maxMembership)); err != nil {
		return err
	}
	c.onPublish = func(*packet.Publish) error { return nil }
	switch err := c.receiveFor(ctx, s.upTo(maxNeglect)); {
	case err != nil || s.random.IntN(3) == 0:
		return err
	case s.random.IntN(2) == 0:
		return errors.Join(c.unsubscribe(workers), c.close())
	}
	return c.close()
}
