package main

// The steps with connections, declarations and subscriptions of clients.

import (
	"fmt"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/bench/amqp10"
	"github.com/turnstone-mq/turnstone/test/bench/mqtt"
)

const (
	workers         = 10   // clients that work side by side
	channelsEach    = 2000 // of one connection
	subscriberCount = 20   // clients that share the subscriptions of a row
	fleetUser       = "fleet"
	fleetPassword   = "the password of all devices"
)

// The arguments of gatherAndLeave.
const cleanSessions, persistentSessions = false, true

// sideBySide calls do for 0 to n-1 from some goroutines. Call i belongs to goroutine i modulo their number.
func sideBySide(goroutines, n int, do func(i int) error) error {
	var all errgroup.Group
	for first := range goroutines {
		all.Go(func() error { // ends with its last call, or the first that fails
			for i := first; i < n; i += goroutines {
				if err := do(i); err != nil {
					return fmt.Errorf("%d of %d: %w", i+1, n, err)
				}
			}
			return nil
		})
	}
	return all.Wait()
}

// onChannels returns a step in which the workers make n requests. Request i of each such step uses the same channel.
func onChannels(request func(ch *amqp091.Channel, i int) error) step {
	return func(t *trial) error {
		for len(t.channels) < workers {
			ch, err := t.channel()
			if err != nil {
				return err
			}
			t.channels = append(t.channels, ch)
		}
		return sideBySide(workers, t.n, func(i int) error { return request(t.channels[i%workers], i) })
	}
}

func declareExchange(ch *amqp091.Channel, i int) error {
	return ch.ExchangeDeclare(fmt.Sprint("exchange-", i), amqp091.ExchangeTopic, true, false, false, false, nil)
}

func declareDurable(ch *amqp091.Channel, i int) error {
	_, err := ch.QueueDeclare(queueName(i), true, false, false, false, nil)
	return err
}

func declareTransient(ch *amqp091.Channel, i int) error {
	_, err := ch.QueueDeclare(queueName(i), false, false, false, false, nil)
	return err
}

func declareExclusive(ch *amqp091.Channel, i int) error {
	_, err := ch.QueueDeclare(queueName(i), false, false, true, false, nil)
	return err
}

func deleteQueue(ch *amqp091.Channel, i int) error {
	_, err := ch.QueueDelete(queueName(i), false, false, false)
	return err
}

func bindByKey(ch *amqp091.Channel, i int) error {
	return ch.QueueBind(theQueue, fmt.Sprint("key.", i), "amq.topic", false, nil)
}

func bindByHeader(ch *amqp091.Channel, i int) error {
	return ch.QueueBind(theQueue, "", "amq.headers", false, header(i))
}

func unbindByHeader(ch *amqp091.Channel, i int) error {
	return ch.QueueUnbind(theQueue, "", "amq.headers", header(i))
}

func consume(ch *amqp091.Channel, i int) error {
	_, err := ch.Consume(theQueue, fmt.Sprint("consumer-", i), false, false, false, false, nil)
	return err
}

// consumeAtOnce adds the consumers of theQueue without waiting for each.
func consumeAtOnce(t *trial) error {
	return sideBySide(workers, workers, func(int) error {
		c, err := t.amqp()
		if err != nil {
			return err
		}
		t.own(c.Close)
		if err := c.ConsumeAll(slices.Repeat([]string{theQueue}, t.n/workers)); err != nil {
			return err
		}
		return c.Confirm() // its response follows the consumers
	})
}

func cancelConsumer(ch *amqp091.Channel, i int) error {
	return ch.Cancel(fmt.Sprint("consumer-", i), false)
}

func openChannels(t *trial) (err error) {
	var c *amqp091.Connection
	t.channels = make([]*amqp091.Channel, t.n)
	for i := range t.channels {
		if i%channelsEach == 0 {
			if c, err = t.dial(); err != nil {
				return err
			}
		}
		if t.channels[i], err = c.Channel(); err != nil {
			return err
		}
	}
	return nil
}

func closeChannels(t *trial) error {
	return sideBySide(workers, len(t.channels), func(i int) error { return t.channels[i].Close() })
}

func connect(t *trial) error {
	return sideBySide(workers, t.n, func(int) error {
		_, err := t.channel()
		return err
	})
}

func connectWithExclusiveQueues(t *trial) error {
	return sideBySide(workers, t.n, func(i int) error {
		ch, err := t.channel()
		if err != nil {
			return err
		}
		if err := declareExclusive(ch, i); err != nil {
			return err
		}
		_, err = ch.Consume(queueName(i), "", true, false, false, false, nil)
		return err
	})
}

func connectQuiet(t *trial) error {
	return sideBySide(workers, t.n, func(int) error {
		q, err := amqp10.DialQuiet(t.address, t.user, t.password, theQueue)
		if err == nil {
			t.own(q.Close)
		}
		return err
	})
}

// addFleetUser creates a user whose password the broker hashes itself.
func addFleetUser(t *trial) error {
	return t.apply(
		declaration{object.KindUser, "", fleetUser, object.UserSpec{Password: fleetPassword}},
		declaration{object.KindPermission, t.vhost, fleetUser, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}},
	)
}

func logInTogether(t *trial) error {
	s := t.mqttSite()
	s.user, s.password = fleetUser, fleetPassword
	return sideBySide(t.n, t.n, func(i int) error {
		_, err := t.device(s, i)
		return err
	})
}

// device connects an MQTT client with a clean session.
func (t *trial) device(s *site, i int) (*mqtt.Client, error) {
	c, err := s.mqtt(fmt.Sprint("device-", i), true)
	if err == nil {
		t.own(c.Close)
	}
	return c, err
}

// gatherAndLeave returns a step that connects n MQTT clients, and then ends their sessions.
func gatherAndLeave(persistent bool) step {
	return func(t *trial) error {
		herd, err := mqtt.Gather(mqtt.HerdOptions{
			Address: t.mqttSite().address, Prefix: "device", Count: t.n, User: t.user, Password: t.password, Persistent: persistent,
		})
		herd.Close()
		return err
	}
}

func share(t *trial) error {
	return sideBySide(workers, t.n, func(i int) error {
		c, err := t.device(t.mqttSite(), i)
		if err != nil {
			return err
		}
		return c.SubscribeEach(1, 1, func(int) string { return "$share/workers/jobs/#" })
	})
}

func subscribe(t *trial) (err error) {
	t.subscribers, err = t.mqttSite().crowd(work{clients: subscriberCount})
	t.own(func() error { t.subscribers.close(); return nil })
	if err != nil {
		return err
	}
	return t.subscribers.each(func(c int, client *mqtt.Client) error {
		return client.SubscribeEach(t.n/subscriberCount, 0, func(i int) string { return sensorFilter(c, i) })
	})
}

func unsubscribe(t *trial) error {
	return t.subscribers.each(func(c int, client *mqtt.Client) error {
		return client.UnsubscribeEach(t.n/subscriberCount, func(i int) string { return sensorFilter(c, i) })
	})
}
