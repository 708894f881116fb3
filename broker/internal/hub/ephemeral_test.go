package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// subscriber connects a clean session with one subscription.
func (n *failoverNode) subscriber(client, filter string, qos uint8) *visitor {
	n.Helper()
	v := n.visit(client, 0, nil)
	n.subscribes(v.Session, filter, qos)
	return v
}

// loseOf loses a share of the peer messages of a service, in percent.
func (f *failover) loseOf(s replication.Service, percent int) {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(f.rng.Uint64(), 0)) // the nodes' goroutines must not use the test's generator
	f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
		mu.Lock()
		defer mu.Unlock()
		return m.PeerMessage != nil && m.PeerMessage.Service == s && random.IntN(100) < percent
	}))
}

// holdSyncs has the fsyncs of all nodes hang until the result is called.
func (f *failover) holdSyncs() (release func()) {
	time.Sleep(time.Second) // for the entries that are on their way
	hang := make(chan struct{})
	for _, n := range f.nodes {
		n.faults.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: hang})
	}
	return func() { close(hang) }
}

func TestEphemeralObjectsNeedNoDisk(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			home, other := f.nodes[size-1], f.nodes[0]
			defer f.holdSyncs()()
			f.takes(100*time.Millisecond, "the work of a clean session and an exclusive queue", func() {
				v := home.subscriber("c", "t", 2)
				check(f.T, v.CatchUpRetained(f.Context(), []string{"#"}))
				_, s := home.listener("mine", nil, "t")
				p := other.publisher(message.MQTT)
				p.send("amq.topic", "t", durable("m"))
				if refused := p.settle(); len(refused) > 0 || len(v.bodies) != 1 || len(s.bodies) != 1 {
					f.Errorf("at the confirmation the session has %q and the queue %q: %v", v.bodies, s.bodies, refused)
				}
				v.end()
				home.host.Queues.RemoveExclusive(1)
				other.visit("c", 0, nil).end()
			})
		})
	}
}

func TestClusterOfOneConfirmsTransientMessagesWithoutFsync(t *testing.T) {
	withMembers(t, 1, func(f *failover) {
		n := f.nodes[0]
		n.queue("durable", durableSpec)
		n.queue("transient", transientSpec)
		n.consume("durable", newSink(), hub.ConsumerOptions{NoAck: true})
		n.subscriber("member", "$share/g/clean", 1)
		n.subscribes(n.visit("persistent", 60, nil).Session, "persistent", 1)
		release, p := f.holdSyncs(), n.publisher(message.MQTT)
		f.takes(100*time.Millisecond, "the confirmation of what a crash may lose", func() {
			for range 3 { // the later ones share entries with settlements
				p.send("", "durable", text("m"))
				p.send("", "transient", durable("m"))
				p.send("amq.topic", "clean", durable("m"))
				p.settle()
			}
		})
		p.send("amq.topic", "persistent", durable("m"))
		p.Flush()
		if time.Sleep(time.Second); p.AllConfirmed() {
			f.Error("a message for a persistent session is confirmed before its fsync")
		}
		release()
	})
}

func TestMessagesForCleanSessionsArriveOnceAmongLosses(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.loseOf(replication.Changes, 30)
		near, far := f.nodes[1].subscriber("near", "t", 1), f.nodes[2].subscriber("far", "t", 1)
		f.loseOf(replication.Parcels, 30)
		p := f.nodes[1].publisher(message.MQTT)
		var want []string
		for i := range 60 {
			want = append(want, fmt.Sprint(i))
			if p.send("amq.topic", "t", durable(want[i])); i%4 == 0 {
				p.Flush()
			}
		}
		if refused := p.settle(); len(refused) > 0 || !slices.Equal(near.bodies, want) || !slices.Equal(far.bodies, want) {
			f.Errorf("at the confirmation the sessions have %q and %q: %v", near.bodies, far.bodies, refused)
		}
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			if m := n.host.Sessions().Lookup("far").Queue().Metrics(); m.Unacked != len(want) || m.Consumers != 1 {
				f.Errorf("node %d shows %+v", n.number, m)
			}
		}
	})
}

// Connections of one client id come to all nodes at once, with clean and persistent sessions. One is left, and no other session.
func TestOneConnectionHasAClientID(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(time.Millisecond)
		var all []*visitor
		for round := range 90 {
			if round == 30 { // an announcement now waits for one peer while another asks its session to yield
				f.loseOf(replication.Changes, 20)
			}
			coming := make([]*visitor, 1+round%3)
			var connecting sync.WaitGroup
			for i := range coming {
				n, expiry, late := f.anyNode(), uint32(60*(f.rng.IntN(3)/2)), time.Duration(f.rng.IntN(3))*time.Millisecond
				connecting.Go(func() {
					time.Sleep(late)
					var err error
					if coming[i], err = n.tryVisit("c", expiry, nil); err != nil && len(coming[i].yielded) == 0 {
						f.Errorf("round %d: %v", round, err)
					}
				})
			}
			connecting.Wait()
			if all = slices.DeleteFunc(append(all, coming...), func(v *visitor) bool { return len(v.yielded) > 0 }); len(all) != 1 {
				f.Fatalf("round %d: %d connections are left", round, len(all))
			}
			time.Sleep(time.Second)
			f.expectSessions(1)
		}
	})
}

// The new connection's node has not applied the persistent session yet. A peer objects, and the log decides.
func TestCleanStartEndsASessionThatItsNodeLacks(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.starveOf(f.nodes[2], "c")
		f.nodes[1].visit("c", 60, nil).end()
		time.AfterFunc(300*time.Millisecond, func() { f.starved.Store(nil) })
		f.nodes[2].visit("c", 0, nil).end()
		if time.Sleep(time.Second); f.nodes[1].visit("c", 60, nil).present {
			f.Error("the persistent session has outlived a clean start")
		}
	})
}

// A publisher's node passes a message of QoS 2 on to a clean session, or to its log, and is lost before it has done the other.
func TestCleanSessionGetsARepetitionOnce(t *testing.T) {
	for _, lost := range []replication.Service{replication.Parcels, replication.Requests} {
		withMembers(t, 3, func(f *failover) {
			sessions := []*visitor{f.nodes[0].subscriber("a", "t", 2), f.nodes[1].subscriber("b", "t", 2)}
			_, exclusive := f.nodes[0].listener("mine", nil, "t")
			first := f.nodes[2].visit("c", hub.NeverExpires, nil)
			f.loseOf(lost, 100)
			p := first.publisher(f.nodes[2])
			p.once(first.Session, 1, "t", "once")
			p.Flush()
			time.Sleep(50 * time.Millisecond)
			f.kill(f.nodes[2])
			f.network.Loses.Store(nil)

			second := f.nodes[1].visit("c", hub.NeverExpires, nil)
			p = second.publisher(f.nodes[1])
			p.once(second.Session, 1, "t", "once")
			p.settle()
			check(f.T, <-release(second.Session, 1))
			p.once(second.Session, 1, "t", "next")
			p.settle()
			for _, s := range []*sink{sessions[0].sink, sessions[1].sink, exclusive} {
				s.expect(f.T, "once", "next")
			}
		})
	}
}

// The leader of a delayed message gives it to a clean session, and is lost before its log has the move.
func TestCleanSessionGetsADelayedMessageOnce(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		sessions := []*visitor{f.nodes[1].subscriber("a", "t", 1), f.nodes[2].subscriber("b", "t", 1)}
		p := f.nodes[1].publisher(message.MQTT)
		p.later(time.Second, "amq.topic", "t", durable("due"))
		p.settle()
		time.Sleep(900 * time.Millisecond)
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool { return len(m.Group.Raft.GetEntries()) > 0 }))
		sessions[0].expect(f.T, "due")
		sessions[1].expect(f.T, "due")
		f.kill(f.nodes[0])
		f.network.Loses.Store(nil)
		hubtest.Patience.Until(f.T, "the next leader has moved the message", func() bool { return f.nodes[1].hub.DelayedCount() == 0 })
		synctest.Wait()
		for _, v := range sessions {
			v.expect(f.T, "due")
		}
	})
}

func TestNewAndReturningMembersGetTheObjects(t *testing.T) {
	withMembers(t, 1, func(f *failover) {
		first := f.nodes[0]
		v := first.subscriber("c", "t", 1)
		_, exclusive := first.listener("mine", nil, "t")
		var want []string
		publishThrough := func(n *failoverNode) {
			p := n.publisher(message.MQTT)
			want = append(want, fmt.Sprint(len(want)))
			p.send("amq.topic", "t", durable(want[len(want)-1]))
			p.settle()
			v.expect(f.T, want...)
			exclusive.expect(f.T, want...)
		}
		f.resizeInOrder(3, func() { publishThrough(first); v.Settle(queue.Accept, hub.Range{From: 1, To: uint64(len(want))}) })
		publishThrough(f.nodes[2])

		gone := f.nodes[2].subscriber("gone", "t", 1)
		f.banish(f.nodes[2], func() {})
		publishThrough(f.nodes[2])
		if lost := <-gone.yielded; !lost || len(v.yielded) > 0 {
			f.Errorf("only the client of the silent node must be lost: %v, %d", lost, len(v.yielded))
		}
		f.expectSessions(1)
	})
}

// The other nodes may have fenced a lease that has run out, and confirmed messages that never arrive. No later message may overtake them.
func TestHomeTakesMessagesOnlyUnderAValidLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		home, p := f.nodes[2], f.nodes[1].publisher(message.MQTT)
		v := home.subscriber("c", "t", 1)
		var process atomic.Uint64 // of the home, which gets no grants while the leader goes on renewing its lease
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			if m.PeerMessage != nil && m.PeerMessage.From == home.hub.Node().Member() {
				process.Store(m.Process)
			}
			return m.PeerMessage != nil && m.PeerMessage.Service == replication.Leases && m.To == process.Load()
		}))
		hubtest.Patience.Until(f.T, "the lease runs out", func() bool { return !home.hub.Node().HasLease() })
		p.send("amq.topic", "t", durable("m"))
		p.Flush()
		if time.Sleep(300 * time.Millisecond); p.AllConfirmed() {
			f.Error("a node without a valid lease has taken the message")
		}
		f.network.Loses.Store(nil)
		if refused := p.await(); len(refused) > 0 || len(v.bodies) != 1 {
			f.Errorf("after the renewal the session has %q: %v", v.bodies, refused)
		}
	})
}

// A node that has lost its lease cannot know whether its last messages have arrived.
func TestUnconfirmedParcelsAreRefusedAfterALostLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[1].subscriber("c", "t", 1)
		p := f.nodes[2].publisher(message.MQTT)
		p.send("amq.topic", "t", durable("m"))
		f.isolate(2)
		p.Flush()
		f.banish(f.nodes[2], func() {})
		if refused := p.await(); len(refused) != 1 || !f.nodes[2].host.IsOutage(refused[0].Err) {
			f.Errorf("refused: %v", refused)
		}
	})
}

func TestSubscriberFindsWhatWasRetainedThroughAnotherNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.starveOf(f.nodes[2], "t")
		f.nodes[1].retain("t", "value")
		time.AfterFunc(300*time.Millisecond, func() { f.starved.Store(nil) })
		v := f.nodes[2].subscriber("c", "t", 1)
		if err := v.CatchUpRetained(f.Context(), []string{"t"}); err != nil || !v.MayHaveRetained("t") {
			f.Errorf("the subscriber's node lacks the retained message: %v", err)
		}
	})
}

func TestPublishersWaitForTheBacklogOnAnotherNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		home, want := f.nodes[2], bulk(400)
		c := f.config
		c.Limits.MemoryBytes, c.Limits.BacklogBytes = limited().Limits.MemoryBytes, limited().Limits.BacklogBytes
		home.hub.Reconfigure(c)
		q := home.exclusiveQueue("mine", nil, "t")
		other := home.exclusiveQueue("other", nil, "u")
		f.nodes[1].feed("amq.topic", "t", 0, want)
		if n := q.Stats().Ready; n < 100 || n > 200 {
			f.Errorf("%d messages are in a backlog for 100", n)
		}
		f.nodes[1].feed("amq.topic", "u", 0, bulk(3))
		if n := other.Stats().Ready; n != 3 {
			f.Errorf("%d of 3 messages have reached another queue of the node", n)
		}
		s := home.collect("mine")
		time.Sleep(5 * time.Second)
		expectBodies(f.T, s.all(), want)
	})
}

// Each message counts in each of its queues, so those on their way take the home far beyond its budget. New publishers wait too.
func TestFullNodeTakesTheMessagesOnTheirWay(t *testing.T) {
	const queues, publishers, each = 20, 40, 3
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(time.Millisecond)
		home := f.nodes[2]
		limited := f.config
		limited.Limits.MemoryBudgetBytes, limited.Limits.BacklogBytes = 16<<20, 1<<20
		home.hub.Reconfigure(limited)
		var last *hub.Queue
		for i := range queues {
			last = home.exclusiveQueue(fmt.Sprint(i), nil, "t")
		}
		var sending sync.WaitGroup
		var blocked atomic.Bool
		for i := range publishers {
			sending.Go(func() {
				time.Sleep(time.Duration(i/30) * 100 * time.Millisecond)
				n := f.nodes[1]
				p := n.publisher(message.MQTT)
				p.Publisher = n.host.NewPublisher(hub.PublisherOptions{Access: n.access, Encoding: message.MQTT, Ended: n.Context().Done(), OnBlock: func() { blocked.Store(true) }})
				for range each {
					p.send("amq.topic", "t", message.Message{Payload: make([]byte, 100<<10)})
					p.Flush()
				}
			})
		}
		if time.Sleep(5 * time.Second); last.Stats().Ready > 50 || !blocked.Load() {
			f.Errorf("%d messages of 100 KiB have come despite the alarm; a publisher was told: %t", last.Stats().Ready, blocked.Load())
		}
		s := newSink()
		for i := range queues {
			home.consume(fmt.Sprint(i), s, hub.ConsumerOptions{NoAck: true})
		}
		sending.Wait()
		if time.Sleep(time.Second); len(s.all()) != queues*publishers*each {
			f.Errorf("%d of %d messages have arrived", len(s.all()), queues*publishers*each)
		}
	})
}

func TestSharedAndPlainDeliveriesAreSettledApart(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		v := f.nodes[2].subscriber("c", "plain", 1)
		f.nodes[2].subscribes(v.Session, "$share/g/shared", 1)
		p := f.nodes[1].publisher(message.MQTT)
		for _, topic := range []string{"plain", "shared"} {
			p.send("amq.topic", topic, durable(topic))
			p.settle()
		}
		v.expect(f.T, "plain", "shared")
		for settled, want := range []int{2, 1, 0} {
			time.Sleep(2 * time.Second)
			listed := f.nodes[0].host.Sessions().Clients()
			if m := listed[0].Queue().Metrics(); len(listed) != 1 || listed[0].SubscriptionCount() != 2 || m.Ready+m.Unacked != want {
				f.Fatalf("%d sessions, the first with %v and %+v; want %d messages", len(listed), listed[0].List(), m, want)
			}
			if want > 0 {
				v.Settle(queue.Accept, hub.Range{From: v.got[settled].Tag, To: v.got[settled].Tag})
			}
		}
		_, err := v.Unsubscribe(f.Context(), []string{"$share/g/shared"})
		if routed := p.send("amq.topic", "shared", durable("late")); err != nil || routed != 0 {
			f.Errorf("after UNSUBACK a message goes to %d queues: %v", routed, err)
		}
	})
}

// A node misses the completion of an exchange while it has no lease. The packet identifier then belongs to another message.
func TestPacketIDIsFreeAfterALostLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[2].subscriber("before", "t", 2)
		client := f.nodes[1].visit("c", hub.NeverExpires, nil)
		p := client.publisher(f.nodes[1])
		p.once(client.Session, 1, "t", "first")
		p.settle()
		f.banish(f.nodes[2], func() { check(f.T, <-release(client.Session, 1)) })
		after := f.nodes[2].subscriber("after", "t", 2)
		p.once(client.Session, 1, "t", "second")
		p.settle()
		after.expect(f.T, "second")
	})
}
