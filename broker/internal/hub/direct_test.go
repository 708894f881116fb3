package hub_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// listen connects a clean session with a subscription of QoS 0.
func (n *failoverNode) listen(client, filter string) *visitor {
	n.Helper()
	v := n.visit(client, 0, nil)
	n.subscribes(v.Session, filter, 0)
	return v
}

// listenEverywhere calls listen on each node.
func (f *failover) listenEverywhere(name, filter string) (all []*visitor) {
	for _, n := range f.nodes {
		all = append(all, n.listen(fmt.Sprint(name, n.number), filter))
	}
	return all
}

// all returns the bodies that have come, once nothing is under way.
func (s *sink) all() []string {
	time.Sleep(time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.bodies)
}

func text(body string) message.Message { return message.Message{Payload: []byte(body)} }

func TestQoS0ReachesEveryNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		plain, shared := f.listenEverywhere("plain", "t"), f.listenEverywhere("shared", "$share/g/t")
		p := f.nodes[1].publisher(message.MQTT)
		var want []string
		for i := range 30 {
			want = append(want, fmt.Sprint(i))
			if p.send("amq.topic", "t", text(want[i])); i%7 == 0 {
				p.Flush()
			}
		}
		p.Flush()
		for i := range f.nodes {
			plain[i].expect(f.T, want...)
			if got := shared[i].all(); len(got) != len(want)/3 || slices.ContainsFunc(shared[i].got, func(d queue.Delivery) bool { return !d.Has(queue.Shared) }) {
				f.Errorf("the member of the group on node %d got %q", i, got)
			}
		}
	})
}

func TestQoS0FollowsASession(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].subscribes(f.nodes[0].visit("c", 60, nil).Session, "t", 0)
		p := f.nodes[1].publisher(message.MQTT)
		for _, n := range slices.Concat(f.nodes, f.nodes) {
			v := n.visit("c", 60, nil)
			p.send("amq.topic", "t", text("here"))
			p.Flush()
			v.expect(f.T, "here")
		}
	})
}

// TestQoS0OfOtherPublishers has transactions, delayed messages, dead letters and wills.
func TestQoS0OfOtherPublishers(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, listeners := f.nodes[1], f.listenEverywhere("c", "w")
		var want []string
		expect := func(bodies ...string) {
			f.Helper()
			want = append(want, bodies...)
			for i, v := range listeners {
				if got := v.all(); !slices.Equal(got, want) {
					f.Fatalf("node %d got %q, want %q", i, got, want)
				}
			}
		}
		p := n.publisher(message.AMQP091)
		for _, body := range []string{"rolled back", "first", "second"} {
			p.send("amq.topic", "unrouted", text(body))
			p.send("amq.topic", "w", text(body))
			if check(f.T, p.Hold()); body == "rolled back" {
				p.Rollback()
			}
		}
		expect()
		check(f.T, p.Commit(nil))
		expect("first", "second")

		p.later(time.Millisecond, "amq.topic", "w", text("delayed"))
		p.Flush()
		expect("delayed")

		n.queue("q", object.QueueSpec{Arguments: object.Arguments{
			"x-message-ttl": int64(1), "x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "w",
		}})
		p.send("", "q", text("dead"))
		p.Flush()
		expect("dead")

		n.visit("testator", 0, lastWords("will", 0)).end()
		expect("will")
	})
}

func TestTapSeesEveryNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, s := f.nodes[2], newSink()
		stop, err := n.host.Tap(f.Context(), n.access, "t/#", s)
		check(f.T, err)
		var want []string
		for _, from := range f.nodes {
			p := from.publisher(message.MQTT)
			want = append(want, hubtest.Address(from.number))
			p.send("amq.topic", "t/1", durable(hubtest.Address(from.number)))
			p.settle()
			s.expect(f.T, want...)
			subscriptions, _ := from.hub.SubscriptionCount()
			if shown := subscriptions + from.hub.SessionCount() + from.hub.Totals().Queues + len(from.host.Sessions().Clients()); shown != 0 {
				f.Errorf("node %d shows the tap", from.number)
			}
		}
		f.isolate(n.number)
		time.Sleep(tenureTime)
		if routed := f.nodes[0].publisher(message.MQTT).send("amq.topic", "t/1", text("")); routed != 0 {
			f.Error("the tap has outlived its node")
		}
		f.heal()
		s.wait(f.T, "the end of the tap", func() bool { return s.cancelled })
		stop()
	})
}

func TestAnnouncementsComeOnce(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first := f.nodes[0]
		first.queue("q", object.QueueSpec{Durable: true})
		first.bind("amq.topic", "q", "$SYS.#")
		own, member := f.listenEverywhere("c", "$SYS/#"), f.nodes[2].listen("member", "$share/g/$SYS/#")
		announcers := []*hub.Announcer{first.host.NewAnnouncer(), f.nodes[1].host.NewAnnouncer(), f.nodes[2].host.NewAnnouncer()}
		for _, leader := range f.nodes[:2] {
			f.lead(leader)
			for i, a := range announcers {
				a.Retain("$SYS/t", hubtest.Address(i))
			}
			time.Sleep(time.Second)
		}
		for i, v := range own {
			v.expect(f.T, hubtest.Address(i), hubtest.Address(i))
		}
		want := []string{hubtest.Address(0), hubtest.Address(1)}
		if queued, shared := first.bodies("q"), member.all(); !slices.Equal(queued, want) || !slices.Equal(shared, want) {
			f.Errorf("the queue got %q, and the group %q", queued, shared)
		}
	})
}

// withClocks is withMembers with client events, and with clocks of which each is by some time behind the one before.
func withClocks(t *testing.T, behind time.Duration, test func(*failover)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // ends the calls of a test that fails
		f := newCluster(t, 1, func(text string) { t.Error(text) })
		f.config.Storage.SegmentBytes = 128 << 10
		f.startups = append(f.startups, func(o *hub.Options) {
			offset := time.Duration(slices.Index([]string{hubtest.Address(0), hubtest.Address(1), hubtest.Address(2)}, o.Peers.Name)) * behind
			o.Now = func() int64 { return time.Now().Add(-offset).UnixMilli() }
		})
		f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds)}
		f.nodes[0].enter()
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		f.nodes[0].events(object.EventConnected, object.EventDisconnected)
		test(f)
	})
}

func (v *visitor) emit(n *failoverNode, kind object.EventKind) {
	n.host.PublishSessionEvent(v.Session, events.Event{Kind: kind, ClientID: "c", Address: hubtest.Address(n.number)})
}

// byVersion describes events in the order of their versions.
func byVersion(t *testing.T, bodies []string) string {
	all := make([]events.Event, len(bodies))
	for i, body := range bodies {
		check(t, json.Unmarshal([]byte(body), &all[i]))
	}
	slices.SortFunc(all, func(a, b events.Event) int { return int(a.Version - b.Version) })
	var described []string
	for _, e := range slices.CompactFunc(all, func(a, b events.Event) bool { return a.Version == b.Version }) {
		if e.Disconnected != nil {
			e.Address = e.User + " " + string(e.Reason)
		}
		described = append(described, string(e.Kind)+" "+e.Address)
	}
	return strings.Join(described, ", ")
}

// TestEventVersionsFollowAClient has clocks that differ by less than heartbeats can tell.
func TestEventVersionsFollowAClient(t *testing.T) {
	withClocks(t, 40*time.Millisecond, func(f *failover) {
		f.nodes[0].queue("q", object.QueueSpec{Durable: true})
		f.nodes[0].bind("amq.topic", "q", "$events.#")
		listeners := f.listenEverywhere("listener", "$events/#")
		var want []string
		for _, n := range f.nodes {
			v := n.visit("c", 60, nil)
			for _, kind := range []object.EventKind{object.EventConnected, object.EventDisconnected} {
				v.emit(n, kind)
				want = append(want, string(kind)+" "+hubtest.Address(n.number))
			}
			v.end()
		}
		for i, bodies := range [][]string{listeners[0].all(), listeners[1].all(), listeners[2].all(), f.nodes[2].bodies("q")} {
			if got := byVersion(f.T, bodies); got != strings.Join(want, ", ") || len(bodies) != len(want) {
				f.Errorf("subscriber %d got %d events: %s", i, len(bodies), got)
			}
		}
	})
}

// TestEventsOfALostNode: another node reports its client, and what the node itself has to say later does not count.
func TestEventsOfALostNode(t *testing.T) {
	withClocks(t, time.Minute, func(f *failover) {
		lost, next := f.nodes[0], f.nodes[2]
		listener := f.nodes[1].listen("listener", "$events/#")
		old := lost.visit("c", 60, nil)
		old.emit(lost, object.EventConnected)
		listener.all()
		f.isolate(lost.number)
		time.Sleep(8 * time.Second)
		next.visit("c", 60, nil).emit(next, object.EventConnected)
		listener.all()
		old.emit(lost, object.EventDisconnected)
		f.heal()
		<-old.yielded
		if got, want := byVersion(f.T, listener.all()), "connected node-0, disconnected guest connection-lost, connected node-2"; got != want {
			f.Errorf("got %s, want %s", got, want)
		}
	})
}
