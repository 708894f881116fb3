package request

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A Connection is a connection of AMQP 0-9-1. Connection and Channel hide the library's types, so that no call escapes the tracker.
type Connection struct {
	conn  *amqp.Connection
	track Tracker
}

// Connect opens a connection with one of the library's functions.
func (t Tracker) Connect(open func() (*amqp.Connection, error)) (*Connection, error) {
	defer t("connection.open")()
	conn, err := open()
	if err != nil {
		return nil, err
	}
	return &Connection{conn, t}, nil
}

// Close sends connection.close.
func (c *Connection) Close() error {
	defer c.track("connection.close")()
	return c.conn.Close()
}

// Channel opens a channel.
func (c *Connection) Channel() (*Channel, error) {
	defer c.track("channel.open")()
	ch, err := c.conn.Channel()
	if err != nil {
		return nil, err
	}
	return &Channel{ch, c.track}, nil
}

// A Channel has the methods of the library's channel that the tests use.
type Channel struct {
	ch    *amqp.Channel
	track Tracker
}

func address(exchange, key string) string {
	return fmt.Sprintf("exchange %q with key %q", exchange, key)
}

// IsClosed reports whether the channel is closed.
func (c *Channel) IsClosed() bool { return c.ch.IsClosed() }

// NotifyClose registers a listener for the end of the channel.
func (c *Channel) NotifyClose(to chan *amqp.Error) chan *amqp.Error { return c.ch.NotifyClose(to) }

// A Confirmation is the broker's coming answer to a message.
type Confirmation struct {
	answer *amqp.DeferredConfirmation
	name   string
	track  Tracker
}

// Publish sends a message. The result may be waited for if the channel has confirms.
func (c *Channel) Publish(exchange, key string, m amqp.Publishing) (Confirmation, error) {
	name := "basic.publish to " + address(exchange, key)
	defer c.track(name)()
	answer, err := c.ch.PublishWithDeferredConfirm(exchange, key, false, false, m)
	return Confirmation{answer, name, c.track}, err
}

// Wait reports whether the message was confirmed. The end of the channel counts as a refusal.
func (c Confirmation) Wait(ctx context.Context) (bool, error) {
	defer c.track(c.name)()
	return c.answer.WaitContext(ctx)
}

// NotifyPublish registers a listener for confirms. The caller tracks its waits for them.
func (c *Channel) NotifyPublish(to chan amqp.Confirmation) chan amqp.Confirmation {
	return c.ch.NotifyPublish(to)
}

// Close sends channel.close.
func (c *Channel) Close() error {
	defer c.track("channel.close")()
	return c.ch.Close()
}

// Confirm sends confirm.select.
func (c *Channel) Confirm(noWait bool) error {
	defer c.track("confirm.select")()
	return c.ch.Confirm(noWait)
}

// Qos sends basic.qos.
func (c *Channel) Qos(count, size int, global bool) error {
	defer c.track("basic.qos")()
	return c.ch.Qos(count, size, global)
}

// QueueDeclare sends queue.declare.
func (c *Channel) QueueDeclare(name string, durable, autoDelete, exclusive, noWait bool, args amqp.Table) (amqp.Queue, error) {
	defer c.track("queue.declare " + name)()
	return c.ch.QueueDeclare(name, durable, autoDelete, exclusive, noWait, args)
}

// QueueDeclarePassive sends a passive queue.declare.
func (c *Channel) QueueDeclarePassive(name string, durable, autoDelete, exclusive, noWait bool, args amqp.Table) (amqp.Queue, error) {
	defer c.track("passive queue.declare " + name)()
	return c.ch.QueueDeclarePassive(name, durable, autoDelete, exclusive, noWait, args)
}

// QueueDelete sends queue.delete.
func (c *Channel) QueueDelete(name string, ifUnused, ifEmpty, noWait bool) (int, error) {
	defer c.track("queue.delete " + name)()
	return c.ch.QueueDelete(name, ifUnused, ifEmpty, noWait)
}

// QueuePurge sends queue.purge.
func (c *Channel) QueuePurge(name string, noWait bool) (int, error) {
	defer c.track("queue.purge " + name)()
	return c.ch.QueuePurge(name, noWait)
}

// QueueBind sends queue.bind.
func (c *Channel) QueueBind(name, key, exchange string, noWait bool, args amqp.Table) error {
	defer c.track("queue.bind " + name + " to " + address(exchange, key))()
	return c.ch.QueueBind(name, key, exchange, noWait, args)
}

// QueueUnbind sends queue.unbind.
func (c *Channel) QueueUnbind(name, key, exchange string, args amqp.Table) error {
	defer c.track("queue.unbind " + name + " from " + address(exchange, key))()
	return c.ch.QueueUnbind(name, key, exchange, args)
}

// ExchangeDeclare sends exchange.declare.
func (c *Channel) ExchangeDeclare(name, kind string, durable, autoDelete, internal, noWait bool, args amqp.Table) error {
	defer c.track("exchange.declare " + name)()
	return c.ch.ExchangeDeclare(name, kind, durable, autoDelete, internal, noWait, args)
}

// Consume sends basic.consume.
func (c *Channel) Consume(queue, tag string, autoAck, exclusive, noLocal, noWait bool, args amqp.Table) (<-chan amqp.Delivery, error) {
	defer c.track("basic.consume " + queue)()
	return c.ch.Consume(queue, tag, autoAck, exclusive, noLocal, noWait, args)
}

// Cancel sends basic.cancel.
func (c *Channel) Cancel(tag string, noWait bool) error {
	defer c.track("basic.cancel " + tag)()
	return c.ch.Cancel(tag, noWait)
}

// Get sends basic.get.
func (c *Channel) Get(queue string, autoAck bool) (amqp.Delivery, bool, error) {
	defer c.track("basic.get " + queue)()
	return c.ch.Get(queue, autoAck)
}

// Ack sends basic.ack.
func (c *Channel) Ack(tag uint64, multiple bool) error {
	defer c.track("basic.ack")()
	return c.ch.Ack(tag, multiple)
}

// Nack sends basic.nack.
func (c *Channel) Nack(tag uint64, multiple, requeue bool) error {
	defer c.track("basic.nack")()
	return c.ch.Nack(tag, multiple, requeue)
}

// Reject sends basic.reject.
func (c *Channel) Reject(tag uint64, requeue bool) error {
	defer c.track("basic.reject")()
	return c.ch.Reject(tag, requeue)
}

// Tx sends tx.select.
func (c *Channel) Tx() error {
	defer c.track("tx.select")()
	return c.ch.Tx()
}

// TxCommit sends tx.commit.
func (c *Channel) TxCommit() error {
	defer c.track("tx.commit")()
	return c.ch.TxCommit()
}

// TxRollback sends tx.rollback.
func (c *Channel) TxRollback() error {
	defer c.track("tx.rollback")()
	return c.ch.TxRollback()
}
