package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// withTraffic runs a test with each seed on three nodes that share the leaderships.
func withTraffic(t *testing.T, test func(*traffic)) {
	forSeeds(t, seedCount(), func(t *testing.T, seed uint64) {
		withMembers(t, 3, func(f *failover) {
			f.rng = rand.New(rand.NewPCG(seed, 18))
			for _, n := range f.nodes {
				n.hub.Node().HandOver(false)
			}
			time.Sleep(5 * time.Second)
			f.network.SetLatency(3 * time.Millisecond)
			test(newTraffic(f))
		})
	})
}

// TestClientsOutlastTransfers: no id is used twice, nothing is delivered twice or flagged, each refusal stays one, and queues that
// expire or go with their last consumer stay.
func TestClientsOutlastTransfers(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.begin(t.nodes)
		t.transferAll(6 * time.Second)
		t.finish(t.nodes[0])
	})
}

func TestClientsOutlastLostPeerMessages(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.begin(t.nodes)
		t.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			return m.PeerMessage != nil && m.PeerMessage.Service >= replication.Requests && chance.IntN(100) == 0
		}))
		time.Sleep(2 * time.Second)
		t.transferAll(3 * time.Second)
		t.network.Loses.Store(nil)
		t.finish(t.nodes[1])
	})
}

// TestClientsOutlastALeader: its process ends, or its machine falls silent.
func TestClientsOutlastALeader(t *testing.T) {
	for _, silent := range []bool{false, true} {
		t.Run(fmt.Sprint("silent ", silent), func(t *testing.T) {
			withTraffic(t, func(t *traffic) {
				t.shuffle()
				victim := t.nodes[2]
				t.begin(t.nodes[:2])
				t.receive(victim, "plain", habit{ConsumerOptions: hub.ConsumerOptions{Limit: 3}}, nil) // never settles
				time.Sleep(time.Duration(1000+t.rng.IntN(500)) * time.Millisecond)
				t.lose(victim, silent)
				time.Sleep(4 * time.Second)
				t.finish(t.nodes[0])
			})
		})
	}
}

func (t *traffic) lose(n *failoverNode, silently bool) {
	t.mu.Lock()
	t.lostNode = true
	n.off.Store(true)
	for _, f := range t.fates {
		if f.holder != nil && f.holder.node == n {
			f.holder, f.returns = nil, 1
		}
	}
	t.mu.Unlock()
	if t.isolate(n.number); !silently {
		t.kill(n)
	}
}

// TestConfirmsContinue measures the pause of a publisher whose queue loses its leader, which also leads the metadata.
func TestConfirmsContinue(t *testing.T) {
	for limit, lose := range map[time.Duration]func(*failover){
		500 * time.Millisecond: func(f *failover) { f.kill(f.nodes[0]) },
		3 * time.Second:        func(f *failover) { f.isolate(0) },
	} {
		withMembers(t, 3, func(f *failover) {
			newTraffic(f).declare("q", false, nil)
			f.nodes[1].hub.Node().HandOver(false)
			f.nodes[2].hub.Node().HandOver(false)
			p := f.nodes[2].publisher(message.AMQP091)
			lose(f)
			f.takes(limit, "the next confirmation", func() {
				p.send("", "q", durable("after"))
				if refused := p.settle(); len(refused) > 0 {
					f.Errorf("refused: %v", refused)
				}
			})
		})
	}
}

// TestEveryWaitEndsInAMinority: the requests whose outcome is unknown take effect once when the node is back.
func TestEveryWaitEndsInAMinority(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, got := f.nodes[2], newSink()
		newTraffic(f).declare("q", false, nil)
		q, err := n.host.Queues.Get("q", 1)
		check(f.T, err)
		getter := n.consume("q", got, hub.ConsumerOptions{Passive: true})
		p, tx := n.publisher(message.AMQP091), n.publisher(message.AMQP091)
		p.send("", "q", durable("pending"))
		tx.put("q", durable("unknown"))
		f.isolate(2)
		p.Flush()
		errs := make(chan error)
		for _, call := range []func() error{
			func() error { return tx.Commit(nil) },
			func() error { _, err := q.Purge(); return err },
			func() error { _, err := q.Exists(); return err },
			func() error { getter.Get(); return getter.GetError() },
			func() error {
				_, err := n.host.Queues.Consume(n.access, "q", hub.ConsumerOptions{Sink: got})
				return err
			},
			func() error { _, err := n.host.Queues.Delete(f.Context(), n.access, "q", 1, false, false); return err },
		} {
			go func() { errs <- call() }()
		}
		f.takes(shardrpc.Timeout+time.Second, "the calls", func() {
			for range 6 {
				if err := <-errs; errcode.CodeOf(err) != errcode.Unavailable {
					f.Errorf("a call ended with %v", err)
				}
			}
			getter.Close()
		})
		f.heal()
		if refused := p.await(); len(refused) > 0 {
			f.Errorf("refused: %v", refused)
		}
		f.awaitLeases()
		if c := q.Count(); c.Consumers != 0 || !slices.Equal(n.bodies("q"), []string{"pending", "unknown"}) {
			f.Errorf("the queue has %+v", c)
		}
	})
}

// TestAbsentConsumerIsGivenUp: its deliveries go to another one, and it continues when its node is back.
func TestAbsentConsumerIsGivenUp(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		absent, present := newSink(), newSink()
		c := f.nodes[2].consume("q", absent, hub.ConsumerOptions{})
		p := f.nodes[1].publisher(message.AMQP091)
		p.send("", "q", durable("held"))
		p.settle()
		absent.expect(f.T, "held")
		other := f.nodes[1].consume("q", present, hub.ConsumerOptions{})
		f.isolate(2)
		f.takes(3*time.Second, "the redelivery", func() { present.expect(f.T, "held") })
		if !present.got[0].Returned {
			f.Error("the message does not count as redelivered")
		}
		time.Sleep(3 * time.Second)
		f.heal()
		f.awaitLeases()
		tx := f.nodes[2].publisher(message.AMQP091)
		tx.put("q", durable("half"))
		if err := tx.Commit([]hub.Settlement{{Consumer: c, Ranges: []hub.Range{{From: 1, To: 1}}}}); errcode.CodeOf(err) != errcode.Unavailable {
			f.Errorf("a transaction with a delivery that another consumer holds: %v", err)
		}
		other.Settle(queue.Accept, hub.Range{From: 1, To: 1})
		other.Close()
		p.send("", "q", durable("next"))
		p.settle()
		absent.expect(f.T, "held", "next")
	})
}

func TestAutoDeleteQueueGoesWithTheNodeOfItsConsumer(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", true, nil)
		f.nodes[0].consume("q", newSink(), hub.ConsumerOptions{})
		time.Sleep(time.Second)
		f.kill(f.nodes[0])
		hubtest.Patience.Until(f.T, "the queue is gone", func() bool {
			_, err := f.nodes[1].host.Queues.Get("q", 1)
			return errcode.CodeOf(err) == errcode.NotFound
		})
	})
}

// TestLeaderWaitsForANewQueue: a client's node has a queue before the leader of its shard does.
func TestLeaderWaitsForANewQueue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, client := f.nodes[1], f.nodes[2]
		group := client.hub.GroupFor("/", "q")
		f.nodes[0].hub.Node().HandOver(true) // like the others, so that no plan moves a leadership
		time.Sleep(time.Second)
		f.nodes[0].hub.Transfer(group, leader.hub.Node().Member())
		time.Sleep(200 * time.Millisecond)
		f.starved.Store(&replica{hubtest.Address(leader.number), 0})
		declared := make(chan error, 1)
		go func() {
			_, err := f.nodes[0].host.Queues.Declare(f.Context(), f.nodes[0].access, hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true}})
			declared <- err
		}()
		time.Sleep(100 * time.Millisecond)
		p := client.publisher(message.AMQP091)
		if routed := p.send("", "q", durable("early")); routed != 1 || f.leaderOf(group) != leader {
			f.Fatal("the test has missed its moment")
		}
		p.Flush()
		if synctest.Wait(); p.AllConfirmed() {
			f.Error("a leader without the queue has confirmed")
		}
		f.heal()
		if err := <-declared; err != nil || len(p.await()) > 0 || !slices.Equal(client.bodies("q"), []string{"early"}) {
			f.Errorf("the message is lost; declaration: %v", err)
		}
	})
}

// TestEveryNodeShowsTheCounts reads them as lists do, without a call to the leader.
func TestEveryNodeShowsTheCounts(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		c, p := f.nodes[1].consume("q", newSink(), hub.ConsumerOptions{Limit: 2}), f.nodes[2].publisher(message.AMQP091)
		repeat(5, func() { p.send("", "q", durable("m")) })
		p.settle()
		const size = int64(len("m"))
		expect := func(want hub.QueueStats) {
			f.Helper()
			time.Sleep(time.Second)
			for _, n := range f.nodes {
				m := n.host.Queues.Lookup("q").Metrics()
				if m.QueueStats != want || m.Published != 5 || m.Bytes != 5*size || m.UnackedBytes != size*int64(want.Unacked) {
					f.Errorf("node %d shows %+v, want %+v", n.number, m, want)
				}
			}
		}
		expect(hub.QueueStats{Ready: 3, Unacked: 2, Consumers: 1})
		f.lead(f.nodes[2])
		expect(hub.QueueStats{Ready: 3, Unacked: 2, Consumers: 1})
		c.Close()
		expect(hub.QueueStats{Ready: 5})
	})
}

// TestOneCutConnection: one of its two nodes goes without a lease and leads nothing, and the others go on.
func TestOneCutConnection(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.shuffle()
		t.network.Cut(hubtest.Address(t.nodes[0].number), hubtest.Address(t.nodes[1].number))
		time.Sleep(8 * time.Second)
		serving := slices.DeleteFunc(slices.Clone(t.nodes), func(n *failoverNode) bool { return !n.serves() })
		if len(serving) != 2 {
			t.Fatalf("%d nodes serve", len(serving))
		}
		for _, n := range serving {
			t.takes(time.Second, "the work of a client", func() {
				p := n.publisher(message.AMQP091)
				for i := range 16 {
					p.send("", n.queue(fmt.Sprint("q", n.number, i), object.QueueSpec{Durable: true}).Name(), durable("m"))
				}
				p.settle()
			})
		}
	})
}

// fill publishes ballast through the first node until the disks of some nodes are full. Clear makes room again.
func (t *traffic) fill(nodes ...*failoverNode) {
	t.declare("ballast", false, nil)
	for _, n := range nodes {
		n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	}
	p := t.nodes[0].publisher(message.AMQP091)
	hubtest.Patience.Until(t.T, "the disks are full", func() bool {
		p.send("", "ballast", durable(strings.Repeat(".", 30<<10)))
		p.Submit()
		return nodes[0].hub.Storage().Alarm() != ""
	})
	time.Sleep(3 * time.Second)
	for _, n := range nodes {
		n.faults.Clear()
	}
	p.await()
	_, err := t.nodes[0].host.Queues.Lookup("ballast").Purge()
	check(t.T, err)
}

// TestClientsOutlastAFullDisk: its node hands its leaderships over, and refuses nothing meanwhile.
func TestClientsOutlastAFullDisk(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.shuffle()
		t.begin(t.nodes[:2])
		t.fill(t.nodes[2])
		t.finish(t.nodes[0])
	})
}

// TestClientsOutlastFullDisks: messages are refused, and the settlements in their entries count all the same.
func TestClientsOutlastFullDisks(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.lacksRoom = true
		t.begin(t.nodes)
		t.fill(t.nodes...)
		t.transferAll(time.Second)
		t.finish(t.nodes[0])
	})
}

// TestDeposedLeaderAnswersNoGet: the settlement and the get wait for the same entry, which the transfer drops.
func TestDeposedLeaderAnswersNoGet(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		n, p := f.nodes[0], f.nodes[0].publisher(message.AMQP091)
		getter := n.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
		p.send("", "q", durable("first"))
		p.settle()
		d, _, _ := getter.Get()
		f.network.SetLatency(20 * time.Millisecond)
		n.hub.Transfer(n.hub.GroupFor("/", "q"), f.nodes[1].hub.Node().Member())
		synctest.Wait()
		getter.Settle(queue.Accept, hub.Range{From: d.Tag, To: d.Tag})
		p.send("", "q", durable("second"))
		p.Submit()
		if d, _, _ = getter.Get(); d.Message == nil || string(d.Message.Payload) != "second" {
			f.Errorf("got %+v", d.Message)
		}
	})
}

// TestNewLeaderRefusesOnlyWhenFull: its queue has all items as ready until the consumer has registered.
func TestNewLeaderRefusesOnlyWhenFull(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, object.Arguments{"x-max-length": 2, "x-overflow": "reject-publish"})
		n := f.nodes[1]
		n.consume("q", newSink(), hub.ConsumerOptions{Limit: 5})
		p := n.publisher(message.AMQP091)
		repeat(5, func() {
			p.send("", "q", durable("held"))
			p.settle()
		})
		time.Sleep(time.Second)
		f.kill(f.nodes[0])
		repeat(3, func() { p.send("", "q", durable("waits")) })
		if refused := p.settle(); len(refused) != 1 || refused[0].Token != 8 {
			f.Errorf("refused: %v", refused)
		}
	})
}

// TestHungDiskResigns: the votes of its peers elect a node whose own vote is not on its disk, so it never applies an entry as the leader.
func TestHungDiskResigns(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		first, hung := f.nodes[0], f.nodes[1]
		hung.hang(20 * time.Second)
		first.hub.Transfer(first.hub.GroupFor("/", "q"), hung.hub.Node().Member())
		time.Sleep(10 * time.Millisecond)
		p := first.publisher(message.AMQP091)
		f.takes(2*time.Second, "a confirmation", func() {
			p.send("", "q", durable("m"))
			p.settle()
		})
	})
}

func TestNewClientWaitsForALease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		f.isolate(n.number)
		hubtest.Patience.Until(f.T, "the lease has ended", func() bool { return !n.serves() })
		time.AfterFunc(time.Second, f.heal)
		v, err := n.hub.Connect(n.access)
		check(f.T, err)
		v.Disconnect(n.access)
	})
}
