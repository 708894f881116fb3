package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

// A queue is a durable queue with its arguments and its binding.
type queue struct {
	history.Queue
	arguments     amqp.Table
	exchange, key string
}

const (
	work     = "work"
	bounded  = "bounded"
	source   = "source"
	dead     = "dead"
	single   = "single"
	priority = "priority"
	sensors  = "sensors"
	orders   = "orders"

	priorities = 4
)

var (
	copies  = []string{"copy-0", "copy-1", "copy-2"}
	ledgers = []string{"ledger-0", "ledger-1", "ledger-2"}
)

// queues are drained in this order, in which dead letters follow their source.
var queues = []queue{
	{Queue: history.Queue{Name: source}, arguments: amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}},
	{Queue: history.Queue{Name: work}},
	{Queue: history.Queue{Name: bounded}, arguments: amqp.Table{"x-max-length": 10, "x-overflow": "reject-publish"}},
	{Queue: history.Queue{Name: single, SingleActive: true}, arguments: amqp.Table{"x-single-active-consumer": true}},
	{Queue: history.Queue{Name: priority}, arguments: amqp.Table{"x-max-priority": priorities - 1}},
	{Queue: history.Queue{Name: sensors}, exchange: "amq.topic", key: sensors},
	{Queue: history.Queue{Name: copies[0]}, exchange: "amq.fanout"},
	{Queue: history.Queue{Name: copies[1]}, exchange: "amq.fanout"},
	{Queue: history.Queue{Name: copies[2]}, exchange: "amq.fanout"},
	{Queue: history.Queue{Name: orders}},
	{Queue: history.Queue{Name: ledgers[0]}},
	{Queue: history.Queue{Name: ledgers[1]}},
	{Queue: history.Queue{Name: ledgers[2]}},
	{Queue: history.Queue{Name: dead, DeadLettersOf: source}},
}

// A route is the destination of a publisher, and the queues or the topic behind it.
type route struct {
	exchange, key string
	queues        []string
	topic         string
	qos           uint8
	delay         time.Duration
	sparse        bool    // the publisher sends single messages instead of bursts
	prompt        *signal // ends its pauses; may be nil
}

func (r route) message(id history.MessageID, c *history.Connection) history.Publish {
	return history.Publish{ID: id, Connection: c, Queues: r.queues, Topic: r.topic, QoS: r.qos, Delay: r.delay}
}

func to(queue string) route { return route{key: queue, queues: []string{queue}} }

func amqpClient(name string, play role) client { return client{name, brokers.AMQPPort, play} }

// clients returns the clients of queues and objects that begin on a member.
func (w *Workload) clients(home int) []client {
	const a = brokers.AMQPPort
	return []client{
		{"0-9-1 publisher to work", a, publish(open091, to(work))},
		{"0-9-1 publisher to bounded", a, publish(open091, to(bounded))},
		{"0-9-1 publisher to source", a, publish(open091, to(source))},
		{"0-9-1 publisher to single", a, publish(open091, to(single))},
		{"0-9-1 publisher to priority", a, publish(open091, to(priority))},
		{"0-9-1 publisher to copies", a, publish(open091, route{exchange: "amq.fanout", queues: copies})},
		{"1.0 publisher to work", a, publish(open10, to(work))},
		{"1.0 publisher to bounded", a, publish(open10, to(bounded))},
		{"0-9-1 publisher to orders", a, publish(open091, route{key: orders, queues: []string{orders}, sparse: true})},
		{"0-9-1 transactor", a, transact(transactor091)},
		{"1.0 transactor", a, transact(transactor10)},

		{"0-9-1 consumer of work", a, consume(subscribe091, work)},
		{"0-9-1 getter of work", a, consume(poll091, work)},
		{"0-9-1 getter of bounded", a, consume(poll091, bounded)},
		{"0-9-1 consumer of source", a, consume(subscribe091, source)},
		{"0-9-1 consumer of dead", a, consume(subscribe091, dead)},
		{"0-9-1 consumer of single", a, consume(subscribe091, single)},
		{"0-9-1 consumer of priority", a, consume(subscribe091, priority)},
		{"0-9-1 consumer of a copy", a, consume(subscribe091, copies[home%len(copies)])},
		{"0-9-1 consumer of a ledger", a, consume(subscribe091, ledgers[home%len(ledgers)])},
		{"1.0 consumer of work", a, consume(subscribe10, work)},
		{"1.0 consumer of sensors", a, consume(subscribe10, sensors)},

		{"0-9-1 declarer", a, w.operate091},
		{"HTTP declarer", 0, w.operateHTTP},
		{"0-9-1 claimant", a, w.claim},
	}
}

// Queues returns the names of the queues that get messages.
func Queues() (names []string) {
	for _, q := range queues {
		names = append(names, q.Name)
	}
	return names
}

func (w *Workload) declare(ctx context.Context) error {
	return w.once(ctx, amqpClient("declare the queues", with091(func(_ context.Context, c *conn091) error {
		for _, q := range queues {
			w.history.AddQueue(q.Queue)
			_, err := c.channel.QueueDeclare(q.Name, true, false, false, false, q.arguments)
			if err == nil && q.exchange != "" {
				err = c.channel.QueueBind(q.Name, q.key, q.exchange, false, nil)
			}
			if err != nil {
				return err
			}
		}
		return declareCasts(c)
	})))
}

// Drain acknowledges all messages after Stop, compares the work queues with their ledger, and checks that the exclusive names are free.
func (w *Workload) Drain(ctx context.Context) error {
	for _, q := range queues {
		if err := w.drain(ctx, q.Name); err != nil {
			return err
		}
	}
	if err := w.drainDevices(ctx); err != nil {
		return err
	}
	if err := w.inspectJobs(ctx); err != nil {
		return err
	}
	if err := w.drainRules(ctx); err != nil {
		return err
	}
	if err := w.inspectSeries(ctx); err != nil {
		return err
	}
	if err := w.inspectFleet(ctx); err != nil {
		return err
	}
	return w.once(ctx, amqpClient("claim each exclusive name", with091(w.claimAll)))
}

// drain empties a queue. Messages may still be returning from closed connections, so the broker's counts say when it is empty.
func (w *Workload) drain(ctx context.Context, name string) error {
	return w.once(ctx, amqpClient("drain "+name, with091(func(ctx context.Context, c *conn091) error {
		const prefetch = 500
		if err := c.subscribe(name, prefetch); err != nil {
			return err
		}
		for {
			switch in, err := c.receive(ctx); {
			case err != nil:
				return err
			case in != nil:
				if err := c.record(name, in).settle(c.session, history.Acked); err != nil {
					return err
				}
			default:
				if empty, err := isEmpty(ctx, c.node, name); empty || err != nil {
					return err
				}
			}
		}
	})))
}

func isEmpty(ctx context.Context, n *brokers.Node, queue string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, brokers.WaitTimeout)
	defer cancel()
	details, err := n.Admin.Queue(ctx, "/", queue)
	return details.Queue.Ready+details.Queue.Unacked+details.Queue.DeadLetters == 0, err
}

// Store publishes messages of at least a total size to a queue without consumers, and waits for their confirms. Drain does not take them.
func (w *Workload) Store(ctx context.Context, bytes int) error {
	const name, size = "ballast", 128 << 10
	return w.once(ctx, amqpClient("store ballast", with091(func(ctx context.Context, c *conn091) error {
		_, err := c.channel.QueueDeclare(name, true, false, false, false, nil)
		if err = errors.Join(err, c.channel.Confirm(false)); err != nil {
			return err
		}
		for range (bytes + size - 1) / size {
			confirm, err := c.channel.Publish("", name, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, size)})
			if err != nil {
				return err
			}
			if ok, err := confirm.Wait(ctx); !ok {
				return errors.Join(fmt.Errorf("a message to %s was not confirmed", name), err)
			}
		}
		return nil
	})))
}
