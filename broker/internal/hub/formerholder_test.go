package hub_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// These tests are about what a node that has lost its lease does to clean sessions, whose messages pass no log and so no fence.

// linger is visit for a connection that is slow to end: it does not yield.
func (n *failoverNode) linger(client string) *visitor {
	n.Helper()
	v := &visitor{sink: newSink()}
	var err error
	v.Session, _, err = n.host.OpenSession(n.Context(), hub.SessionOptions{
		ClientID: client, Expiry: hub.NeverExpires, Access: n.access, Sink: v.sink, Origin: n.hub.NewOrigin(), Limit: 100,
	})
	check(n.T, err)
	v.end = func() {
		v.Close(n.Context()) //nolint:errcheck // the claim is lost
		v.Release()
	}
	return v
}

// TestLateCompletionOfAFormerHolder: a node loses its lease, and handles an old PUBREL only under the next one. The client has used the
// packet identifier for another message by then, which clean sessions must still get only once.
func TestLateCompletionOfAFormerHolder(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		others := []*visitor{f.nodes[0].subscriber("a", "t", 2), f.nodes[1].subscriber("b", "t", 2)}
		first := f.nodes[2].linger("c")
		defer first.end()
		p := first.publisher(f.nodes[2])
		p.once(first.Session, 1, "t", "old")
		p.settle()
		f.isolate(2)

		second := f.nodes[1].visit("c", hub.NeverExpires, nil)
		check(f.T, <-release(second.Session, 1))
		f.heal()
		f.awaitLeases()
		own := f.nodes[2].subscriber("d", "t", 2)
		p = second.publisher(f.nodes[1])
		p.once(second.Session, 1, "t", "new")
		p.settle()

		if err := <-release(first.Session, 1); err == nil {
			f.Error("the late PUBREL succeeds")
		}
		p.once(second.Session, 1, "t", "new")
		p.once(second.Session, 2, "t", "last")
		p.settle()
		for _, v := range others {
			v.expect(f.T, "old", "new", "last")
		}
		own.expect(f.T, "new", "last")
	})
}

// TestLateBatchOfAFormerHolder: a batch begins under one lease, and goes on under the next. The client has completed its message elsewhere
// by then.
func TestLateBatchOfAFormerHolder(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		other := f.nodes[0].subscriber("a", "t", 2)
		f.nodes[2].subscriber("b", "t", 2)
		first := f.nodes[2].linger("c")
		defer first.end()
		late := first.publisher(f.nodes[2])
		late.once(first.Session, 1, "t", "once")
		f.isolate(2)

		second := f.nodes[1].visit("c", hub.NeverExpires, nil)
		f.heal()
		f.awaitLeases()
		own := f.nodes[2].subscriber("d", "t", 2)
		p := second.publisher(f.nodes[1])
		p.once(second.Session, 1, "t", "once")
		p.settle()
		check(f.T, <-release(second.Session, 1))

		if _, err := late.Route([]byte("amq.topic"), []byte("t")); !errors.Is(err, hub.ErrClaimLost) {
			f.Errorf("a further message is routed with the error %v", err)
		}
		late.Flush()
		if refused := late.await(); len(refused) != 1 || !errors.Is(refused[0].Err, hub.ErrClaimLost) {
			f.Errorf("refused: %v", refused)
		}
		p.once(second.Session, 1, "t", "next")
		p.settle()
		other.expect(f.T, "once", "next")
		own.expect(f.T, "once", "next")
	})
}

// denyLease loses a node's requests for a lease. The node still hears the logs.
func (f *failover) denyLease(n *failoverNode) {
	process := n.hub.Process()
	f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
		return m.Process == process && m.PeerMessage != nil && m.PeerMessage.Service == replication.Leases
	}))
}

// TestBatchOutlastsItsLease: a node without a tenure has no proxies, so it would confirm a message that their objects do not get.
func TestBatchOutlastsItsLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.lead(f.nodes[0])
		f.nodes[1].subscriber("a", "t", 1)
		p := f.nodes[2].publisher(message.MQTT)
		p.send("amq.topic", "unheard", durable("begins the batch"))
		f.denyLease(f.nodes[2])
		time.Sleep(tenureTime)
		if _, err := p.Route([]byte("amq.topic"), []byte("t")); errcode.CodeOf(err) != errcode.Unavailable {
			f.Errorf("a further message is routed with the error %v", err)
		}
		f.network.Loses.Store(nil)
		f.awaitLeases()
	})
}

// TestDueMessagesOfAFormerLeader: a leader takes due messages, and waits for a lease. Its successor has moved them when it gets one.
func TestDueMessagesOfAFormerLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		stays := f.leaderOf(0)
		former := f.nodes[(stays.number+1)%len(f.nodes)]
		f.moveQueue("t", former)
		v := stays.subscriber("a", "t", 1)
		p := stays.publisher(message.MQTT)
		var want []string
		for due := 500 * time.Millisecond; due < 4*time.Second; due += 50 * time.Millisecond {
			want = append(want, due.String())
			p.later(due, "amq.topic", "t", durable(due.String()))
		}
		p.settle()
		f.denyLease(former)
		time.Sleep(8 * time.Second)
		f.network.Loses.Store(nil)
		f.awaitLeases()
		time.Sleep(time.Second)
		v.expect(f.T, want...)
	})
}

// TestTakeoverWaitsForCompletions: a completion that arrived later would remove the key of the next holder's message.
func TestTakeoverWaitsForCompletions(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		const delay = 500 * time.Millisecond
		first := f.nodes[2].visit("c", hub.NeverExpires, nil)
		f.loseOf(replication.Parcels, 100)
		began := time.Now()
		time.AfterFunc(delay, func() { f.network.Loses.Store(nil) })
		completed := release(first.Session, 1)
		f.nodes[1].visit("c", hub.NeverExpires, nil)
		if waited := time.Since(began); waited < delay {
			f.Errorf("the next connection has the session after %v, while a completion is on its way", waited)
		}
		check(f.T, <-completed)
	})
}

// TestLateRecordsOfALostLease: the subscriber's node lacks the fence in one shard, and gets a parcel or a completion of the lost lease
// after the records from the client's next node.
func TestLateRecordsOfALostLease(t *testing.T) {
	for _, late := range []string{"parcel", "completion"} {
		t.Run(late, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				next, home, lost := f.nodes[0], f.nodes[1], f.nodes[2]
				v, first := home.subscriber("subscriber", "t", 2), lost.linger("c")
				defer first.end()
				p := first.publisher(lost)
				p.once(first.Session, 1, "t", "first")
				if late == "completion" {
					p.settle()
				}
				var arrives atomic.Bool
				process := lost.hub.Process()
				f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
					return m.Process == process && m.PeerMessage != nil && (m.PeerMessage.Service != replication.Parcels || !arrives.Load())
				}))
				f.starved.Store(&replica{hubtest.Address(home.number), uint32(1 + next.hub.GroupFor("/", "c")%2)})
				p.Flush()
				if late == "completion" {
					release(first.Session, 1)
				}

				second := next.visit("c", hub.NeverExpires, nil)
				p = second.publisher(next)
				publish := func(body string) {
					p.once(second.Session, 1, "t", body)
					p.settle()
				}
				publish("first")
				check(f.T, <-release(second.Session, 1))
				if late == "completion" {
					publish("second")
				}
				arrives.Store(true)
				time.Sleep(time.Second)
				publish("second")
				v.expectNow(f.T, "first", "second")
				f.network.Loses.Store(nil)
				f.heal()
			})
		})
	}
}

func TestParcelsAreNotRepeatedForAHomeWithoutALease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		home, p := f.nodes[2], f.nodes[1].publisher(message.MQTT)
		v, process := home.subscriber("c", "t", 1), home.hub.Process()
		var copies atomic.Int32
		var isDenied atomic.Bool
		isDenied.Store(true)
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			if m.PeerMessage != nil && m.PeerMessage.Service == replication.Parcels && len(m.PeerMessage.Data) > 1000 {
				copies.Add(1)
			}
			return m.PeerMessage != nil && m.PeerMessage.Service == replication.Leases && m.To == process && isDenied.Load()
		}))
		hubtest.Patience.Until(f.T, "the lease runs out", func() bool { return !home.hub.Node().HasLease() })
		p.send("amq.topic", "t", message.Message{QoS: 1, Payload: make([]byte, 1000)})
		p.Flush()
		time.Sleep(time.Second)
		isDenied.Store(false)
		if refused := p.await(); len(refused) > 0 || len(v.all()) != 1 || copies.Load() != 2 {
			f.Errorf("the session has %d messages from %d copies: %v", len(v.all()), copies.Load(), refused)
		}
	})
}

// slowFormats has the routing of due messages and dead letters wait until a channel is closed.
type slowFormats struct {
	bodyFormats
	until <-chan struct{}
}

func (s slowFormats) Attributes(*message.Message) router.Attributes {
	<-s.until
	return nil
}

func (s slowFormats) DeadLetter(m *message.Message, _ hub.Death) hub.Dead {
	<-s.until
	return hub.Dead{Message: m}
}

// TestMovesOfALeaderThatIsElectedAgain: a leader takes due messages and dead letters, and is held up, as by a wait for its lease. Its
// successor has moved them when it leads again and goes on.
func TestMovesOfALeaderThatIsElectedAgain(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		goesOn := make(chan struct{})
		former := f.replace(f.nodes[2], f.powerOff(f.nodes[2]), func(o *hub.Options) { o.Formats = slowFormats{until: goesOn} })
		former.enter()
		n := f.nodes[0]
		n.queue("dead", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.topic"}})
		_, due := n.listener("first", nil, "due")
		_, dead := n.listener("second", nil, "dead")
		f.lead(former)
		p := n.publisher(message.AMQP091)
		p.later(time.Second, "amq.topic", "due", durable("m"))
		for i, body := range []string{"is routed", "waits behind it"} {
			m := durable(body)
			m.Expiry = time.Now().Add(time.Duration(1+i) * time.Second).UnixMilli()
			p.send("", "dead", m)
		}
		p.settle()
		time.Sleep(3 * time.Second)
		f.lead(n)
		time.Sleep(10 * time.Second)
		f.lead(former)
		close(goesOn)
		time.Sleep(10 * time.Second)
		due.expectNow(f.T, "m")
		dead.expectNow(f.T, "is routed", "waits behind it")
	})
}
