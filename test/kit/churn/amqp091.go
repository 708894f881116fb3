package churn

import (
	"errors"
	"fmt"
	"net"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// maxProbes is the length limit of a queue with bindings. Failures leave old probes in it.
const maxProbes = 4

// A conn091 is a connection of AMQP 0-9-1 with a channel that has confirms.
type conn091 struct {
	*visit
	socket  net.Conn
	conn    *request.Connection
	channel *request.Channel
}

func (v *visit) connect091() (*conn091, error) {
	socket, err := v.dial(v.DialAMQP)
	if err != nil {
		return nil, err
	}
	c := &conn091{visit: v, socket: socket}
	c.conn, err = v.Track.Connect(func() (*amqp.Connection, error) {
		return amqp.Open(socket, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: v.User, Password: v.Password}}, Vhost: "/", Locale: "en_US"})
	})
	if err != nil {
		return nil, err
	}
	if c.channel, err = c.conn.Channel(); err != nil {
		return nil, err
	}
	return c, c.channel.Confirm(false)
}

func (c *conn091) close() error {
	defer c.hangUp(c.socket)
	return c.conn.Close()
}

// publish publishes a message several times, and waits for the confirms.
func (c *conn091) publish(exchange, key string, m amqp.Publishing, times int) (err error) {
	m.DeliveryMode = amqp.Persistent
	answers := make([]request.Confirmation, times)
	for i := range answers {
		if answers[i], err = c.channel.Publish(exchange, key, m); err != nil {
			return err
		}
	}
	for _, answer := range answers {
		if ok, err := answer.Wait(c.ctx); !ok {
			return errors.Join(fmt.Errorf("a message with key %s was not confirmed", key), err)
		}
	}
	return nil
}

func (c *conn091) declareExclusive(name string) error {
	_, err := c.channel.QueueDeclare(name, false, false, true, false, nil)
	return err
}

func (c *conn091) deleteQueue(name string) error {
	_, err := c.channel.QueueDelete(name, false, false, false)
	return err
}

// bindings lead from one exchange to the durable queue with the client's name.
type bindings struct {
	*conn091
	exchange string
}

func openBindings(exchange string) func(*visit) (set, error) {
	return func(v *visit) (set, error) {
		c, err := v.connect091()
		if err == nil {
			_, err = c.channel.QueueDeclare(v.Name, true, false, false, false, amqp.Table{"x-max-length": maxProbes})
		}
		return bindings{c, exchange}, err
	}
}

// binding returns a member's key and arguments, and a routing key that it matches. The arguments match as headers.
func (b bindings) binding(member string) (key string, arguments amqp.Table, routingKey string) {
	key = b.Name + "." + member
	switch b.exchange {
	case "amq.topic":
		i := form(member, 3)
		return key + []string{"", ".*", ".#"}[i], nil, key + []string{"", ".a", ".a.b"}[i]
	case "amq.headers":
		return key, amqp.Table{"member": member}, key
	}
	return key, nil, key
}

func (b bindings) add(member string) error {
	key, arguments, _ := b.binding(member)
	return b.channel.QueueBind(b.Name, key, b.exchange, false, arguments)
}

func (b bindings) remove(member string) error {
	key, arguments, _ := b.binding(member)
	return b.channel.QueueUnbind(b.Name, key, b.exchange, arguments)
}

func (b bindings) check(held []string, removed string) error { return b.sample(held, removed, b.works) }

// works reports whether a message to a member is in the queue when it is confirmed.
func (b bindings) works(member string) (bool, error) {
	_, headers, key := b.binding(member)
	probe := b.newName()
	if err := b.publish(b.exchange, key, amqp.Publishing{Headers: headers, Body: []byte(probe)}, 1); err != nil {
		return false, err
	}
	for {
		d, ok, err := b.channel.Get(b.Name, false)
		if !ok {
			return false, err
		}
		if err := b.channel.Ack(d.DeliveryTag, false); err != nil || string(d.Body) == probe {
			return true, err
		}
	}
}

// consumers share a queue that ends with their connection. Each takes one message at a time.
type consumers struct {
	*conn091
	queue      string
	deliveries map[string]<-chan amqp.Delivery // by member
}

func openConsumers(v *visit) (set, error) {
	c, err := v.connect091()
	if err != nil {
		return nil, err
	}
	s := consumers{c, v.newName(), map[string]<-chan amqp.Delivery{}}
	if err := c.declareExclusive(s.queue); err != nil {
		return nil, err
	}
	return s, c.channel.Qos(1, 0, false)
}

func (c consumers) add(member string) (err error) {
	c.deliveries[member], err = c.channel.Consume(c.queue, member, false, false, false, false, nil)
	return err
}

func (c consumers) remove(member string) error {
	delete(c.deliveries, member)
	return c.channel.Cancel(member, false)
}

// check publishes as many messages as there are consumers. If a removed consumer takes one, a held consumer waits in vain.
func (c consumers) check(held []string, _ string) error {
	if err := c.publish("", c.queue, amqp.Publishing{}, len(held)); err != nil {
		return err
	}
	var last uint64
	for _, member := range held {
		done := c.Track("the delivery of a confirmed message to consumer " + member)
		d, ok := <-c.deliveries[member]
		if done(); !ok {
			return fmt.Errorf("consumer %s has ended", member)
		}
		last = max(last, d.DeliveryTag)
	}
	return c.channel.Ack(last, true)
}

// exclusiveQueues belong to one connection.
type exclusiveQueues struct{ *conn091 }

func openExclusiveQueues(v *visit) (set, error) {
	c, err := v.connect091()
	return exclusiveQueues{c}, err
}

func (e exclusiveQueues) add(member string) error    { return e.declareExclusive(member) }
func (e exclusiveQueues) remove(member string) error { return e.deleteQueue(member) }

func (e exclusiveQueues) check(held []string, removed string) error {
	return e.sample(held, removed, e.works)
}

// works reports whether a message passes through a queue. It asks on another channel, which the lack of the queue closes.
func (e exclusiveQueues) works(member string) (bool, error) {
	if err := e.publish("", member, amqp.Publishing{}, 1); err != nil {
		return false, err
	}
	ch, err := e.conn.Channel()
	if err != nil {
		return false, err
	}
	_, ok, err := ch.Get(member, true)
	if reply := new(amqp.Error); errors.As(err, &reply) && reply.Code == amqp.NotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if !ok {
		return false, fmt.Errorf("queue %s exists, and lacks a confirmed message", member)
	}
	return true, ch.Close()
}
