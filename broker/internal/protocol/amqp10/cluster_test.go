package amqp10_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// cluster is three brokers in a bubble of synctest. Node a leads all groups at first.
type cluster struct {
	*testing.T
	network hubtest.Network
	a, b, c *broker
}

func withCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		k := &cluster{T: t}
		var nodes [3]*broker
		hubtest.Form(t, func(node int) *hub.Hub {
			nodes[node] = k.start(node)
			return nodes[node].hub
		})
		k.a, k.b, k.c = nodes[0], nodes[1], nodes[2]
		k.lead(k.a)
		test(k)
	})
}

// local is the broker's end of a pipe. Guest may log in from its address.
type local struct{ net.Conn }

func (local) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (k *cluster) start(node int) *broker {
	c := defaults()
	c.Storage.SegmentBytes, c.Limits.MessageBytes = 256<<10, 64<<10
	o := hubOptions(c, vfs.NewMemory(), digests.Logger(k.T, k, nil))
	o.Peers = k.network.Peers(k, node)
	h := hubtest.Open(k, o)
	b := &broker{TB: k.T, hub: h, endpoint: amqp10.New(endpoint.Options{Hub: h, Logger: slog.New(slog.DiscardHandler), Version: "test"}), address: o.Peers.Name, left: make(chan struct{})}
	b.connect = func() (net.Conn, error) {
		near, far := net.Pipe()
		go b.serve(local{far}) // ends with Shutdown
		return near, nil
	}
	k.Cleanup(func() { check(k, b.endpoint.Shutdown(context.Background())) })
	return b
}

// lead moves all leaderships to a node, and then lets any node take them.
func (k *cluster) lead(leader *broker) {
	for _, b := range []*broker{k.a, k.b, k.c} {
		b.hub.Node().HandOver(b != leader)
	}
	time.Sleep(3 * time.Second)
}

// lose cuts a node off. The others may lead from now on.
func (k *cluster) lose(lost *broker) {
	for _, b := range []*broker{k.a, k.b, k.c} {
		k.network.Cut(lost.address, b.address)
		b.hub.Node().HandOver(false)
	}
}

// fill publishes messages with the bodies 0, 1, and so on.
func (b *broker) fill(address string, n int) {
	b.Helper()
	p := b.as("filler")
	p.sender(0, address)
	for i := range uint32(n) {
		p.transfer(0, i, durably(fmt.Sprint(i)))
		if d := expect[*frame.Disposition](p); d.State.Code != frame.CodeAccepted {
			p.Fatalf("%+v", d)
		}
	}
	p.detach(0, true)
}

// expectStolen expects the end of a link that is attached elsewhere.
func (p *peer) expectStolen() {
	p.Helper()
	if d := expect[*frame.Detach](p); d.Error == nil || d.Error.Condition != frame.Stolen {
		p.Fatalf("detach with %+v", d.Error)
	}
}

// expectForced expects the end of the connection, with no frame before it.
func (p *peer) expectForced() {
	p.Helper()
	if c := expect[*frame.Close](p); c.Error == nil || c.Error.Condition != frame.ConnectionForced {
		p.Fatalf("close with %+v", c.Error)
	}
	p.cut()
}

// departures are the ways in which a link leaves node a before it attaches elsewhere. Afterwards checks its old connection.
var departures = map[string]func(k *cluster, old *peer) (afterwards func()){
	"attached": func(_ *cluster, old *peer) func() { return old.expectStolen },
	"detached": func(_ *cluster, old *peer) func() {
		old.detach(0, false)
		return old.handled
	},
	"connection lost": func(k *cluster, old *peer) func() {
		k.a.leaving(1, old.cut)
		return func() {}
	},
	"node lost": func(k *cluster, old *peer) func() {
		k.lose(k.a)
		return func() {
			k.network.Heal()
			for { // an exclusive consumer may be cancelled first
				_, perf, err := old.next()
				if check(k, err); perf.Descriptor() == frame.CodeClose {
					return
				}
			}
		}
	},
}

// TestReceiverMovesToAnotherNode: its map counts as on one node, and nothing stays behind or comes twice.
func TestReceiverMovesToAnotherNode(t *testing.T) {
	sources := map[string]*frame.Source{
		"queue":                {Address: "/queues/q", ExpiryPolicy: frame.ExpireConnectionClose, Timeout: 60, DefaultOutcome: (&frame.Rejected{}).State()},
		"subscription":         lasting("/exchanges/amq.direct/k"),
		"durable subscription": {Address: "/exchanges/amq.direct/k", Durable: frame.DurabilityUnsettledState, ExpiryPolicy: frame.ExpireNever},
	}
	for kind, source := range sources {
		for how, depart := range departures {
			t.Run(kind+"/"+how, func(t *testing.T) {
				withCluster(t, func(k *cluster) { k.moveReceiver(source, depart) })
			})
		}
	}
}

func (k *cluster) moveReceiver(source *frame.Source, depart func(*cluster, *peer) func()) {
	name := "amqp-subscription/c/r"
	if source.Address == "/queues/q" {
		name = "q"
		k.a.queue(name, nil)
	}
	old := k.a.as("c")
	old.attachTo("r", 0, source, true, nil)
	k.c.fill(source.Address, 5)
	old.credit(0, 0, 4, false)
	got := old.deliveries(4)
	afterwards := depart(k, old)

	p := k.b.as("c")
	reply := p.attachTo("r", 0, source, true, unsettledMap(entry{got[0].DeliveryTag, frame.Accepted}, entry{tag: got[1].DeliveryTag}, entry{tag: got[2].DeliveryTag}))
	if known := tagsIn(reply.Unsettled); len(known) != 2 {
		k.Fatalf("the broker's map is %v", known)
	}
	p.credit(0, 0, 10, false)
	for i, d := range p.deliveries(4) {
		if body := bodyOf(k, d.Payload); body != fmt.Sprint(i+1) || d.Resume != (i < 2) {
			k.Errorf("delivery %d has the body %s; resumed: %t", i, body, d.Resume)
		}
	}
	afterwards()
	p.send(0, &frame.Disposition{Role: frame.Receiver, Last: frame.Some[uint32](3), Settled: true, State: frame.Accepted})
	p.handled()
	if c := k.b.counts(name); c.Ready+c.Unacked > 0 || c.Consumers != 1 {
		k.Errorf("the queue has %+v", c)
	}
}

// TestOnlyLastingLinksAreKnownToOtherNodes: an ordinary link takes the name from such a one, but not from an ordinary one.
func TestOnlyLastingLinksAreKnownToOtherNodes(t *testing.T) {
	withCluster(t, func(k *cluster) {
		k.a.queue("q", nil)
		first, second := k.a.as("c"), k.b.as("c")
		first.receiver(1, "/queues/q")
		second.receiver(1, "/queues/q")
		first.handled()
		first.attachTo("r2", 2, lasting("/queues/q"), false, nil)
		time.Sleep(time.Second) // the replica of b has the claim
		second.receiver(2, "/queues/q")
		first.expectStolen()
	})
}

// TestSubscriptionEndsThroughAnyNode: a receiver without a source finds it, and closes it. One of a lost node expires.
func TestSubscriptionEndsThroughAnyNode(t *testing.T) {
	withCluster(t, func(k *cluster) {
		old, p := k.a.as("c"), k.b.as("c")
		old.attachTo("r", 0, &frame.Source{Address: "/exchanges/amq.direct/k", Durable: frame.DurabilityConfiguration, ExpiryPolicy: frame.ExpireNever}, false, nil)
		old.attachTo("brief", 1, &frame.Source{Address: "/exchanges/amq.direct/k", ExpiryPolicy: frame.ExpireConnectionClose, Timeout: 2}, false, nil)
		p.send(0, &frame.Attach{Name: "r", Role: frame.Receiver, Target: &frame.Target{ExpiryPolicy: frame.ExpireSessionEnd}})
		if a := expect[*frame.Attach](p); a.Source == nil {
			k.Fatal("the subscription was not found")
		}
		old.expectStolen()
		p.detach(0, true)
		if left := k.b.queues("amqp-subscription/"); len(left) != 1 {
			k.Fatalf("the subscriptions are %v", left)
		}
		k.lose(k.a)
		poll.Within(waitTimeout).Until(k, "the subscription has expired", func() bool { return len(k.b.queues("amqp-subscription/")) == 0 })
	})
}

// TestSharedSubscriptionOnTwoNodes: the links take turns, and the last one that is closed ends it.
func TestSharedSubscriptionOnTwoNodes(t *testing.T) {
	withCluster(t, func(k *cluster) {
		source := &frame.Source{Address: "/exchanges/amq.direct/k", Durable: frame.DurabilityUnsettledState, ExpiryPolicy: frame.ExpireNever, Capabilities: []string{"shared", "global"}}
		peers := []*peer{k.b.as("one"), k.c.as("other")}
		for _, p := range peers {
			p.attachTo("s|global", 0, source, false, nil)
			p.credit(0, 0, 1, false)
		}
		k.a.fill(source.Address, 2)
		if x, y := bodyOf(k, peers[0].deliveries(1)[0].Payload), bodyOf(k, peers[1].deliveries(1)[0].Payload); x == y {
			k.Errorf("both links got %s", x)
		}
		for i, p := range peers {
			if p.detach(0, true); len(k.a.queues("amqp-shared/")) != 1-i {
				k.Errorf("after link %d the subscriptions are %v", i, k.a.queues("amqp-shared/"))
			}
		}
	})
}

// TestSenderMovesToAnotherNode: each message is stored once, also if the target is not durable.
func TestSenderMovesToAnotherNode(t *testing.T) {
	const address = "/exchanges/amq.direct/both"
	for kind, to := range map[string]*frame.Target{"durable": target(address), "lasting": {Address: address, ExpiryPolicy: frame.ExpireSessionEnd, Timeout: 60}} {
		for how, depart := range departures {
			t.Run(kind+"/"+how, func(t *testing.T) {
				withCluster(t, func(k *cluster) { k.moveSender(to, depart) })
			})
		}
	}
}

func (k *cluster) moveSender(to *frame.Target, depart func(*cluster, *peer) func()) {
	k.a.queue("q", nil, "amq.direct", "both")
	k.a.queue("other", nil, "amq.direct", "both")
	old := k.a.as("c")
	old.senderOf("s", to, nil)
	for i := range uint32(2) {
		old.deliver(i, fmt.Sprint("t", i), durably("x"), nil)
		old.expectOutcome(i, frame.CodeAccepted)
	}
	afterwards := depart(k, old)

	p := k.b.as("c")
	reply := p.senderOf("s", to, unsettledMap(entry{tag: []byte("t1")}, entry{tag: []byte("never sent")}))
	if known := tagsIn(reply.Unsettled); len(known) != 1 || known["t1"] != frame.CodeAccepted {
		k.Errorf("the broker's map is %v", known)
	}
	afterwards()
	p.deliver(0, "t1", durably("x"), resumed)
	p.expectOutcome(0, frame.CodeAccepted)
	p.deliver(1, "never sent", durably("x"), nil)
	p.expectOutcome(1, frame.CodeAccepted)
	k.b.are("after the move", map[string]int{"q": 3, "other": 3})
	p.detach(0, true)
	if known := tagsIn(k.c.as("c").senderOf("s", to, unsettledMap(entry{tag: []byte("t1")})).Unsettled); len(known) != 0 {
		k.Errorf("after the link was closed, the broker's map is %v", known)
	}
}

// TestSenderOutlastsALeader: a message on its way gets its outcome, and is stored once. The sender's session has an ordinary link, too.
func TestSenderOutlastsALeader(t *testing.T) {
	for hops := range 4 {
		withCluster(t, func(k *cluster) {
			k.a.queue("q", nil)
			p := k.b.as("c")
			p.senderOf("s", target("/queues/q"), nil)
			p.sender(1, "/queues/q")
			k.network.SetLatency(2 * time.Millisecond)
			p.deliver(0, "t", durably("x"), nil)
			p.transfer(1, 1, durably("y"))
			time.Sleep(time.Duration(2*hops+1) * time.Millisecond)
			k.lose(k.a)
			p.expectOutcome(0, frame.CodeAccepted)
			if d := expect[*frame.Disposition](p); d.First != 1 || d.State.Code != frame.CodeAccepted {
				k.Errorf("%+v", d)
			}
			k.b.holds("q", 2)
		})
	}
}

// TestSenderOfALostNodeGetsNoOutcome: the message that waits there is not stored after the link has moved, and is not rejected.
func TestSenderOfALostNodeGetsNoOutcome(t *testing.T) {
	withCluster(t, func(k *cluster) {
		k.a.queue("q", nil)
		old := k.c.as("c")
		old.senderOf("s", target("/queues/q"), nil)
		k.lose(k.c)
		old.deliver(0, "t", durably("x"), nil)
		p := k.b.as("c")
		if known := tagsIn(p.senderOf("s", target("/queues/q"), unsettledMap(entry{tag: []byte("t")})).Unsettled); len(known) != 0 {
			k.Errorf("the broker's map is %v", known)
		}
		p.deliver(0, "t", durably("x"), nil)
		p.expectOutcome(0, frame.CodeAccepted)
		p.send(0, &frame.Disposition{Role: frame.Sender, Settled: true, State: frame.Accepted})
		p.handled()
		k.network.Heal()
		old.expectForced()
		time.Sleep(2 * time.Second)
		k.b.holds("q", 1)

		back := k.c.as("c")
		back.senderOf("s", target("/queues/q"), unsettledMap())
		p.expectStolen()
		back.deliver(0, "next", durably("y"), nil)
		back.expectOutcome(0, frame.CodeAccepted)
	})
}

// TestSenderChangesItsExpiry: it does not wait for its own producer.
func TestSenderChangesItsExpiry(t *testing.T) {
	withCluster(t, func(k *cluster) {
		k.a.queue("q", nil)
		p := k.b.as("c")
		p.senderOf("s", target("/queues/q"), nil)
		p.deliver(0, "t", durably("x"), nil)
		p.expectOutcome(0, frame.CodeAccepted)
		p.detach(0, false)
		to := &frame.Target{Address: "/queues/q", Durable: frame.DurabilityUnsettledState, ExpiryPolicy: frame.ExpireSessionEnd, Timeout: 60}
		if known := tagsIn(p.senderOf("s", to, unsettledMap(entry{tag: []byte("t")})).Unsettled); known["t"] != frame.CodeAccepted {
			k.Errorf("the broker's map is %v", known)
		}
	})
}

// TestDynamicNodeCountsLinksOfAllNodes: also through a change of leader, and not those of a lost node.
func TestDynamicNodeCountsLinksOfAllNodes(t *testing.T) {
	for _, policy := range []frame.Descriptor{frame.CodeDeleteOnNoLinks, frame.CodeDeleteOnNoLinksOrMessages} {
		withCluster(t, func(k *cluster) {
			creator, sender, lost := k.a.as("one"), k.b.as("two"), k.c.as("three")
			address := creator.create(frame.Sender, policy, frame.ExpireSessionEnd)
			sender.sender(1, address)
			lost.sender(1, address)
			creator.detach(0, true)
			k.lead(k.b)
			sender.detach(1, true)
			if time.Sleep(time.Second); k.a.nodes() != 1 {
				k.Fatalf("%v: the node is gone although it has a link", policy)
			}
			k.lose(k.c)
			poll.Within(waitTimeout).Until(k, fmt.Sprint("the node is gone: ", policy), func() bool { return k.a.nodes() == 0 })
		})
	}
}

// TestDynamicNodeKeepsItsMessages: it goes with the last one, which a receiver on another node takes.
func TestDynamicNodeKeepsItsMessages(t *testing.T) {
	for _, policy := range []frame.Descriptor{frame.CodeDeleteOnNoMessages, frame.CodeDeleteOnNoLinksOrMessages} {
		withCluster(t, func(k *cluster) {
			creator, p := k.b.as("one"), k.c.as("two")
			address := creator.create(frame.Sender, policy, frame.ExpireSessionEnd)
			time.Sleep(time.Second)
			creator.put(0, 0)
			creator.detach(0, true)
			p.receiverWithCredit(1, address, 1)
			p.deliveries(1)
			p.send(0, &frame.Disposition{Role: frame.Receiver, Settled: true, State: frame.Accepted})
			if policy == frame.CodeDeleteOnNoLinksOrMessages {
				time.Sleep(time.Second)
				p.detach(1, true)
			}
			poll.Within(waitTimeout).Until(k, fmt.Sprint("the node is gone: ", policy), func() bool { return k.a.nodes() == 0 })
		})
	}
}

// TestDynamicNodeOutlastsAMove: its only link is suspended on one node, and attaches through another.
func TestDynamicNodeOutlastsAMove(t *testing.T) {
	withCluster(t, func(k *cluster) {
		old, p := k.a.as("c"), k.b.as("c")
		address := old.create(frame.Receiver, frame.CodeDeleteOnNoLinks, frame.ExpireNever)
		old.detach(0, false)
		p.attachTo("creator", 0, lasting(address), false, nil)
		time.Sleep(10 * time.Second)
		if p.detach(0, true); k.b.nodes() != 0 {
			k.Error("the node is there without a link")
		}
	})
}

// TestTransactionThroughAChangeOfLeader: the client of another node sees no error. Without a quorum, it is told no outcome.
func TestTransactionThroughAChangeOfLeader(t *testing.T) {
	withCluster(t, func(k *cluster) {
		k.a.queue("q", nil, "amq.direct", "both")
		k.a.queue("other", nil, "amq.direct", "both")
		c := k.b.controller()
		c.sender(1, "/exchanges/amq.direct/both")
		txn := c.declare()
		c.posted(1, txn, "x")
		k.lose(k.a)
		c.discharged(txn, false)
		k.b.are("after the commit", map[string]int{"q": 1, "other": 1})

		txn = c.declare()
		c.posted(1, txn, "y")
		k.lose(k.b)
		c.discharge(txn, false)
		c.expectForced()
	})
}

// TestBusyConnectionLosesItsLink: it ends, as on one node. Here it waits for a link of a lost node.
func TestBusyConnectionLosesItsLink(t *testing.T) {
	withCluster(t, func(k *cluster) {
		k.a.queue("q", nil)
		busy, p := k.a.as("c"), k.b.as("c")
		busy.attachTo("wanted", 0, lasting("/queues/q"), false, nil)
		k.c.as("c").attachTo("lost", 0, lasting("/queues/q"), false, nil)
		k.lose(k.c)
		busy.send(0, &frame.Attach{Name: "lost", Handle: 1, Role: frame.Receiver, Source: lasting("/queues/q")})
		if a := p.attachTo("wanted", 0, lasting("/queues/q"), false, nil); a.Source == nil {
			k.Error("the link was refused")
		}
		expect[*frame.Attach](busy)
		busy.expectForced()
	})
}
