package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// maxGetPause keeps getters slower than their queues' publishers, so that the bounded queue is often full.
const maxGetPause = 80 * time.Millisecond

// A conn091 is a connection of AMQP 0-9-1 with one channel at a time.
type conn091 struct {
	*session
	conn       *request.Connection
	channel    *request.Channel
	closed     chan *amqp.Error // of the channel
	route      route
	confirms   chan amqp.Confirmation
	deliveries <-chan amqp.Delivery // nil for a getter
}

func dial091(s *session) (*conn091, error) {
	// The broker's interval of heartbeats applies, which is longer than a node is frozen.
	conn, err := s.track.Connect(func() (*amqp.Connection, error) {
		return amqp.Open(s.socket, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: brokers.User, Password: brokers.Password}}, Vhost: "/", Locale: "en_US"})
	})
	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	c := &conn091{session: s, conn: conn}
	return c, c.openChannel()
}

func (c *conn091) openChannel() (err error) {
	if c.channel, err = c.conn.Channel(); err != nil {
		return fmt.Errorf("open a channel: %w", err)
	}
	c.closed = c.channel.NotifyClose(make(chan *amqp.Error, 1))
	return nil
}

// with091 returns a role that runs a function on a connection.
func with091(use func(context.Context, *conn091) error) role {
	return func(ctx context.Context, s *session) error {
		c, err := dial091(s)
		if err == nil {
			err = use(ctx, c)
		}
		if err != nil {
			return err
		}
		s.end()
		return c.close()
	}
}

func (c *conn091) close() error { return c.explain("close", c.conn.Close()) }

// explain adds to an error why the channel was closed.
func (c *conn091) explain(operation string, err error) error {
	if err == nil {
		return nil
	}
	select {
	case reason := <-c.closed:
		if reason != nil {
			err = reason
		}
	default:
	}
	return fmt.Errorf("%s: %w", operation, err)
}

func confirming091(s *session, r route) (*conn091, error) {
	c, err := dial091(s)
	if err != nil {
		return nil, err
	}
	c.route, c.confirms = r, c.channel.NotifyPublish(make(chan amqp.Confirmation, 2*maxUnconfirmed))
	return c, c.explain("select confirms", c.channel.Confirm(false))
}

func open091(s *session, r route) (sender, error) { return confirming091(s, r) }

func poll091(s *session, queue string) (receiver, error) { return confirming091(s, to(queue)) }

func subscribe091(s *session, queue string) (receiver, error) {
	c, err := confirming091(s, to(queue))
	if err != nil {
		return nil, err
	}
	return c, c.subscribe(queue, prefetch)
}

func (c *conn091) subscribe(queue string, prefetch int) error {
	err := c.channel.Qos(prefetch, 0, false)
	if err == nil {
		c.deliveries, err = c.channel.Consume(queue, "", false, false, false, false, nil)
	}
	return c.explain("consume", err)
}

func (c *conn091) send(body []byte, priority uint8) (outcome, error) {
	_, err := c.channel.Publish(c.route.exchange, c.route.key, amqp.Publishing{DeliveryMode: amqp.Persistent, Priority: priority, Body: body})
	return c.awaitConfirm, c.explain("publish", err)
}

func (c *conn091) awaitConfirm() (history.Outcome, error) {
	defer c.track("basic.publish")()
	switch confirm, ok := <-c.confirms; {
	case !ok:
		return history.Unknown, c.explain("await a confirm", amqp.ErrClosed)
	case confirm.Ack:
		return history.Accepted, nil
	}
	return history.Refused, nil
}

func (c *conn091) receive(ctx context.Context) (*incoming, error) {
	if c.deliveries == nil {
		return c.get(ctx)
	}
	select {
	case d, ok := <-c.deliveries:
		if !ok {
			return nil, c.explain("consume", errors.New("the consumer was cancelled"))
		}
		return c.incoming(d), nil
	case <-time.After(receiveTimeout):
		return nil, nil
	}
}

func (c *conn091) get(ctx context.Context) (*incoming, error) {
	c.pause(ctx, maxGetPause)
	d, ok, err := c.channel.Get(c.route.key, false)
	if !ok {
		return nil, c.explain("get", err)
	}
	return c.incoming(d), nil
}

func (c *conn091) incoming(d amqp.Delivery) *incoming {
	return &incoming{d.Body, d.Redelivered, func(how history.Settlement) error {
		if how == history.Acked {
			return c.explain("acknowledge", c.channel.Ack(d.DeliveryTag, false))
		}
		return c.explain("reject", c.channel.Reject(d.DeliveryTag, how == history.Requeued))
	}}
}

// outcomeOf returns the outcome of a method, for which refusal is the expected reply code. It replaces a channel that the reply has closed.
func (c *conn091) outcomeOf(err error, refusal int) (history.Outcome, error) {
	var reply *amqp.Error
	switch {
	case err == nil:
		return history.Accepted, nil
	case !errors.As(err, &reply) || !reply.Server:
	case reply.Code == amqp.NotFound:
		return history.NotFound, c.openChannel()
	case reply.Code == refusal:
		return history.Refused, c.openChannel()
	}
	return history.Unknown, err
}
