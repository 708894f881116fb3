package workload

import (
	"context"
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

// Outlast connects clients to a node, and runs a fault that they must outlast: a clean session, a persistent session, each with a will,
// and the owner of an exclusive queue.
func (w *Workload) Outlast(ctx context.Context, n *brokers.Node, fault func() error) error {
	around := func(c client) func() error { return func() error { return w.onceOn(ctx, n, c) } }
	owner := around(amqpClient("outlast with an exclusive queue", outlastWithQueue(fault)))
	persistent := around(mqttClient("outlast with a persistent session", outlastWithSession(true, owner)))
	return around(mqttClient("outlast with a clean session", outlastWithSession(false, persistent)))()
}

func outlastWithQueue(fault func() error) role {
	return with091(func(_ context.Context, c *conn091) error {
		name := c.uniqueID()
		if _, err := c.channel.QueueDeclare(name, false, false, true, false, nil); err != nil {
			return err
		}
		if err := fault(); err != nil {
			return err
		}
		_, err := c.channel.QueueDeclarePassive(name, false, false, true, false, nil)
		return err
	})
}

// outlastWithSession returns a role whose will the history reports if it is published before the session's last message.
func outlastWithSession(persistent bool, fault func() error) role {
	return func(_ context.Context, s *session) error {
		will := s.history.Will(history.Will{ID: s.nextMessage(), Connection: s.Connection, Topic: wills})
		connect := s.cleanStart(s.uniqueID())
		connect.Will = &packet.Will{QoS: 2, Topic: wills, Payload: encodeBody(will.ID)}
		if persistent {
			connect = withExpiry(connect, shortExpiry)
		}
		c, err := dialMQTT(s, connect)
		if err != nil {
			return err
		}
		will.Accepted = s.history.Now()
		if err := fault(); err != nil {
			return err
		}
		sent := s.history.Now()
		if err := c.publishAndWait(packet.Publish{Topic: []byte("pulse")}); err != nil {
			return err
		}
		will.Served = sent
		return nil
	}
}

// Burst publishes messages of nearly the largest size to a queue that keeps one, and then waits for all their confirms.
func (w *Workload) Burst(ctx context.Context, count int) error {
	const name, overhead = "bursts", 4 << 10
	body := make([]byte, w.cluster.MessageBytes()-overhead)
	return w.once(ctx, amqpClient("burst", with091(func(ctx context.Context, c *conn091) error {
		_, err := c.channel.QueueDeclare(name, true, false, false, false, amqp.Table{"x-max-length": 1})
		if err = errors.Join(err, c.channel.Confirm(false)); err != nil {
			return err
		}
		var waits []func(context.Context) (bool, error)
		for range count {
			confirm, err := c.channel.Publish("", name, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
			if err != nil {
				return err
			}
			waits = append(waits, confirm.Wait)
		}
		for _, wait := range waits {
			if ok, err := wait(ctx); !ok {
				return errors.Join(fmt.Errorf("a message to %s was not confirmed", name), err)
			}
		}
		return nil
	})))
}
