package main

// The steps with messages.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/bench/amqp"
	"github.com/turnstone-mq/turnstone/test/bench/amqp10"
)

const (
	payloadBytes    = 256
	interleavedEach = 50   // messages of each interleaved backlog
	fanOutMessages  = 20   // that go to all queues
	perConfirm      = 1000 // messages that are published before their confirms are awaited
)

// awaitConfirms flushes a client and waits for n confirms.
func awaitConfirms(c *amqp.Client, n int) error {
	err := c.Flush()
	for got := 0; n > 0 && err == nil; n -= got {
		got, err = c.Confirmed()
	}
	return err
}

// publish sends persistent messages, and waits for their confirms.
func (t *trial) publish(count int, route func(i int) amqp.Route) error {
	c, err := t.amqp()
	if err != nil {
		return err
	}
	t.own(c.Close)
	err = c.Confirm()
	payload := make([]byte, payloadBytes)
	for from := 0; from < count && err == nil; from += perConfirm {
		n := min(perConfirm, count-from)
		for i := range n {
			c.Publish(route(from+i), payload, true)
		}
		err = awaitConfirms(c, n)
	}
	return err
}

// publishWithHeaders is publish for n messages with headers, which all have the name of theQueue as their key.
func (t *trial) publishWithHeaders(exchange string, headers func(i int) amqp091.Table) error {
	ch, err := t.channel()
	if err != nil {
		return err
	}
	if err := ch.Confirm(false); err != nil {
		return err
	}
	const window = 4096 // the library scans its map of unconfirmed messages for each acknowledgement, and that map never shrinks
	confirms := make([]*amqp091.DeferredConfirmation, window)
	for i := range t.n + window {
		c := &confirms[i%window]
		if i >= window && !(*c).Wait() {
			return fmt.Errorf("message %d of %d was not confirmed", i-window+1, t.n)
		}
		if i >= t.n {
			continue
		}
		if *c, err = ch.PublishWithDeferredConfirm(exchange, theQueue, false, false, persistent(headers(i))); err != nil {
			return err
		}
	}
	return nil
}

func persistent(headers amqp091.Table) amqp091.Publishing {
	return amqp091.Publishing{DeliveryMode: amqp091.Persistent, Headers: headers, Body: make([]byte, payloadBytes)}
}

// drain consumes from some queues at once until count messages have come.
func (t *trial) drain(count int, queues ...string) error {
	c, err := t.amqp()
	if err != nil {
		return err
	}
	t.own(c.Close)
	err = c.ConsumeAll(queues)
	for count > 0 && err == nil {
		err = c.Receive(func([]byte) { count-- })
	}
	return err
}

func fillQueue(t *trial) error {
	route := amqp.NewRoute("", theQueue)
	return t.publish(t.n, func(int) amqp.Route { return route })
}

func drainQueue(t *trial) error { return t.drain(t.n, theQueue) }

// holdAll receives the messages of theQueue, and acknowledges none.
func holdAll(t *trial) error {
	ch, err := t.channel()
	if err != nil {
		return err
	}
	t.channels = append(t.channels, ch)
	deliveries, err := ch.Consume(theQueue, "", false, false, false, false, nil)
	for i := 0; i < t.n && err == nil; i++ {
		if _, ok := <-deliveries; !ok {
			return fmt.Errorf("the consumer ended after %d of %d messages", i, t.n)
		}
	}
	return err
}

func fillInTurns(t *trial) error {
	return t.publish(t.n*interleavedEach, func(i int) amqp.Route { return amqp.NewRoute("", queueName(i%t.n)) })
}

func drainInterleaved(t *trial) error {
	queues := make([]string, t.n)
	for i := range queues {
		queues[i] = queueName(i)
	}
	t.payload = int64(t.n) * interleavedEach * payloadBytes
	return t.drain(t.n*interleavedEach, queues...)
}

func fanOut(t *trial) error {
	return t.publish(fanOutMessages, func(int) amqp.Route { return amqp.NewRoute("amq.fanout", "") })
}

// delayOverRestart publishes messages that are due in random order, restarts the broker, and waits until they nearly are.
func delayOverRestart(t *trial) error {
	const exchange = "delayed"
	spec := object.ExchangeSpec{Type: object.ExchangeDelayed, Durable: true, Arguments: object.Arguments{object.DelayedType: object.ExchangeFanout}}
	if err := t.apply(declaration{object.KindExchange, t.vhost, exchange, spec}, newBinding(exchange, theQueue, "", nil)); err != nil {
		return err
	}
	return t.dueAfterRestart(exchange, func(due time.Time) amqp091.Table {
		return amqp091.Table{object.DelayHeader: time.Until(due).Milliseconds()}
	})
}

// scheduleOverRestart is delayOverRestart for messages that wait in their queue.
func scheduleOverRestart(t *trial) error {
	return t.dueAfterRestart("", func(due time.Time) amqp091.Table { return amqp091.Table{"x-due": due.UnixMilli()} })
}

func (t *trial) dueAfterRestart(exchange string, headers func(due time.Time) amqp091.Table) error {
	// The lead is more than publishing and restarting take. The rate at which messages are due is the same at all sizes.
	lead := 3*time.Second + time.Duration(t.n)*60*time.Microsecond
	if len(t.cluster.Nodes) > 1 {
		lead = 2*lead + 30*time.Second // a cluster also balances its leaderships
	}
	first, period := time.Now().Add(lead), time.Duration(t.n)*20*time.Microsecond
	err := t.publishWithHeaders(exchange, func(int) amqp091.Table { return headers(first.Add(rand.N(period))) })
	if err == nil {
		err = restart(t)
	}
	spare := time.Until(first) - 3*settleInterval
	if err == nil && spare < 0 {
		t.progress("the figures are too low: messages were due up to %v before the measurement", -spare)
	}
	t.pause(spare)
	return err
}

func drainDelayed(t *trial) error {
	t.payload = int64(t.n) * payloadBytes
	return drainQueue(t)
}

// fillDistinct returns a step that publishes messages which all differ in a header.
func fillDistinct(header string) step {
	return func(t *trial) error {
		return t.publishWithHeaders("", func(i int) amqp091.Table { return amqp091.Table{header: fmt.Sprint(i)} })
	}
}

// fillForSelector returns a step that publishes messages with a property of some length. Only the last matches selectLast.
func fillForSelector(length int) step {
	text := strings.Repeat("a", length)
	return func(t *trial) error {
		return t.publishWithHeaders("", func(i int) amqp091.Table { return amqp091.Table{"text": text, "last": i == t.n-1} })
	}
}

// selectLast returns a step that receives the last message of theQueue, with a selector that first tries some patterns.
func selectLast(patterns int) step {
	var selector strings.Builder
	for i := range patterns {
		fmt.Fprintf(&selector, "text LIKE '%%a_b%d%%' OR ", i)
	}
	selector.WriteString("last = TRUE")
	return func(t *trial) error {
		c, err := t.amqp10()
		if err != nil {
			return err
		}
		t.own(c.Close)
		if err := c.Attach(theQueue, amqp10.Receive{Credit: 1, Settled: true, Selector: selector.String()}); err != nil {
			return err
		}
		return c.Receive(func([]byte) {})
	}
}

// commit publishes some messages in one transaction.
func commit(ch *amqp091.Channel, count int, queue func(i int) string) error {
	err := ch.Tx()
	for i := 0; i < count && err == nil; i++ {
		err = ch.Publish("", queue(i), false, false, persistent(nil))
	}
	return errors.Join(err, ch.TxCommit())
}

func commitPair(ch *amqp091.Channel, i int) error {
	return commit(ch, 2, func(second int) string { return queueName(max(i-second, 0)) })
}

func commitAll(t *trial) error {
	ch, err := t.channel()
	if err != nil {
		return err
	}
	return commit(ch, t.n, func(int) string { return theQueue })
}

// publishToTopics publishes one message under each topic policy.
func publishToTopics(t *trial) error {
	return t.publish(t.n, func(i int) amqp.Route { return amqp.NewRoute("amq.topic", fmt.Sprintf("team.%d.news", i)) })
}

func retain(t *trial) error {
	c, err := t.device(t.mqttSite(), 0)
	if err == nil {
		_, err = retainAll(c, t.n, make([]byte, 16))
	}
	return err
}

func replayRetained(t *trial) error {
	_, err := t.mqttSite().replay(t.n)
	return err
}
