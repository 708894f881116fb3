package rabbitmq_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/outage"
	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

// A site is a broker at one end of links. Its addresses may change when it starts again.
type site struct {
	atomic.Pointer[server]
	line *outage.Line // by which the other site reaches it
}

func newSite(t *testing.T, s *server) *site {
	at := new(site)
	at.Store(s)
	at.line = outage.NewLine(t, func() string { return at.Load().amqp })
	return at
}

func (at *site) uri() string { return "amqp://admin:" + password + "@" + at.line.Address() }

func (at *site) put(path, format string, args ...any) {
	s := at.Load()
	s.t.Helper()
	method := http.MethodPut
	if strings.HasPrefix(path, "bindings/") {
		method = http.MethodPost
	}
	if r := s.call(request{user: "admin", method: method, path: path, body: fmt.Sprintf(format, args...)}); r.status >= http.StatusMultipleChoices {
		s.t.Fatalf("%s: %d %s", path, r.status, r.body)
	}
}

// withChannel calls a function with a channel, if the broker is there.
func (at *site) withChannel(use func(*amqp.Channel)) {
	conn, err := amqp.Dial("amqp://admin:" + password + "@" + at.Load().amqp)
	if err != nil {
		return
	}
	defer conn.Close() //nolint:errcheck // the broker may be gone
	if ch, err := conn.Channel(); err == nil && ch.Confirm(false) == nil {
		use(ch)
	}
}

// publish publishes about 40 persistent messages a second until stop is called.
func (at *site) publish(t *testing.T, l *outage.Ledger, exchange, key string) (stop func()) {
	return outage.Repeat(t, func(stopped <-chan struct{}) {
		at.withChannel(func(ch *amqp.Channel) {
			for {
				sent := make(map[int]*amqp.DeferredConfirmation)
				for range 10 {
					n := l.Next()
					c, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(strconv.Itoa(n))})
					if err != nil {
						return
					}
					sent[n] = c
				}
				for n, c := range sent {
					if c.Wait() {
						l.Confirmed(n)
					}
				}
				select {
				case <-stopped:
					return
				case <-time.After(250 * time.Millisecond):
				}
			}
		})
	})
}

func (at *site) consume(t *testing.T, l *outage.Ledger, queue string) {
	outage.Repeat(t, func(stopped <-chan struct{}) {
		at.withChannel(func(ch *amqp.Channel) {
			deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
			for err == nil {
				select {
				case d, open := <-deliveries:
					if !open {
						return
					}
					n, _ := strconv.Atoi(string(d.Body))
					l.Received(n)
					err = d.Ack(false)
				case <-stopped:
					return
				}
			}
		})
	})
}

// TestLinksLoseNothing runs shovels and federation between Turnstone and RabbitMQ in both directions, kills each broker, and cuts the
// line between them. Both get the same requests of RabbitMQ's API.
func TestLinksLoseNothing(t *testing.T) {
	process := broker.Start(t, []string{"amqp", "http"}, "--user", "admin:"+password)
	addresses := func() *server { return &server{t: t, http: process.Address("http"), amqp: process.Address("amqp")} }
	ours, theirs := newSite(t, addresses()), newSite(t, startRabbitMQ(t, "rabbitmq_federation", "heartbeat = 5\n"))
	const queue = `{"durable": true, "arguments": {"x-queue-type": "quorum"}}` // whose delivery limit a link must not use up

	var ledgers []*outage.Ledger
	var publishers []func() func()
	flow := func(name string, from, to *site, exchange string) {
		l := outage.NewLedger(name)
		ledgers, publishers = append(ledgers, l), append(publishers, func() func() { return from.publish(t, l, exchange, name) })
		to.put("queues/%2F/"+name, queue)
		if exchange == "" {
			from.put("queues/%2F/"+name, queue)
		} else {
			from.put("exchanges/%2F/"+exchange, `{"type": "topic", "durable": true}`)
			to.put("exchanges/%2F/"+exchange, `{"type": "topic", "durable": true}`)
			to.put("bindings/%2F/e/"+exchange+"/q/"+name, `{"routing_key": %q}`, name)
		}
		to.consume(t, l, name)
	}
	for _, c := range []struct{ name, remote, local string }{{"pull", "src", "dest"}, {"push", "dest", "src"}} {
		from, to := theirs, ours
		if c.local == "src" {
			from, to = ours, theirs
		}
		for protocol, place := range map[string]string{"amqp091": `queue": "`, "amqp10": `address": "/queues/`} {
			name := c.name + "-" + protocol
			flow(name, from, to, "")
			ours.put("parameters/shovel/%2F/"+name, `{"value": {"%s-uri": %q, "%[1]s-protocol": %[3]q, "%[1]s-%[4]s%[5]s", "%[6]s-uri": "amqp://", "%[6]s-queue": %[5]q}}`,
				c.remote, theirs.uri(), protocol, place, name, c.local)
		}
		flow(c.name+"-federated-queue", from, to, "")
		flow(c.name+"-bound", from, to, c.name+"-federated-exchange")
		to.put("parameters/federation-upstream/%2F/up", `{"value": {"uri": %q}}`, from.uri())
		to.put("policies/%2F/up", `{"pattern": "^%s-federated", "definition": {"federation-upstream": "up"}}`, c.name)
		from.awaitBinding(c.name+"-federated-exchange", c.name+"-bound")
	}
	var stops []func()
	for _, start := range publishers {
		stops = append(stops, start())
	}

	outage.AwaitFlow(t, "after the start", ledgers)
	process.Restart()
	ours.Store(addresses())
	outage.AwaitFlow(t, "after a kill of Turnstone", ledgers)
	theirs.Load().restart()
	outage.AwaitFlow(t, "after a kill of RabbitMQ", ledgers)
	var cuts sync.WaitGroup
	cuts.Go(func() { ours.line.Cut(t) })
	theirs.line.Cut(t)
	cuts.Wait()
	outage.AwaitFlow(t, "after the cut", ledgers)
	for _, stop := range stops {
		stop()
	}
	outage.Verify(t, ledgers)
}

// awaitBinding waits until a federated exchange's downstream broker has bound a key.
func (at *site) awaitBinding(exchange, key string) {
	s := at.Load()
	s.t.Helper()
	if !poll.Within(broker.WaitTimeout).Every(100 * time.Millisecond).Holds(func() bool {
		var bindings []struct {
			Key string `json:"routing_key"`
		}
		body := s.call(request{user: "admin", method: http.MethodGet, path: "exchanges/%2F/" + exchange + "/bindings/source"}).body
		return json.Unmarshal([]byte(body), &bindings) == nil && len(bindings) > 0 && bindings[0].Key == key
	}) {
		s.t.Fatalf("the key %q does not reach the upstream of exchange %q", key, exchange)
	}
}
