package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The tests of this file concern state that a node or a leader has in memory only, when another one succeeds it.

func (n *failoverNode) expectBodies(name string, want ...string) {
	n.Helper()
	if got := n.bodies(name); !slices.Equal(got, want) {
		n.Errorf("queue %s has %q, want %q", name, got, want)
	}
}

// TestPacketIDIsFreeAfterAReleaseOnAnotherNode: the next message with it is no repetition.
func TestPacketIDIsFreeAfterAReleaseOnAnotherNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first, second := f.nodes[0], f.nodes[1]
		subscriber, _ := first.session("subscriber", false, newSink())
		first.subscribes(subscriber, "t", 2)
		check(f.T, leave(subscriber))
		publish := func(body string) {
			s, _ := first.session("publisher", false, newSink())
			p := first.publisher(message.MQTT)
			p.once(s, 1, "t", body)
			p.settle()
			check(f.T, leave(s))
		}
		publish("one")
		f.lead(second)
		s, _ := second.session("publisher", false, newSink())
		check(f.T, <-release(s, 1))
		check(f.T, leave(s))
		f.lead(first)
		publish("two")
		got := newSink()
		first.session("subscriber", false, got)
		got.expect(f.T, "one", "two")
	})
}

// TestRolledBackDeliveryLeavesItsConsumer: the next leader must not take it for one that the consumer still holds.
func TestRolledBackDeliveryLeavesItsConsumer(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, full := f.nodes[1], "full"
		for i := 0; n.hub.GroupFor("/", full) == n.hub.GroupFor("/", "q"); i++ {
			full = fmt.Sprint("full", i)
		}
		newTraffic(f).declare("q", false, nil)
		newTraffic(f).declare(full, false, object.Arguments{"x-max-length": 0, "x-overflow": "reject-publish"})
		p := n.publisher(message.AMQP091)
		p.send("", "q", durable("m"))
		p.settle()
		first, second := n.consume("q", newSink(), hub.ConsumerOptions{Passive: true}), n.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
		one := hub.Range{From: 1, To: 1}
		first.Get()
		p.put(full, durable("refused"))
		if err := p.Commit([]hub.Settlement{{Consumer: first, Ranges: []hub.Range{one}}}); err == nil {
			f.Fatal("the transaction is committed")
		}
		if _, _, ok := second.Get(); !ok {
			f.Fatal("the message has not returned")
		}
		f.lead(f.nodes[2])
		second.Settle(queue.Accept, one)
		first.Close()
		n.expectBodies("q")
	})
}

// TestNewerDeliveryOfAnItemCounts: a consumer that was given up has got a message twice.
func TestNewerDeliveryOfAnItemCounts(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		got := newSink()
		c := f.nodes[2].consume("q", got, hub.ConsumerOptions{})
		p := f.nodes[0].publisher(message.AMQP091)
		p.send("", "q", durable("m"))
		p.settle()
		got.expect(f.T, "m")
		meanwhile := newSink()
		other := f.nodes[0].consume("q", meanwhile, hub.ConsumerOptions{})
		f.isolate(2)
		meanwhile.expect(f.T, "m")
		f.heal()
		time.Sleep(5 * time.Second)
		other.Close()
		got.expect(f.T, "m", "m")
		f.lead(f.nodes[1])
		c.Settle(queue.Accept, hub.Range{From: 2, To: 2})
		c.Close()
		f.nodes[2].expectBodies("q")
	})
}

// TestReturningLeaderForgetsDiscardWhenEmpty: the client has taken it back under another leader.
func TestReturningLeaderForgetsDiscardWhenEmpty(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		q, p := n.queue("q", object.QueueSpec{}), n.publisher(message.AMQP091)
		p.send("", "q", durable("m"))
		p.settle()
		q.DiscardWhenEmpty(true)
		f.lead(f.nodes[1])
		q.DiscardWhenEmpty(false)
		f.lead(f.nodes[0])
		_, err := q.Purge()
		check(f.T, err)
		if time.Sleep(time.Second); n.host.Queues.Lookup("q") == nil {
			f.Error("the queue is gone")
		}
	})
}
