package hub_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (b *bench) events(kinds ...object.EventKind) {
	b.Helper()
	hubtest.Put(b, b.hub, object.KindVirtualHost, "", "/", object.VirtualHostSpec{Events: kinds})
}

func (b *bench) bind(exchange, queue, key string) {
	b.Helper()
	if err := b.host.Exchanges.Bind(context.Background(), b.access, hub.Binding{Source: exchange, Destination: queue, Key: key, Origin: 1}); err != nil {
		b.Fatal(err)
	}
}

func connectedEvent(client string) events.Event {
	return events.Event{Kind: object.EventConnected, ClientID: client, Connected: &events.Connected{CleanStart: true}}
}

// AMQP queues receive client events, and events emitted before a stop have lower versions than those emitted after it.
func TestEventsReachQueues(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	if b.host.EventEnabled(object.EventConnected) {
		t.Error("events are on without being asked for")
	}
	b.events(object.EventConnected, object.EventSubscribed)
	if !b.host.EventEnabled(object.EventConnected) || !b.host.EventEnabled(object.EventSubscribed) || b.host.EventEnabled(object.EventDisconnected) {
		t.Error("not those that were asked for are on")
	}
	b.queue("q", object.QueueSpec{Durable: true})
	b.bind("amq.topic", "q", "$events.clients.*.connected")
	version := int64(0)
	expect := func(s *sink, clients ...string) {
		t.Helper()
		s.wait(t, "delivery of events", func() bool { return len(s.bodies) >= len(clients) })
		for i, client := range clients {
			var e events.Event
			if err := json.Unmarshal([]byte(s.bodies[i]), &e); err != nil {
				t.Fatal(err)
			}
			if e.ClientID != client || e.Version <= version || e.VirtualHost != "/" || e.Time.IsZero() || e.Connected == nil || !e.CleanStart {
				t.Errorf("%s after version %d, want one of %s", s.bodies[i], version, client)
			}
			version = e.Version
		}
	}
	s := b.collect("q")
	for _, client := range []string{"a/b", "a", "b"} {
		b.host.PublishEvent(connectedEvent(client))
	}
	expect(s, "a/b", "a", "b")
	b.close()
	b.host.PublishEvent(connectedEvent("late")) // no goroutine is left to publish it
	if n := b.hub.Stats().EventsDropped.Load(); n != 1 {
		t.Errorf("%d events were dropped, want 1", n)
	}
	b = open(t, fs, small())
	if !b.host.EventEnabled(object.EventConnected) {
		t.Error("events are off after a restart")
	}
	s = newSink()
	b.consume("q", s, hub.ConsumerOptions{NoAck: true})
	b.host.PublishEvent(connectedEvent("c"))
	expect(s, "c")
}

// A hundred thousand events at once are published or dropped, and no caller blocks.
func TestStormOfEvents(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.events(object.EventConnected)
	b.queue("q", object.QueueSpec{Arguments: object.Arguments{"x-max-length": int64(10)}})
	b.bind("amq.topic", "q", "$events.#")
	const storm = 100_000
	for i := range storm {
		b.host.PublishEvent(connectedEvent(fmt.Sprint(i)))
	}
	b.close() // publishes the pending events
	s := b.hub.Stats()
	if n := s.EventsPublished.Load() + s.EventsDropped.Load(); n != storm {
		t.Errorf("%d published and %d dropped of %d", s.EventsPublished.Load(), s.EventsDropped.Load(), storm)
	}
}

var watchedClients = []string{"a", "b", "c", "d", "e", "f", "g", "h"}

// withWatchedClients runs a test on three nodes. The last node has the watchedClients, and the queue "lost" gets the events of their ends.
func withWatchedClients(t *testing.T, test func(f *failover)) {
	withMembers(t, 3, func(f *failover) {
		first := f.nodes[0]
		first.events(object.EventDisconnected)
		first.queue("lost", object.QueueSpec{Durable: true})
		first.bind("amq.topic", "lost", "$events.clients.*.disconnected")
		for _, client := range watchedClients {
			f.nodes[2].back(client, nil)
		}
		test(f)
		time.Sleep(10 * time.Second)
		var got []string
		for _, body := range f.nodes[0].bodies("lost") {
			var e events.Event
			check(t, json.Unmarshal([]byte(body), &e))
			got = append(got, e.ClientID)
		}
		slices.Sort(got)
		if !slices.Equal(got, watchedClients) {
			t.Errorf("got the events of %q, want one for each of %q", got, watchedClients)
		}
	})
}

func TestLostClientsAreReportedOnceThroughChangesOfLeader(t *testing.T) {
	withWatchedClients(t, func(f *failover) {
		f.powerOff(f.nodes[2])
		time.Sleep(20 * time.Second)
		f.nodes = f.nodes[:2]
		f.lead(f.nodes[1])
	})
}

// The leader is cut off when a follower has just learnt that a client is lost.
func TestLostClientsAreReportedByTheNextLeader(t *testing.T) {
	withWatchedClients(t, func(f *failover) {
		follower := f.nodes[1].host
		knows := func() bool {
			return slices.ContainsFunc(watchedClients, func(client string) bool { return follower.Holder(client) == 0 })
		}
		time.Sleep(time.Second) // for the last claim
		f.isolate(2)
		f.network.Loses.Store(new(func(string, replication.Message) bool { return knows() }))
		hubtest.Patience.Until(t, "a client is lost", knows)
		f.heal()
		f.isolate(0)
		f.network.Loses.Store(nil)
		f.nodes[1].hub.Node().HandOver(false) // the others may lead again
		f.nodes[2].hub.Node().HandOver(false)
		time.Sleep(20 * time.Second)
		f.nodes = f.nodes[1:]
	})
}

func TestLostClientsAreReportedAfterACrashOfAllNodes(t *testing.T) {
	withWatchedClients(t, func(f *failover) {
		var disks []*vfstest.Crash
		for _, n := range f.nodes {
			f.isolate(n.number)
		}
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
	})
}
