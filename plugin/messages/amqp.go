package messages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/console"
)

// AMQP is a client of AMQP 0-9-1 with one channel, until Close.
type AMQP struct {
	conn     *amqp.Connection
	channel  *amqp.Channel
	returned chan amqp.Return
	consumed <-chan amqp.Delivery
	ack      bool
	left     int // messages until the consumer is cancelled; 0 is unlimited
	closed   chan *amqp.Error
}

// DialAMQP connects.
func DialAMQP(ctx context.Context, e Endpoint) (*AMQP, error) {
	socket, err := e.dial(ctx)
	if err != nil {
		return nil, err
	}
	vhost := cmp.Or(e.VHost, "/")
	const heartbeat = 30 * time.Second
	c := amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: e.Username, Password: e.Password}}, Vhost: vhost, Heartbeat: heartbeat, Properties: amqp.Table{"connection_name": "kubectl-turnstone"}}
	c.Properties["turnstone.peek"] = true
	conn, err := amqp.Open(socket, c)
	if err != nil {
		socket.Close() //nolint:errcheck // it failed already
		return nil, fmt.Errorf("connect as user %q to virtual host %q: %w", e.Username, vhost, err)
	}
	a := &AMQP{conn: conn}
	if a.channel, err = conn.Channel(); err != nil {
		conn.Close() //nolint:errcheck // it failed already
		return nil, err
	}
	a.closed = a.channel.NotifyClose(make(chan *amqp.Error, 1))
	return a, nil
}

// Close ends the connection. Unacknowledged messages return to their queue.
func (a *AMQP) Close() {
	a.conn.Close() //nolint:errcheck // it ends in either case
}

// Publish publishes, and waits until the broker has confirmed.
func (a *AMQP) Publish(ctx context.Context, msg Message) (unrouted bool, err error) {
	if a.returned == nil {
		if err := a.channel.Confirm(false); err != nil {
			return false, err
		}
		a.returned = a.channel.NotifyReturn(make(chan amqp.Return, 1))
	}
	p := amqp.Publishing{ContentType: msg.Type, ReplyTo: msg.ReplyTo, Body: msg.Body, Headers: amqp.Table{}, DeliveryMode: amqp.Transient}
	if msg.Persistent {
		p.DeliveryMode = amqp.Persistent
	}
	if msg.Expiry > 0 {
		p.Expiration = strconv.FormatInt(msg.Expiry.Milliseconds(), 10)
	}
	for _, h := range msg.Headers {
		p.Headers[h.Name] = h.Value
	}
	const mandatory = true
	confirm, err := a.channel.PublishWithDeferredConfirmWithContext(ctx, msg.Exchange, msg.Key, mandatory, false, p)
	if err != nil {
		return false, err
	}
	select {
	case <-confirm.Done():
	case err := <-a.closed:
		return false, closedBy(err)
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if !confirm.Acked() {
		return false, errors.New("broker did not take the message (nack): its queue is full, or it cannot store it now")
	}
	select { // a return comes before the confirm
	case <-a.returned:
		return true, nil
	default:
		return false, nil
	}
}

func closedBy(err *amqp.Error) error {
	if err == nil {
		return errors.New("broker closed the channel")
	}
	return fmt.Errorf("broker closed the channel: %s", err.Reason)
}

// Peek reads up to n messages of a queue. Close returns them, which does not count towards the queue's delivery limit.
func (a *AMQP) Peek(queue string, n int, fn func(Delivery) error) (seen int, err error) {
	for ; seen < n; seen++ {
		d, ok, err := a.channel.Get(queue, false)
		if err != nil || !ok {
			return seen, err
		}
		if err := fn(received(d)); err != nil {
			return seen, err
		}
	}
	return seen, nil
}

const consumerTag = "kubectl-turnstone"

// Consume starts to consume n messages from a queue, or all if n is 0; they come with Next.
func (a *AMQP) Consume(queue string, n int) (err error) {
	a.ack, a.left = true, n
	if err = a.channel.Qos(1, 0, false); err != nil {
		return err
	}
	a.consumed, err = a.channel.Consume(queue, consumerTag, false, false, false, false, nil)
	return err
}

// acknowledge takes a message out of its queue. It cancels the consumer before the last one: the broker would deliver
// another message, and mark it as redelivered when it returns.
func (a *AMQP) acknowledge(d amqp.Delivery) error {
	if a.left == 1 {
		if err := a.channel.Cancel(consumerTag, false); err != nil {
			return err
		}
	}
	a.left = max(a.left-1, 0)
	return d.Ack(false)
}

// Listen binds a new queue to an exchange; its messages come with Next.
func (a *AMQP) Listen(exchange string, keys []string) error {
	q, err := a.channel.QueueDeclare("", false, true, true, false, nil)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if err := a.channel.QueueBind(q.Name, key, exchange, false, nil); err != nil {
			return err
		}
	}
	a.consumed, err = a.channel.Consume(q.Name, "", true, true, false, false, nil)
	return err
}

// Next returns the next message.
func (a *AMQP) Next(ctx context.Context) (Delivery, error) {
	select {
	case d, ok := <-a.consumed:
		if !ok {
			return Delivery{}, closedBy(<-a.closed)
		}
		msg := received(d)
		if a.ack {
			msg.Acknowledge = func() error { return a.acknowledge(d) }
		}
		return msg, nil
	case <-ctx.Done():
		return Delivery{}, ctx.Err()
	}
}

func received(d amqp.Delivery) Delivery {
	msg := Delivery{Message: console.Message{Time: time.Now(), Exchange: d.Exchange, Key: d.RoutingKey, Body: d.Body}}
	switch d.DeliveryMode {
	case amqp.Persistent:
		msg.add("deliveryMode", "persistent")
	case amqp.Transient:
		msg.add("deliveryMode", "transient")
	}
	if d.Redelivered {
		msg.add("redelivered", "true")
	}
	if d.Priority > 0 {
		msg.add("priority", strconv.Itoa(int(d.Priority)))
	}
	msg.add("contentType", d.ContentType)
	msg.add("contentEncoding", d.ContentEncoding)
	msg.add("correlationId", d.CorrelationId)
	msg.add("replyTo", d.ReplyTo)
	msg.add("expiration", d.Expiration)
	msg.add("messageId", d.MessageId)
	if !d.Timestamp.IsZero() {
		msg.add("timestamp", d.Timestamp.UTC().Format(time.RFC3339))
	}
	msg.add("type", d.Type)
	msg.add("userId", d.UserId)
	msg.add("appId", d.AppId)
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		value := d.Headers[name]
		if b, ok := value.([]byte); ok {
			value = bytesText(b)
		}
		msg.add("header."+name, fmt.Sprint(value))
	}
	return msg
}
