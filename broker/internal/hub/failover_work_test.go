package hub_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The clients of TestFailover, and what they were told.

var (
	failoverQueues  = []string{"f-0", "f-1", "f-2", "f-3", "f-4"}
	failoverClients = []string{"c-0", "c-1", "c-2"}
)

// A copyOf is a message in one queue.
type copyOf struct{ queue, body string }

// A ledger has the promises of the cluster to its clients.
type ledger struct {
	mu        sync.Mutex
	confirmed map[copyOf]bool
	settled   map[copyOf]bool   // durably
	seen      map[copyOf]uint64 // with the ID of its item
	items     map[copyOf]string // bodies, by queue and item ID
	whole     [][]copyOf        // the messages of each transaction
}

func newLedger() *ledger {
	return &ledger{
		confirmed: make(map[copyOf]bool), settled: make(map[copyOf]bool),
		seen: make(map[copyOf]uint64), items: make(map[copyOf]string),
	}
}

// promise records that a hub has confirmed or settled messages.
func (f *failover) promise(by *hub.Hub, set map[copyOf]bool, copies ...copyOf) {
	if _, lost := f.lost.Load(by); lost {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range copies {
		set[c] = true
	}
}

// delivered checks a delivery against the promises so far. A leader that is cut off delivers until it notices that, so only
// the current one must know all settlements.
func (f *failover) delivered(by *failoverNode, current bool, name string, d *queue.Delivery) copyOf {
	if _, lost := f.lost.Load(by.hub); lost {
		return copyOf{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	body, _, _ := strings.Cut(string(d.Message.Payload), ".")
	c, item := copyOf{name, body}, copyOf{name, fmt.Sprint(d.ID)}
	switch {
	case current && f.settled[c]:
		f.violate("%v came back after it was settled", c)
	case f.seen[c] != 0 && f.seen[c] != d.ID:
		f.violate("%v is in its queue twice", c)
	case f.items[item] != "" && f.items[item] != body:
		f.violate("item %v was both %s and %s", item, f.items[item], body)
	}
	f.seen[c], f.items[item] = d.ID, body
	return c
}

// checkLedger checks the promises when every message was delivered.
func (f *failover) checkLedger() {
	for c := range f.confirmed {
		if f.seen[c] == 0 {
			f.violate("%v was confirmed and is lost", c)
		}
	}
	for _, copies := range f.whole {
		missing := slices.DeleteFunc(slices.Clone(copies), func(c copyOf) bool { return f.seen[c] != 0 })
		if len(missing) > 0 && len(missing) < len(copies) {
			f.violate("a transaction took effect without %v", missing)
		}
	}
}

// message returns a new message for a queue.
func (f *failover) message(name string) (copyOf, message.Message) {
	f.bodies++
	body := fmt.Sprint("m", f.bodies)
	return copyOf{name, body}, durable(body + strings.Repeat(".", f.rng.IntN(400)))
}

func (f *failover) one(of []string) string { return of[f.rng.IntN(len(of))] }

// refusal checks the error of a request, and reports whether there was one.
func (f *failover) refusal(err error) bool {
	if err != nil && !errors.Is(err, errcode.ErrClosed) && errcode.CodeOf(err) != errcode.Unavailable {
		f.violate("a request failed with code %v: %v", errcode.CodeOf(err), err)
	}
	return err != nil
}

// alone starts a client unless another one uses the name: the time of a test stands still while a goroutine waits for a mutex.
func (f *failover) alone(name string, client func()) {
	if _, busy := f.busy.LoadOrStore(name, true); !busy {
		f.clients.Go(func() {
			defer f.busy.Delete(name)
			client()
		})
	}
}

// confirm waits for the outcome of a publisher's messages, while the test goes on.
func (f *failover) confirm(p *publisher, copies []copyOf) {
	p.Flush()
	f.clients.Go(func() {
		refusals := p.awaitFor(time.Hour) // until its node has a majority again
		for i, c := range copies {
			if !slices.ContainsFunc(refusals, func(r hub.Refusal) bool { return r.Token == uint64(i+1) }) {
				f.promise(p.hub, f.confirmed, c)
			}
		}
	})
}

func (f *failover) publish() {
	name := f.one(failoverQueues)
	f.publishOn(f.nodeFor(name), name)
}

func (f *failover) publishOn(n *failoverNode, name string) {
	p := n.publisher(message.AMQP091)
	var copies []copyOf
	for range 1 + f.rng.IntN(8) {
		c, m := f.message(name)
		if copies = append(copies, c); f.rng.IntN(6) == 0 {
			p.Delay(time.Duration(1+f.rng.IntN(3000)) * time.Millisecond)
		}
		p.send("", name, m)
	}
	f.confirm(p, copies)
}

// consume takes some messages. It settles some durably, returns some, and may keep the others.
func (f *failover) consume() {
	name := f.one(failoverQueues)
	n := f.nodeFor(name)
	group := n.hub.GroupFor("/", name)
	term := f.reign(n, group)
	c, err := n.host.Queues.Consume(n.access, name, hub.ConsumerOptions{Passive: true, Sink: newSink(), Origin: 1})
	if f.refusal(err) {
		return
	}
	for range f.rng.IntN(8) {
		d, _, ok := c.Get()
		if !ok {
			break
		}
		got, tag := f.delivered(n, term != 0 && term == f.reign(n, group), name, &d), hub.Range{From: d.Tag, To: d.Tag}
		switch f.rng.IntN(4) {
		case 0:
			defer c.SettleAnnotated(queue.Fail, tag, []byte("x"))
		case 1:
		default:
			h := n.hub
			c.SettleDurably(queue.Accept, func(err error) {
				if err == nil {
					f.promise(h, f.settled, got)
				}
			}, tag)
		}
	}
	f.consumers = append(f.consumers, c)
	if len(f.consumers) > 3 {
		f.consumers[0].Close()
		f.consumers = f.consumers[1:]
	}
}

// commit publishes to two queues in a transaction.
func (f *failover) commit() {
	first := f.rng.IntN(len(failoverQueues) - 1)
	p := f.nodeFor(failoverQueues[first]).publisher(message.AMQP091)
	var copies []copyOf
	for _, name := range failoverQueues[first : first+2] {
		c, m := f.message(name)
		if copies = append(copies, c); f.rng.IntN(6) == 0 {
			p.Delay(time.Second)
		}
		p.put(name, m)
	}
	f.whole = append(f.whole, copies)
	f.clients.Go(func() {
		if err := p.Commit(nil); !f.refusal(err) {
			f.promise(p.hub, f.confirmed, copies...)
		}
	})
}

// commitSlowly is a transaction whose node stalls before the decision.
func (f *failover) commitSlowly() {
	n, id := f.nodeFor(failoverQueues[0]), record.TransactionID{1, byte(f.bodies), byte(f.bodies >> 8)}
	var parts []*client.Part
	var copies []copyOf
	for _, name := range failoverQueues {
		q, err := n.host.Queues.Get(name, 1)
		check(f.T, err)
		if slices.ContainsFunc(parts, func(p *client.Part) bool { return p.Shard == q.Shard() }) {
			continue
		}
		c, m := f.message(name)
		m.Encoding, m.Owned = message.AMQP091, true
		parts, copies = append(parts, &client.Part{Shard: q.Shard(), Part: shard.Part{Items: []shard.Enqueue{{Message: &m, Queue: q.Unwrap()}}}}), append(copies, c)
	}
	f.whole = append(f.whole, copies)
	h, coordinator, stall := n.hub, parts[0].Shard, time.Duration(4000+f.rng.IntN(5000))*time.Millisecond
	f.clients.Go(func() {
		for _, p := range parts {
			if f.refusal(<-p.Prepare(id, coordinator)) {
				return
			}
		}
		time.Sleep(stall)
		if !f.refusal(<-coordinator.Decide(id)) {
			f.promise(h, f.confirmed, copies...)
		}
	})
}

// talk publishes to the session of a client, which subscribed when another node may have led.
func (f *failover) talk() {
	client := f.one(failoverClients)
	p := f.nodeFor(client).publisher(message.MQTT)
	c, m := f.message(client)
	if routed := p.send("amq.topic", "to/"+client, m); routed != 1 {
		f.violate("a message for %s goes to %d queues", client, routed)
	}
	f.confirm(p, []copyOf{c})
}

// listen connects a client, which takes its messages and changes another subscription.
func (f *failover) listen() {
	client := f.one(failoverClients)
	n, filter := f.nodeFor(client), fmt.Sprint("other/", client, "/", f.rng.IntN(3))
	subscribes := f.rng.IntN(2) == 0
	f.alone(client, func() {
		s := f.receive(n, client)
		if s == nil {
			return
		}
		var err error
		if subscribes {
			_, err = s.Subscribe(context.Background(), []hub.Subscription{subscription(filter, 1)})
		} else {
			_, err = s.Unsubscribe(context.Background(), []string{filter})
		}
		f.refusal(err)
		f.refusal(leave(s))
	})
}

// leave ends a connection without a will.
func leave(s *hub.Session) error {
	defer s.Release()
	return s.Close(context.Background())
}

// receive opens a session and acknowledges its messages. It returns nil if the session was refused.
func (f *failover) receive(n *failoverNode, client string) *hub.Session {
	got := newSink()
	s, present, err := n.host.OpenSession(context.Background(), hub.SessionOptions{ClientID: client, Expiry: hub.NeverExpires, Access: n.access, Sink: got})
	if f.refusal(err) {
		return nil
	}
	if !present {
		f.violate("session %s is lost", client)
	}
	s.Resume()
	s.AwaitReplay()
	got.mu.Lock()
	deliveries := slices.Clone(got.got)
	got.mu.Unlock()
	for _, d := range deliveries {
		f.delivered(n, false, client, &d)
		s.Settle(queue.Accept, hub.Range{From: d.Tag, To: d.Tag})
	}
	return s
}

// drain takes all messages.
func (f *failover) drain(n *failoverNode) {
	for _, name := range failoverQueues {
		c := n.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
		for d, _, ok := c.Get(); ok; d, _, ok = c.Get() {
			f.delivered(n, true, name, &d)
		}
		c.Close()
	}
	for _, client := range failoverClients {
		check(f.T, leave(f.receive(n, client)))
	}
}

// disturb uses features that the ledger lacks; the replicas are still compared.
func (f *failover) disturb() {
	name, topic, client := fmt.Sprint("d-", f.rng.IntN(3)), fmt.Sprint("r/", f.rng.IntN(10)), fmt.Sprint("brief-", f.rng.IntN(4))
	_, m := f.message(name)
	r := retained(1, string(m.Payload[:f.rng.IntN(2)*len(m.Payload)]))
	if f.rng.IntN(3) == 0 {
		r.Expiry = time.Now().Add(2 * time.Second).UnixMilli()
	}
	p := f.nodeFor(topic).publisher(message.MQTT)
	p.send("amq.topic", topic, r)
	p.Flush()
	p = f.nodeFor(name).publisher(message.AMQP091)
	p.send("", name, m)
	p.Flush()
	n := f.nodeFor(client)
	f.alone(client, func() {
		ctx := context.Background()
		if s, _, err := n.host.OpenSession(ctx, hub.SessionOptions{ClientID: client, Expiry: 2, Access: n.access, Sink: newSink()}); !f.refusal(err) {
			f.refusal(leave(s))
		}
		if p, err := n.host.OpenProducer(ctx, n.access.Identity(), client, 2, nil); !f.refusal(err) {
			p.Leave()
		}
	})
}

// inhabit gives a virtual host that comes and goes a retained message, a delayed message, a session and a producer.
func (f *failover) inhabit() {
	name := fmt.Sprint("t-", f.rng.IntN(6))
	n := f.leaderOf(f.nodes[0].hub.GroupFor("tenant", name))
	v, err := n.hub.VirtualHost("tenant")
	if err != nil || !n.serves() {
		return
	}
	p := &publisher{bench: n.bench, encoding: message.MQTT, came: make(chan struct{}, 1)}
	p.Publisher = v.NewPublisher(hub.PublisherOptions{Access: n.access, Encoding: message.MQTT, Confirmed: p.confirmed})
	p.send("amq.topic", name, retained(1, name))
	p.later([]time.Duration{time.Second, time.Hour}[f.rng.IntN(2)], "amq.topic", name, durable("later"))
	p.Flush()
	f.alone(name, func() {
		ctx := context.Background()
		if s, _, err := v.OpenSession(ctx, hub.SessionOptions{ClientID: name, Expiry: hub.NeverExpires, Access: n.access, Sink: newSink()}); err == nil {
			leave(s) //nolint:errcheck // it may be refused
		}
		if p, err := v.OpenProducer(ctx, n.access.Identity(), name, hub.NeverExpires, nil); err == nil {
			p.Leave()
		}
	})
}

// redeclare declares or deletes the virtual host of inhabit or one of the queues of disturb, on the node that leads the catalogue.
func (f *failover) redeclare() {
	i, n := f.rng.IntN(3), f.leaderOf(0)
	arguments := []object.Arguments{
		{"x-max-priority": 3}, {"x-max-length": 3, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "d-0"},
		{"x-message-ttl": 700, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "d-0"},
	}
	o, err := object.New(object.KindQueue, "/", fmt.Sprint("d-", i), object.QueueSpec{Durable: true, Arguments: arguments[i]})
	if f.rng.IntN(3) == 0 {
		o, err = object.New(object.KindVirtualHost, "", "tenant", object.VirtualHostSpec{})
	}
	check(f.T, err)
	change := object.Change{Object: o}
	if f.rng.IntN(3) == 0 {
		change.Delete = object.DeleteAlways
	}
	f.alone("catalogue", func() { n.hub.Apply(context.Background(), "", []object.Change{change}, hub.ApplyOptions{}) }) //nolint:errcheck // it may be refused
}
