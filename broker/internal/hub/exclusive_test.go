package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var durableSpec, transientSpec = object.QueueSpec{Durable: true}, object.QueueSpec{}

// exclusiveQueue declares an exclusive queue for connection 1, and binds it to amq.topic.
func (n *failoverNode) exclusiveQueue(name string, a object.Arguments, key string) *hub.Queue {
	n.Helper()
	q, err := n.host.Queues.Declare(n.Context(), n.access, hub.QueueDeclaration{Name: name, Spec: object.QueueSpec{Arguments: a}, Exclusive: true, Origin: 1})
	check(n.T, err)
	n.bind("amq.topic", name, key)
	return q
}

// listener is exclusiveQueue with a consumer.
func (n *failoverNode) listener(name string, a object.Arguments, key string) (*hub.Queue, *sink) {
	n.Helper()
	q, s := n.exclusiveQueue(name, a, key), newSink()
	n.consume(name, s, hub.ConsumerOptions{NoAck: true})
	return q, s
}

// Nodes declare one name at once, as an exclusive queue or as a durable one. One of them gets it, and all route to that queue.
func TestOneQueueGetsAContestedName(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(time.Millisecond)
		for round := range 30 {
			name, made := fmt.Sprint("q", round), make([]*hub.Queue, len(f.nodes))
			var declaring sync.WaitGroup
			for i, n := range f.nodes {
				d, late := hub.QueueDeclaration{Name: name, Exclusive: i != round%5, Origin: n.hub.NewOrigin()}, f.rng.IntN(4)
				d.Spec.Durable = !d.Exclusive
				declaring.Go(func() {
					time.Sleep(time.Duration(late) * time.Millisecond)
					made[i], _ = n.host.Queues.Declare(f.Context(), n.access, d) // the losers are told that the name is taken
				})
			}
			declaring.Wait()
			var winners []*hub.Queue
			for i, n := range f.nodes {
				if made[i] != nil {
					winners = append(winners, made[i])
				}
				p := n.publisher(message.AMQP091)
				p.send("", name, text("m"))
				p.settle()
			}
			if len(winners) != 1 || winners[0].Count().Ready != len(f.nodes) {
				f.Fatalf("round %d: %d declarations have succeeded", round, len(winners))
			}
		}
	})
}

// A third node gets the new queue of a name before the end of the old one.
func TestNewerExclusiveQueueHasTheName(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		old, next, third := f.nodes[2], f.nodes[1], f.nodes[0]
		old.exclusiveQueue("q", nil, "t")
		f.network.Cut(hubtest.Address(old.number), hubtest.Address(third.number))
		go old.host.Queues.RemoveExclusive(1)
		time.Sleep(10 * time.Millisecond)
		_, s := next.listener("q", nil, "t")
		p := third.publisher(message.AMQP091)
		for _, body := range []string{"before", "after"} {
			p.send("", "q", text(body))
			p.settle()
			f.heal()
			time.Sleep(time.Second)
		}
		s.expect(f.T, "before", "after")
	})
}

func TestFullExclusiveQueueRefusesOtherNodes(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		q := f.nodes[2].exclusiveQueue("mine", object.Arguments{"x-max-length": int64(2), "x-overflow": "reject-publish"}, "t")
		f.nodes[1].bound("other", "t", nil)
		p := f.nodes[1].publisher(message.AMQP091)
		commit := func(n int) error {
			for range n {
				p.send("amq.topic", "t", durable("m"))
			}
			return p.Commit(nil)
		}
		if err := commit(3); errcode.CodeOf(err) != errcode.Precondition || q.Stats().Ready != 0 || len(f.nodes[1].bodies("other")) != 0 {
			f.Errorf("a transaction that exceeds the limit has left %d messages: %v", q.Stats().Ready, err)
		}
		if err := commit(1); err != nil || q.Stats().Ready != 1 {
			f.Errorf("a transaction that fits has left %d messages: %v", q.Stats().Ready, err)
		}
		p.send("amq.topic", "t", durable("fits"))
		p.send("amq.topic", "t", durable("refused"))
		refused := p.settle()
		if len(refused) != 1 || refused[0].Token != p.token || refused[0].Queue.Name() != "mine" || !errors.As(refused[0].Err, new(hub.FullError)) {
			f.Errorf("refused: %+v", refused)
		}
	})
}

// Each transaction fits when it begins to commit, and both together do not.
func TestTransactionsOfOtherNodesKeepToTheLimitOfAnExclusiveQueue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		q := f.nodes[2].exclusiveQueue("mine", object.Arguments{"x-max-length": int64(1), "x-overflow": "reject-publish"}, "t")
		f.nodes[1].bound("other", "t", nil)
		f.network.SetLatency(time.Millisecond)
		commit := func(n *failoverNode) error {
			p := n.publisher(message.AMQP091)
			p.send("amq.topic", "t", durable("m"))
			return p.Commit(nil)
		}
		outcomes := make(chan error)
		for _, n := range f.nodes[:2] {
			go func() { outcomes <- commit(n) }()
		}
		if a, b := <-outcomes, <-outcomes; (a == nil) == (b == nil) || q.Stats().Ready != 1 {
			f.Errorf("the transactions have left %d messages: %v, %v", q.Stats().Ready, a, b)
		}

		_, err := q.Purge()
		check(f.T, err)
		f.loseOf(replication.Requests, 100)
		go func() { outcomes <- commit(f.nodes[1]) }()
		time.Sleep(time.Second)
		f.kill(f.nodes[1])
		<-outcomes //nolint:errcheck // only the end matters
		f.network.Loses.Store(nil)
		if time.Sleep(10 * time.Second); commit(f.nodes[0]) != nil || q.Stats().Ready != 1 {
			f.Errorf("after the transaction of a lost node the queue has %d messages", q.Stats().Ready)
		}
	})
}

// The leader of the source is lost before the queue has the dead letter, or before it has learnt that.
func TestDeadLetterReachesAnExclusiveQueueOnce(t *testing.T) {
	for _, losesFrom := range []int{0, 2} {
		withMembers(t, 3, func(f *failover) {
			_, s := f.nodes[2].listener("mine", nil, "dead")
			n := f.nodes[1]
			n.queue("source", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "dead"}})
			p := n.publisher(message.AMQP091)
			p.send("", "source", durable("m"))
			p.settle()
			taken := newSink()
			c := n.consume("source", taken, hub.ConsumerOptions{})
			taken.expect(f.T, "m")
			silent := f.nodes[losesFrom].hub.Node().Member()
			f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
				return m.PeerMessage != nil && m.PeerMessage.Service == replication.Parcels && m.PeerMessage.From == silent
			}))
			c.Settle(queue.Reject, hub.Range{From: 1, To: 1})
			time.Sleep(time.Second)
			f.kill(f.nodes[0])
			f.network.Loses.Store(nil)
			if time.Sleep(10 * time.Second); len(s.all()) != 1 || len(taken.all()) != 1 {
				f.Errorf("the exclusive queue has %q, and the source's consumer %q", s.all(), taken.all())
			}
		})
	}
}

func TestDeadLetterStaysPendingForAFullExclusiveQueue(t *testing.T) {
	for _, number := range []int{0, 2} {
		withMembers(t, 3, func(f *failover) {
			home, n := f.nodes[number], f.nodes[1]
			roomy := home.exclusiveQueue("roomy", nil, "dead")
			home.exclusiveQueue("full", object.Arguments{"x-max-length": int64(1), "x-overflow": "reject-publish"}, "dead")
			n.queue("source", object.QueueSpec{Durable: true, Arguments: object.Arguments{
				"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "dead", "x-message-ttl": int64(1),
				"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
			}})
			p := n.publisher(message.AMQP091)
			p.send("", "full", durable("filler"))
			p.send("", "source", durable("m"))
			p.settle()
			time.Sleep(5 * time.Second)
			s := home.collect("full")
			if time.Sleep(20 * time.Second); !slices.Equal(s.all(), []string{"filler", "m"}) || roomy.Stats().Ready != 1 {
				f.Errorf("on node %d the full queue has had %q, and the other has %d messages", number, s.all(), roomy.Stats().Ready)
			}
		})
	}
}

// This is the third tutorial of RabbitMQ, with the defaults of its clients.
func TestExclusiveQueueBindsToATransientExchange(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			home := f.nodes[size-1]
			spec := object.ExchangeSpec{Type: object.ExchangeFanout, AutoDelete: true}
			check(f.T, home.host.Exchanges.Declare(f.Context(), home.access, hub.ExchangeDeclaration{Name: "x", Spec: spec}))
			_, s := home.listener("mine", nil, "t")
			home.bind("x", "mine", "")
			p := f.nodes[0].publisher(message.AMQP091)
			p.send("x", "", text("m"))
			p.settle()
			s.expect(f.T, "m")
			home.host.Queues.RemoveExclusive(1)
			hubtest.Patience.Until(f.T, "the exchange ends with its last binding", func() bool { return !f.nodes[0].hasExchange("x") })
		})
	}
}

func TestExclusiveQueueKeepsAnAutoDeleteExchange(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		home := f.nodes[2]
		spec := object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true, AutoDelete: true}
		check(f.T, home.host.Exchanges.Declare(f.Context(), home.access, hub.ExchangeDeclaration{Name: "x", Spec: spec}))
		home.exclusiveQueue("mine", nil, "t")
		home.bind("x", "mine", "")
		key := object.Key{Kind: object.KindExchange, VirtualHost: "/", Name: "x"}
		if r, err := f.nodes[1].change(object.Change{Object: object.Object{Key: key, Spec: []byte("{}")}, Delete: object.DeleteIfUnused}); r.Reason != object.ReasonInUse {
			f.Errorf("the deletion of an exchange in use: %+v, %v", r, err)
		}
		f.banish(f.nodes[0], func() {}) // it drops its proxies, and may lead the metadata again before it has new ones
		f.lead(f.nodes[0])
		if time.Sleep(time.Second); !f.nodes[1].hasExchange("x") {
			f.Fatal("the exchange has ended before its binding")
		}
		f.kill(home)
		hubtest.Patience.Until(f.T, "the exchange ends with its last binding", func() bool { return !f.nodes[1].hasExchange("x") })
	})
}

func TestVirtualHostWithMessagesOnAnotherNodeIsNotEmpty(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[2].exclusiveQueue("mine", nil, "t")
		p := f.nodes[2].publisher(message.AMQP091)
		p.send("", "mine", text("m"))
		p.settle()
		root := object.Object{Key: object.Key{Kind: object.KindVirtualHost, Name: "/"}, Spec: []byte("{}")}
		if r, err := f.nodes[1].change(object.Change{Object: root, Delete: object.DeleteIfEmpty}); r.Reason != object.ReasonNotEmpty {
			f.Errorf("%+v, %v", r, err)
		}
	})
}

func TestDeletionOfAnEmptyVirtualHostSealsTheQueuesOfAllNodes(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		deleter, home := f.nodes[1], f.nodes[2]
		home.exclusiveQueue("mine", nil, "exclusive")
		home.subscriber("clean", "clean", 1)
		home.subscriber("member", "$share/g/shared", 1)
		refusals := func() int {
			p := home.publisher(message.MQTT)
			refused := 0
			for _, key := range []string{"exclusive", "clean", "shared", "unheard"} {
				m := durable("m")
				m.Retain = key == "unheard"
				r, err := p.Route([]byte("amq.topic"), []byte(key))
				check(f.T, err)
				m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
				if _, err := p.Publish(r, &m, nil, p.token+1); err != nil {
					refused++
				} else {
					p.token++
				}
			}
			return refused + len(p.settle())
		}
		f.loseCalls(func(uint64) bool { return true })
		var deletion sync.WaitGroup
		deletion.Go(func() {
			c := wish(object.KindVirtualHost, "", "/", "{}")
			c.Delete = object.DeleteIfEmpty
			if r, err := deleter.change(c); err == nil {
				f.Errorf("a deletion whose node was lost: %+v", r)
			}
		})
		time.Sleep(time.Second)
		if n := refusals(); n != 4 {
			f.Errorf("%d of 4 messages are refused that the deletion would take", n)
		}
		f.kill(deleter)
		deletion.Wait()
		if time.Sleep(10 * time.Second); refusals() != 0 {
			f.Error("the seal has outlasted its node")
		}
	})
}

// TestExclusiveNameIsRefusedOnlyForItsOwner has a first declaration reach only one of the other nodes. A later one may still win.
func TestExclusiveNameIsRefusedOnlyForItsOwner(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first, witness, later := f.nodes[1], f.nodes[0], f.nodes[2]
		var errs [3]error
		var refused atomic.Bool
		f.network.Cut(hubtest.Address(first.number), hubtest.Address(later.number))
		f.clients.Go(func() { _, errs[0] = first.exclusive("mine", nil) })
		time.Sleep(20 * time.Millisecond)
		f.clients.Go(func() {
			_, errs[1] = witness.exclusive("mine", nil)
			refused.Store(true)
		})
		time.Sleep(20 * time.Millisecond)
		early := refused.Load()
		f.clients.Go(func() { _, errs[2] = later.exclusive("mine", nil) })
		time.Sleep(20 * time.Millisecond)
		f.heal()
		if f.clients.Wait(); errcode.CodeOf(errs[0]) != errcode.Locked || errcode.CodeOf(errs[1]) != errcode.Locked || errs[2] != nil {
			f.Fatalf("the declarations end with %v", errs)
		}
		if early {
			f.Error("a declaration was refused before the owner had begun its own")
		}
	})
}

// TestDeletedExclusiveQueueDoesNotReturn delays the end of a queue until its successor has ended too.
func TestDeletedExclusiveQueueDoesNotReturn(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first, second, witness := f.nodes[1], f.nodes[0], f.nodes[2]
		origin, err := first.exclusive("mine", nil)
		check(f.T, err)
		time.Sleep(20 * time.Millisecond)
		f.network.Cut(hubtest.Address(first.number), hubtest.Address(witness.number))
		f.clients.Go(func() { first.host.Queues.RemoveExclusive(origin) })
		time.Sleep(20 * time.Millisecond)
		successor, err := second.exclusive("mine", nil)
		check(f.T, err)
		second.host.Queues.RemoveExclusive(successor)
		f.expectQueue("mine", false, witness)
		f.heal()
		f.clients.Wait()
	})
}
