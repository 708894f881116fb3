package soak

import (
	"fmt"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// turnover publishes and consumes large messages, so that the log turns over under its live entries. A few of them stay for long.
type turnover struct {
	history
	rng  *rand.Rand
	made bool
}

func newTurnover(s *soak, n int) *turnover {
	return &turnover{history: history{name: fmt.Sprint("turnover-", n), soak: s}, rng: s.random()}
}

func (c *turnover) live(l *life, stop <-chan struct{}) {
	c.life = l.number
	conn, err := l.amqp091(c.rng)
	if err == nil {
		err = c.work(conn, stop)
		conn.Close() //nolint:errcheck // the broker may be gone
	}
	c.left(l, err)
}

func (c *turnover) work(conn *request.Connection, stop <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Confirm(false); err != nil {
		return err
	}
	if _, err := ch.QueueDeclare(c.name, true, false, false, false, nil); err != nil {
		return err
	}
	c.made = true
	for {
		select {
		case <-stop:
			if _, err := ch.QueuePurge(c.name, false); err != nil {
				return err
			}
			return c.publish(ch, 1) // when it is confirmed, the purge is durable
		default:
		}
		if err := c.turn(ch); err != nil {
			return err
		}
		time.Sleep(time.Duration(c.rng.IntN(40)) * time.Millisecond)
	}
}

// turn publishes some messages, and takes nearly as many.
func (c *turnover) turn(ch *request.Channel) error {
	n := 1 + c.rng.IntN(10)
	if err := c.publish(ch, n); err != nil {
		return err
	}
	for c.rng.IntN(50) > 0 && n > 0 {
		d, ok, err := ch.Get(c.name, false)
		if err != nil {
			return err
		}
		if !ok {
			return nil
		}
		if err := d.Ack(false); err != nil {
			return err
		}
		n--
	}
	return nil
}

// publish publishes n large messages and waits until they are confirmed.
func (c *turnover) publish(ch *request.Channel, n int) error {
	ctx, cancel := soon()
	defer cancel()
	var last request.Confirmation
	for range n {
		var err error
		last, err = ch.Publish("", c.name, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 50_000+c.rng.IntN(150_000))})
		if err != nil {
			return err
		}
	}
	if ack, err := last.Wait(ctx); err != nil || !ack {
		return fmt.Errorf("a message is confirmed: %v, %v", ack, err)
	}
	return nil
}

func (c *turnover) count(a *account) {
	if c.made {
		a.queues[c.name] = tally{1, 1}
	}
}
