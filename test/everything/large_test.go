package everything

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// The sizes of the bodies. The largest is just below the default of limits.messageBytes.
const (
	largestBody = 15_000_000
	largeBody   = 4_000_000
	mediumBody  = 300_000
)

// largeWays are the ways on which large messages cross between the nodes.
var largeWays = map[string]func(*largeLoad){
	"queues":       func(l *largeLoad) { l.throughQueues("amqp091", 24, 2, largestBody) },
	"medium":       func(l *largeLoad) { l.throughQueues("mqtt5", 48, 40, mediumBody) },
	"transactions": (*largeLoad).inTransactions,
	"fan-out":      (*largeLoad).fanOut,
	"exclusive":    (*largeLoad).toExclusiveQueues,
	"qos0":         (*largeLoad).atMostOnce,
	"get":          (*largeLoad).fetch,
	"dead-letters": (*largeLoad).asDeadLetters,
	"delayed":      (*largeLoad).afterADelay,
	"retained":     (*largeLoad).asRetained,
	"rules":        (*largeLoad).toRules,
	"catch-up":     (*largeLoad).pastAStoppedNode,
}

// TestLargeMessages sends large messages through three nodes in control groups of 256 MiB: on each way alone, and then on all ways together.
// No node may end, no client may lose its connection, and every confirmed message must arrive.
func TestLargeMessages(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes gigabytes, and needs root for its control groups")
	}
	path := build(t, "")
	play := func(t *testing.T, ways ...string) {
		p := &plan{seed: seed.First(), nodes: 3, scripts: map[string]func(*flow){}}
		p.adjust = func(s *setup) {
			delete(s.config, "storage")
			delete(s.config, "limits")
			s.configure("links.allowedNetworks", []string{"127.0.0.0/8"})
		}
		for _, way := range ways {
			p.scripts[way] = func(f *flow) { (&largeLoad{flow: f, t: t}).play(largeWays[way]) }
		}
		for _, failure := range p.play(t, confined(t, path, memoryLimit), *patience*time.Duration(1+len(ways)/2)) {
			t.Error(failure)
		}
	}
	var together []string
	for _, way := range sortedKeys(largeWays) {
		t.Run(way, func(t *testing.T) { play(t, way) })
		if way != "catch-up" { // it ends the connections of the others
			together = append(together, way)
		}
	}
	t.Run("together", func(t *testing.T) { play(t, together...) })
}

// A largeLoad is the script of one way.
type largeLoad struct {
	*flow
	t        *testing.T
	received atomic.Int64
	ended    atomic.Bool // the clients may lose their connections
}

func (l *largeLoad) play(way func(*largeLoad)) {
	way(l)
	l.ended.Store(true)
	small := l.queue("small", nil)
	l.must("send a small message", l.once(l.ctx, "amqp091", func(c client) error { return l.send(c, message{key: small, toQueue: true}) }))
	l.enter(recovering)
	l.drain(small)
}

// publish has some clients send messages at the same time, and returns when all are confirmed.
func (l *largeLoad) publish(protocol string, clients, messages, size int, keyOf func(client int) string) {
	body := strings.Repeat("x", size)
	l.together(protocol, clients, func(i int, c client) (err error) {
		for n := 0; n < messages && err == nil; n++ {
			err = c.send(message{key: keyOf(i), body: body})
		}
		return err
	})
}

// once uses one connection. It repeats a refused login, since the other clients of its user may hold all memory of that user.
func (l *largeLoad) once(ctx context.Context, protocol string, use func(client) error) (err error) {
	for isOpen := false; !isOpen && ctx.Err() == nil; l.pause(retryInterval) {
		err = l.with(ctx, []string{protocol}, func(c client) error {
			isOpen = true
			return use(c)
		})
	}
	return cmp.Or(err, ctx.Err())
}

// together runs some clients to their ends.
func (l *largeLoad) together(protocol string, clients int, use func(int, client) error) {
	l.enter(loading)
	var running sync.WaitGroup
	errs := make([]error, clients)
	ctx, cancel := context.WithTimeout(l.ctx, l.patience)
	defer cancel()
	for i := range clients {
		running.Go(func() { errs[i] = l.once(ctx, protocol, func(c client) error { return use(i, c) }) })
	}
	running.Wait()
	l.must("run the clients", errors.Join(errs...))
}

// count connects a consumer that counts its messages, and returns when it has subscribed.
func (l *largeLoad) count(protocol string, size int, subscribe func(client) error) {
	subscribed := make(chan struct{})
	l.running.Go(func() { // ends with the run's context
		err := l.once(l.ctx, protocol, func(c client) error {
			if err := subscribe(c); err != nil {
				return err
			}
			close(subscribed)
			return each(c, func(d delivery) error { return errors.Join(l.take(len(d.body), size), d.accept()) })
		})
		if !l.ended.Load() {
			l.fail("a consumer of %s has ended: %v", l.name, err)
		}
	})
	select {
	case <-subscribed:
	case <-l.ctx.Done():
	}
}

func (l *largeLoad) take(got, want int) error {
	if got != want {
		return fmt.Errorf("a body has %d bytes, want %d", got, want)
	}
	l.received.Add(1)
	return nil
}

func (l *largeLoad) countIn(queue string, size int) {
	l.count("amqp091", size, func(c client) error { return c.subscribe(queue) })
}

func (l *largeLoad) expect(messages int) {
	l.await("receive", func(context.Context) error {
		if n := l.received.Load(); n < int64(messages) {
			return fmt.Errorf("%d of %d messages have arrived", n, messages)
		}
		return nil
	})
}

// declare returns some new queues.
func (l *largeLoad) declare(n int, arguments object.Arguments) (queues []string) {
	for i := range n {
		queues = append(queues, l.queue(fmt.Sprint(i), arguments))
	}
	return queues
}

// topic returns the topic that all publishers of the way share.
func (l *largeLoad) topic(int) string { return l.own("all") }

func (l *largeLoad) throughQueues(protocol string, clients, messages, size int) {
	queues := l.declare(clients, nil)
	for _, queue := range queues {
		l.countIn(queue, size)
	}
	l.publish(protocol, clients, messages, size, func(i int) string { return queues[i] })
	l.expect(clients * messages)
}

// subscribeQueues gives the shared topic some queues with a consumer each.
func (l *largeLoad) subscribeQueues(n, size int) {
	for _, queue := range l.declare(n, nil) {
		l.bind("amq.topic", l.topic(0), queue, nil)
		l.countIn(queue, size)
	}
}

// inTransactions repeats a transaction that is refused, because a transaction does not wait for memory.
func (l *largeLoad) inTransactions() {
	const queues, transactions = 4, 12
	l.subscribeQueues(queues, largeBody)
	m := message{key: l.topic(0), body: strings.Repeat("x", largeBody)}
	l.enter(loading)
	for range transactions {
		l.await("commit", func(ctx context.Context) error {
			return l.with(ctx, []string{"amqp091-tx"}, func(c client) error { return c.send(m) })
		})
	}
	l.expect(queues * transactions)
}

func (l *largeLoad) fanOut() {
	const queues, clients = 90, 3
	l.subscribeQueues(queues, largeBody)
	l.publish("amqp091", clients, 1, largeBody, l.topic)
	l.expect(queues * clients)
}

func (l *largeLoad) toExclusiveQueues() {
	const queues, clients = 6, 9
	for range queues {
		l.count("amqp091", largestBody, func(c client) error {
			channel := c.(*client091).channel
			q, err := channel.QueueDeclare("", false, true, true, false, nil)
			if err != nil {
				return err
			}
			return errors.Join(channel.QueueBind(q.Name, l.topic(0), "amq.topic", false, nil), c.subscribe(q.Name))
		})
	}
	l.publish("amqp091", clients, 1, largestBody, l.topic)
	l.expect(queues * clients)
}

func (l *largeLoad) atMostOnce() {
	const subscribers, clients, messages = 6, 12, 3
	for range subscribers {
		l.count("mqtt5", largestBody, func(c client) error { return c.(*clientMQTT).subscribeTo(l.topic(0), 0) })
	}
	p := &packet.Publish{Topic: []byte(l.topic(0)), Payload: make([]byte, largestBody)}
	l.together("mqtt5", clients, func(_ int, c client) (err error) {
		for n := 0; n < messages && err == nil; n++ {
			err = c.(*clientMQTT).write(p)
		}
		return errors.Join(err, c.send(message{key: l.own("end")}))
	})
	l.expect(1)
}

func (l *largeLoad) fetch() {
	const clients = 24
	queues := l.declare(clients, nil)
	l.publish("amqp091", clients, 1, largestBody, func(i int) string { return queues[i] })
	l.together("amqp091", clients, func(i int, c client) error {
		d, _, err := c.(*client091).channel.Get(queues[i], true)
		return errors.Join(err, l.take(len(d.Body), largestBody))
	})
}

func (l *largeLoad) asDeadLetters() {
	const clients = 18
	l.subscribeQueues(1, largestBody)
	expiring := object.Arguments{"x-message-ttl": 1, "x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": l.topic(0)}
	var queues []string
	for i := range clients {
		queues = append(queues, l.queue(fmt.Sprint("expiring-", i), expiring))
	}
	l.publish("amqp091", clients, 1, largestBody, func(i int) string { return queues[i] })
	l.expect(clients)
}

// afterADelay lets messages in all shards fall due at one moment.
func (l *largeLoad) afterADelay() {
	const clients = 32
	exchange := l.exchange("exchange", "x-delayed-message", object.Arguments{"x-delayed-type": "direct"})
	queues := l.declare(clients, nil)
	for _, queue := range queues {
		l.bind(exchange, queue, queue, nil)
		l.countIn(queue, largestBody)
	}
	l.enter(loading)
	due, body := time.Now().Add(15*time.Second), strings.Repeat("x", largestBody)
	l.together("amqp091", clients, func(i int, c client) error {
		return c.send(message{exchange: exchange, key: queues[i], headers: map[string]any{"x-delay": time.Until(due).Milliseconds()}, body: body})
	})
	l.expect(clients)
}

// asRetained lets clean and persistent sessions subscribe to retained messages at one moment.
func (l *largeLoad) asRetained() {
	const topics, clients = 6, 30
	topicOf := func(i int) string { return l.own(fmt.Sprint(i % topics)) }
	l.together("mqtt5", topics, func(i int, c client) error {
		return l.retry(func(context.Context) error { // a retained message does not wait for memory
			p := &packet.Publish{QoS: 1, Retain: true, PacketID: 1, Topic: []byte(topicOf(i)), Payload: make([]byte, largestBody)}
			ack, err := ask[*packet.Puback](c.(*clientMQTT), p)
			if err == nil && ack.Reason >= packet.Failure {
				return fmt.Errorf("PUBACK has the reason %#x", uint8(ack.Reason))
			}
			return err
		})
	})
	l.together("mqtt5", clients, func(i int, c client) error {
		read := func(c *clientMQTT) error {
			if err := c.subscribeTo(topicOf(i), 1); err != nil {
				return err
			}
			d, err := c.receive()
			if err != nil {
				return err
			}
			return errors.Join(l.take(len(d.body), largestBody), d.accept())
		}
		if i < clients/2 {
			return read(c.(*clientMQTT))
		}
		return l.retry(func(ctx context.Context) error { return l.inSession(ctx, l.own(fmt.Sprint(i)), l.login(), read) })
	})
}

func (l *largeLoad) toRules() {
	const rules, clients = 90, 3
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err == nil {
			l.received.Add(1)
		}
	}))
	l.t.Cleanup(server.Close)
	action := object.RuleAction{Webhook: &object.RuleWebhook{URL: server.URL, LinkWebhook: object.LinkWebhook{Body: "${topic}"}}}
	for i := range rules {
		spec := object.RuleSpec{User: serviceUser, SQL: `SELECT topic FROM "` + l.topic(0) + `"`, Actions: []object.RuleAction{action}}
		l.apply(object.KindRule, l.own(fmt.Sprint(i)), spec)
	}
	l.publish("amqp091", clients, 1, largeBody, l.topic)
	l.expect(rules * clients)
}

func (l *largeLoad) pastAStoppedNode() {
	const clients, messages = 24, 2
	queues := l.declare(clients, nil)
	l.enter(loading)
	l.awaitCalm()
	stopped := l.cluster.Nodes[2]
	stopped.Kill()
	l.publish("amqp091", clients, messages, largestBody, func(i int) string { return queues[i] })
	ctx, cancel := context.WithTimeout(l.ctx, l.patience)
	defer cancel()
	l.must("start the node", stopped.Start())
	l.must("catch up", stopped.AwaitReady(ctx))
	for _, queue := range queues {
		l.countIn(queue, largestBody)
	}
	l.expect(clients * messages)
}
