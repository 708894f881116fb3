package everything

import (
	"errors"
	"math"
	"net"

	amqp "github.com/rabbitmq/amqp091-go"
)

func init() {
	protocols["amqp091"] = protocol{"amqp", func(socket net.Conn, l login) (client, error) {
		c, err := open091(socket, l)
		if err != nil {
			return nil, err
		}
		return c, c.channel.Confirm(false)
	}}
	protocols["amqp091-tx"] = protocol{"amqp", func(socket net.Conn, l login) (client, error) {
		c, err := open091(socket, l)
		if err != nil {
			return nil, err
		}
		return committing{c}, c.channel.Tx()
	}}
}

type client091 struct {
	channel    *amqp.Channel
	deliveries <-chan amqp.Delivery
	closed     <-chan *amqp.Error
}

func open091(socket net.Conn, l login) (*client091, error) {
	conn, err := amqp.Open(socket, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: l.user, Password: l.password}}, Vhost: "/", Locale: "en_US"})
	if err != nil {
		return nil, err
	}
	channel, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	return &client091{channel: channel, closed: channel.NotifyClose(make(chan *amqp.Error, 1))}, nil
}

// cause returns why the channel has ended; nil if that is not known.
func (c *client091) cause() error {
	select {
	case err := <-c.closed:
		if err != nil {
			return err
		}
	default:
	}
	return nil
}

func (c *client091) commit() error   { return c.channel.TxCommit() }
func (c *client091) rollBack() error { return c.channel.TxRollback() }

func (c *client091) send(m message) error {
	if m.exchange == "" && !m.toQueue {
		m.exchange = "amq.topic"
	}
	p := amqp.Publishing{DeliveryMode: amqp.Persistent, Headers: m.headers, MessageId: m.body[:min(len(m.body), math.MaxUint8)], Body: []byte(m.body)}
	if m.transient {
		p.DeliveryMode = amqp.Transient
	}
	confirmation, err := c.channel.PublishWithDeferredConfirm(m.exchange, m.key, false, false, p)
	if err == nil && confirmation != nil && !confirmation.Wait() { // a transaction has none
		return errors.Join(errors.New("the message is not confirmed"), c.cause())
	}
	return err
}

func (c *client091) subscribe(queue string) (err error) {
	if err = c.channel.Qos(prefetch, 0, false); err == nil {
		c.deliveries, err = c.channel.Consume(queue, "", false, false, false, false, nil)
	}
	return err
}

func (c *client091) receive() (delivery, error) {
	d, ok := <-c.deliveries
	if !ok {
		return delivery{}, errors.Join(errors.New("the consumer has ended"), c.cause())
	}
	return delivery{string(d.Body), func() error { return d.Ack(false) }, func() error { return d.Reject(false) }}, nil
}
