package hub_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// exclusive declares an exclusive queue for a new connection.
func (n *failoverNode) exclusive(name string, gone func()) (origin uint64, err error) {
	origin = n.hub.NewOrigin()
	_, err = n.host.Queues.Declare(n.Context(), n.access, hub.QueueDeclaration{Name: name, Exclusive: true, Origin: origin, Gone: gone})
	return origin, err
}

// transients declares the transient exchange "x" and the transient queue "q", and binds them.
func (n *failoverNode) transients() {
	spec := object.ExchangeSpec{Type: object.ExchangeFanout, AutoDelete: true}
	check(n.T, n.host.Exchanges.Declare(n.Context(), n.access, hub.ExchangeDeclaration{Name: "x", Spec: spec}))
	n.queue("q", object.QueueSpec{})
	n.bind("x", "q", "")
}

func (f *failover) expectQueue(name string, want bool, nodes ...*failoverNode) {
	f.Helper()
	for _, n := range nodes {
		if has := n.host.Queues.Lookup(name) != nil; has != want {
			f.Errorf("node %d has queue %q: %t", n.number, name, has)
		}
	}
}

func TestExclusiveNameHasOneOwner(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for range 500 {
			var owners atomic.Int32
			origins := make([]uint64, len(f.nodes))
			for i, n := range f.nodes {
				f.clients.Go(func() {
					var err error
					if origins[i], err = n.exclusive("mine", nil); err == nil {
						owners.Add(1)
					} else if errcode.CodeOf(err) != errcode.Locked {
						f.Error(err)
					}
				})
			}
			if f.clients.Wait(); owners.Load() != 1 {
				f.Fatalf("%d connections own the queue", owners.Load())
			}
			for i, n := range f.nodes {
				n.host.Queues.RemoveExclusive(origins[i])
			}
			f.expectQueue("mine", false, f.nodes...)
		}
	})
}

func TestExclusiveQueueEndsWithItsLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		var gone atomic.Bool
		_, err := f.nodes[2].exclusive("mine", func() { gone.Store(true) })
		check(f.T, err)
		f.isolate(2)
		time.Sleep(3 * time.Second)
		_, err = f.nodes[1].exclusive("mine", nil)
		check(f.T, err)
		f.heal()
		if f.awaitLeases(); !gone.Load() {
			f.Error("the first owner was not told")
		}
	})
}

// TestCutOfTheLeaderEndsNoOtherLease cuts the metadata's leader off for about as long as it keeps its office.
func TestCutOfTheLeaderEndsNoOtherLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for cut := 1400 * time.Millisecond; cut < 2*time.Second; cut += 10 * time.Millisecond {
			leader := f.leaderOf(0)
			var ended atomic.Int32
			for _, n := range f.nodes {
				if n != leader {
					_, err := n.exclusive("", func() { ended.Add(1) })
					check(f.T, err)
				}
			}
			time.Sleep(time.Duration(f.rng.IntN(1000)) * time.Millisecond) // between the renewals, and the leader's checks of its quorum
			for _, n := range f.nodes {                                    // the others would mostly elect a successor, which starts all timers again
				f.isolate(n.number)
			}
			time.Sleep(cut)
			f.heal()
			time.Sleep(3 * time.Second)
			if f.awaitLeases(); ended.Load() > 0 {
				f.Fatalf("after a cut of %v, %d other members have lost their leases", cut, ended.Load())
			}
		}
	})
}

// TestMuteLeaderEndsNoOtherLease: for about a second no member hears the metadata's leader, which still hears one of them. Its connection
// to the other needs a second more to recover, as it may with the back-off of TCP.
func TestMuteLeaderEndsNoOtherLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for range 20 {
			leader := f.leaderOf(0)
			late, process := f.nodes[(leader.number+1)%len(f.nodes)], leader.hub.Process()
			var ended atomic.Bool
			_, err := late.exclusive("", func() { ended.Store(true) })
			check(f.T, err)
			time.Sleep(time.Duration(f.rng.IntN(1000)) * time.Millisecond) // between the renewals
			f.network.Loses.Store(new(func(_ string, m replication.Message) bool { return m.Process == process }))
			f.network.Cut(hubtest.Address(leader.number), hubtest.Address(late.number))
			time.Sleep(1200 * time.Millisecond)
			f.network.Loses.Store(nil)
			time.Sleep(time.Second)
			f.heal()
			time.Sleep(3 * time.Second)
			if f.awaitLeases(); ended.Load() {
				f.Fatal("a member that never lost the majority has lost its lease")
			}
		}
	})
}

// TestExclusiveQueueEndsAfterAnOutage ends a connection while no node has a quorum, and so no lease can end.
func TestExclusiveQueueEndsAfterAnOutage(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[1]
		origin, err := n.exclusive("mine", nil)
		check(f.T, err)
		f.isolate(0)
		f.isolate(1)
		f.takes(2200*time.Millisecond, "the end of a connection", func() { n.host.Queues.RemoveExclusive(origin) })
		time.Sleep(15 * time.Second)
		f.heal()
		f.awaitLeases()
		time.Sleep(2 * time.Second)
		f.expectQueue("mine", false, f.nodes...)
	})
}

// TestLateExclusiveQueueIsDeleted: a declaration takes effect after its connection has ended.
func TestLateExclusiveQueueIsDeleted(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[1]
		origin := n.hub.NewOrigin()
		f.loseCalls(func(uint64) bool { return true })
		f.clients.Go(func() {
			_, err := n.host.Queues.Declare(f.Context(), n.access, hub.QueueDeclaration{Name: "mine", Exclusive: true, Origin: origin})
			check(f.T, err)
		})
		synctest.Wait()
		n.host.Queues.RemoveExclusive(origin)
		f.network.Loses.Store(nil)
		f.clients.Wait()
		synctest.Wait()
		f.expectQueue("mine", false, f.nodes...)
	})
}

func TestTransientObjectsAreHidden(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[1]
		digests, revision, _ := n.hub.Catalog().Digests("")
		objects, _ := n.hub.Catalog().List("", "")
		f.nodes[0].transients()
		if q := n.host.Queues.Lookup("q"); q == nil || q.Spec().Durable || len(n.host.Exchanges.BindingsOf("q")) != 1 {
			f.Fatal("another node lacks the queue as declared")
		}
		after, _, _ := n.hub.Catalog().Digests("")
		listed, _ := n.hub.Catalog().List("", "")
		if len(listed) != len(objects) || after[object.KindQueue] != digests[object.KindQueue] || after[object.KindBinding] != digests[object.KindBinding] {
			f.Errorf("objects %v, digests %v", listed, after)
		}
		clash, _ := n.put(object.KindQueue, "/", "q", object.QueueSpec{Durable: true})
		spec := object.BindingSpec{Source: "amq.direct", DestinationType: object.DestinationQueue, Destination: "q"}
		binding, _ := n.put(object.KindBinding, "/", spec.Name(), spec)
		deleted, _ := n.change(deletion(object.KindExchange, "/", "x", object.DeleteAlways))
		if !strings.Contains(clash.Message, "transient") || binding.Reason != object.ReasonMissing || deleted.Outcome != object.Unchanged {
			f.Errorf("the admin API gets %+v, %+v and %+v", clash, binding, deleted)
		}
		_, err := n.put(object.KindExchange, "/", "durable", fanout)
		check(f.T, err)
		if changes, err := n.hub.Catalog().Changes(f.Context(), revision); err != nil || len(changes) != 1 {
			f.Errorf("a watch gets %d changes and %v", len(changes), err)
		}
	})
}

func TestTransientExchangeEndsWithItsLastBinding(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].transients()
		n := f.nodes[1]
		check(f.T, n.host.Exchanges.Unbind(f.Context(), n.access, hub.Binding{Source: "x", Destination: "q"}))
		for _, n := range f.nodes {
			if n.hasExchange("x") {
				f.Errorf("node %d still has the exchange", n.number)
			}
		}
	})
}

func TestTransientObjectsOutlastRollingRestarts(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].transients()
		for i := range 2 * len(f.nodes) {
			n := f.nodes[i%len(f.nodes)]
			n.hub.Storage().Checkpoint()
			f.replace(n, f.powerOff(n)).enter()
			f.awaitLeases()
			time.Sleep(2 * time.Second)
			f.expectQueue("q", true, f.nodes...)
		}
		for _, n := range f.nodes {
			if installed := n.hub.Installed(); !n.hasExchange("x") || installed != f.nodes[0].hub.Installed() {
				f.Errorf("node %d has:\n%s", n.number, installed)
			}
		}
	})
}

func TestTransientObjectsEndWhenAllNodesHaveEnded(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].transients()
		var disks []*vfstest.Crash
		for _, n := range f.nodes {
			disks = append(disks, f.powerOff(n))
		}
		for i, disk := range disks {
			f.replace(f.nodes[i], disk)
		}
		for _, n := range f.nodes {
			n.enter()
		}
		f.awaitLeases()
		time.Sleep(2 * time.Second)
		f.expectQueue("q", false, f.nodes...)
		if f.nodes[0].hasExchange("x") {
			f.Error("the exchange is left")
		}
	})
}

func TestTransientObjectsEndWithASoleMember(t *testing.T) {
	for name, how := range map[string][]startup{"with peers": nil, "without peers": {withoutPeers}} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 1, func(f *failover) {
				n := f.nodes[0]
				n.transients()
				_, err := n.exclusive("mine", nil)
				check(f.T, err)
				n = f.replace(n, f.powerOff(n), how...)
				if n.enter(); len(n.host.Queues.All()) > 0 || n.hasExchange("x") {
					f.Errorf("left:\n%s", n.hub.Installed())
				}
				n.transients()
			})
		})
	}
}

func TestReplyQueueIsOnAllNodes(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[0]
		c, err := n.host.Queues.ConsumeReplies(hub.ConsumerOptions{Sink: newSink(), NoAck: true, Origin: n.hub.NewOrigin()})
		check(f.T, err)
		name := c.Queue().Name()
		if !f.nodes[1].host.Queues.HasReplyQueue(name) {
			f.Errorf("another node lacks %s", name)
		}
		c.Close()
		synctest.Wait()
		f.expectQueue(name, false, f.nodes...)
	})
}

func TestTransientObjectsOutlastAllProcessesOfTheirDeclaration(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].transients()
		f.replace(f.nodes[2], f.powerOff(f.nodes[2])).enter()
		f.awaitLeases()
		time.Sleep(time.Second)
		first, second := f.powerOff(f.nodes[0]), f.powerOff(f.nodes[1])
		f.isolate(2)
		restarted := []*failoverNode{f.replace(f.nodes[0], first), f.replace(f.nodes[1], second)}
		time.Sleep(5 * time.Second)
		f.heal()
		for _, n := range restarted {
			n.enter()
		}
		f.awaitLeases()
		time.Sleep(2 * time.Second)
		f.expectQueue("q", true, f.nodes...)
	})
}
