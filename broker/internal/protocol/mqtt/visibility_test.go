package mqtt_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const linkLatency = time.Millisecond

// trio is a cluster of three brokers, in a test that owns the time.
type trio struct {
	*testing.T
	nodes   [3]*broker
	network hubtest.Network
}

func withTrio(t *testing.T, test func(*trio)) {
	synctest.Test(t, func(t *testing.T) {
		c := &trio{T: t}
		hubtest.Form(t, c.start)
		time.Sleep(10 * time.Second) // for votes, leases and the balance of leaderships
		if level := c.nodes[2].hub.Catalog().FeatureLevel(); level < feature.Supported {
			t.Fatalf("the cluster has level %d", level)
		}
		c.network.SetLatency(linkLatency)
		test(c)
	})
}

func (c *trio) start(i int) *hub.Hub {
	b, logger := &broker{TB: c.T, fs: vfs.NewMemory(), config: config.Default()}, slog.New(slog.DiscardHandler)
	b.config.Storage.Shards, b.config.Storage.SegmentBytes, b.config.Limits.SessionQueueMessages = 3, 1<<20, 1300
	b.hub = hubtest.Open(c, hub.Options{Config: b.config, FS: b.fs, Incarnation: hubtest.Address(i), Logger: logger, Peers: c.network.Peers(c, i)})
	b.endpoint, c.nodes[i] = mqtt.New(endpoint.Options{Hub: b.hub, Logger: logger}), b
	c.Cleanup(b.stop)
	return b.hub
}

// client connects a client with a clean session to a node.
func (c *trio) client(node int, id string) *peer {
	c.Helper()
	p := c.nodes[node].pipe(id)
	c.Cleanup(func() { p.Close() }) //nolint:errcheck // the test may have closed it
	p.send(&packet.Connect{Version: packet.V311, ClientID: id, CleanStart: true})
	p.expect("connack 00")
	return p
}

func (c *trio) clientV5(node int, id string) *peer {
	c.Helper()
	p := c.nodes[node].pipe(id)
	c.Cleanup(func() { p.Close() }) //nolint:errcheck // the test may have closed it
	p.version = packet.V5
	p.send(&packet.Connect{Version: packet.V5, ClientID: id, CleanStart: true})
	if _, err := p.read(); err != nil {
		c.Fatal(err)
	}
	return p
}

func (p *peer) publishAcknowledged(topic, payload string, retain bool) {
	p.Helper()
	p.send(&packet.Publish{Topic: []byte(topic), QoS: 1, PacketID: 1, Retain: retain, Payload: []byte(payload)})
	p.expect("puback 1")
}

// payloads acknowledges and returns the messages that come until the connection has been quiet for some time.
func (p *peer) payloads(quiet time.Duration) (all []string) {
	for {
		over := time.AfterFunc(quiet, func() { p.send(&packet.Pingreq{}) })
		q, err := p.read()
		if over.Stop(); err != nil {
			p.Fatalf("%s: %v", p.name, err)
		}
		switch q := q.(type) {
		case *packet.Pingresp:
			return all
		case *packet.Publish:
			if all = append(all, string(q.Payload)); q.QoS > 0 {
				p.send(&packet.Puback{PacketID: q.PacketID})
			}
		}
	}
}

// TestSubscriberEndsWithTheNewestRetainedMessage publishes through two nodes in turn, at every moment of a subscription through the third.
func TestSubscriberEndsWithTheNewestRetainedMessage(t *testing.T) {
	withTrio(t, func(c *trio) {
		first, second := c.client(0, "first"), c.client(1, "second")
		for i := range 120 {
			topic, qos, offset := fmt.Sprint("t/", i), uint8(i%2), time.Duration(i/4-8)*linkLatency+linkLatency/3
			first.publishAcknowledged(topic, "old", true)
			s, want := c.client(2, topic), "new"
			var publisher sync.WaitGroup
			publisher.Go(func() {
				time.Sleep(offset)
				if first.publishAcknowledged(topic, want, true); i%4 >= 2 {
					want = "newer"
					second.publishAcknowledged(topic, want, true)
				}
			})
			time.Sleep(-offset)
			s.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: topic, QoS: qos}}})
			got := s.payloads(100 * linkLatency)
			if publisher.Wait(); len(got) == 0 || got[len(got)-1] != want {
				c.Errorf("QoS %d, published %v after SUBSCRIBE: got %q, want %q last", qos, offset, got, want)
			}
			first, second = second, first
		}
	})
}

// TestSlowRunOfSubscriptions: a response does not wait for later requests that each take round trips.
func TestSlowRunOfSubscriptions(t *testing.T) {
	withTrio(t, func(c *trio) {
		const count = 20
		var run []byte
		for id := range uint16(count) {
			s := packet.Subscribe{PacketID: id + 1, Subscriptions: []packet.Subscription{{Filter: fmt.Sprint("t/", id)}}}
			run = s.Append(run, packet.V311)
		}
		p, begin := c.client(0, "p"), time.Now()
		p.write(run)
		p.expect("suback 1 00")
		first := time.Since(begin)
		for id := 2; id <= count; id++ {
			p.expect(fmt.Sprintf("suback %d 00", id))
		}
		if all := time.Since(begin); first > all/4 {
			t.Errorf("the first response took %v, and all took %v", first, all)
		}
	})
}

func TestLongReplayDoesNotOverflowTheSession(t *testing.T) {
	const topics = 4000
	withTrio(t, func(c *trio) {
		var burst []byte
		for i := range topics {
			m := packet.Publish{Topic: fmt.Append(nil, "t/", i), QoS: 1, PacketID: uint16(i + 1), Retain: true, Payload: []byte("v")}
			burst = m.Append(burst, packet.V311)
		}
		p := c.client(0, "p")
		go p.write(burst) // ends when the broker has read it
		for i := range topics {
			p.expect(fmt.Sprint("puback ", i+1))
		}
		for node := range c.nodes { // one of them leads the shard of the session
			s := c.client(node, "s")
			s.subscribe("t/#", 1)
			time.Sleep(time.Second)
			if got := len(s.payloads(time.Second)); got != topics {
				c.Errorf("node %d replays %d messages of %d", node, got, topics)
			}
		}
	})
}

// TestStaleNodeAcknowledgesNothingAfterSuback: a node misses a subscription, and then gets a message for it. Its PUBACK must mean
// that the subscriber gets the message.
func TestStaleNodeAcknowledgesNothingAfterSuback(t *testing.T) {
	for name, loses := range map[string]func(string, replication.Message) bool{
		"it hears nothing": func(to string, _ replication.Message) bool { return to == hubtest.Address(2) },
		"it gets no entries of shards": func(to string, m replication.Message) bool {
			return to == hubtest.Address(2) && m.Group.Group > 0 && len(m.Group.Raft.GetEntries()) > 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(c *trio) {
				c.nodes[2].hub.Node().HandOver(true)
				time.Sleep(time.Second)
				s, p := c.client(0, "s"), c.client(2, "p")
				p.publishAcknowledged("t", "before", false) // the connection keeps the route
				c.network.Loses.Store(&loses)
				s.subscribe("t", 1)
				time.AfterFunc(time.Second, func() { c.network.Loses.Store(nil) })
				p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 2, Payload: []byte("after")})
				answer := p.next()
				if got := s.payloads(3 * time.Second); answer != "closed" && !slices.Equal(got, []string{"after"}) {
					c.Errorf("the publisher got %s, and the subscriber %q", answer, got)
				}
			})
		})
	}
}

// TestRetainedMessageOfASkippedNode: a node is cut off between routing a retained message and storing it, and a subscription passes the
// barrier without it. The message must not be stored behind the back of the subscriber.
func TestRetainedMessageOfASkippedNode(t *testing.T) {
	withTrio(t, func(c *trio) {
		c.nodes[2].hub.Node().HandOver(true)
		time.Sleep(time.Second)
		s, p := c.client(0, "s"), c.client(2, "p")
		p.publishAcknowledged("t", "old", true)
		c.network.Cut(hubtest.Address(2), hubtest.Address(0))
		c.network.Cut(hubtest.Address(2), hubtest.Address(1))
		p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 2, Retain: true, Payload: []byte("new")})
		s.subscribe("t", 1)
		c.network.Heal()
		answer, got := p.next(), s.payloads(3*time.Second)
		later := c.client(1, "later")
		later.subscribe("t", 1)
		if stored := later.payloads(time.Second); !slices.Equal(got, stored) || answer != "closed" {
			c.Errorf("the publisher got %s, the subscriber %q, and a later one %q", answer, got, stored)
		}
	})
}

// TestSubscriptionIdentifierBeforeSuback: a subscription gets messages while its SUBACK waits for a node. [MQTT5-3.3.4-3]
func TestSubscriptionIdentifierBeforeSuback(t *testing.T) {
	withTrio(t, func(c *trio) {
		publisher, s := c.client(0, "p"), c.clientV5(0, "s")
		c.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			return m.PeerMessage != nil && (m.PeerMessage.Service == replication.Barriers || m.PeerMessage.Service == replication.Changes)
		}))
		id := packet.Properties(nil).AppendNumber(packet.SubscriptionID, 7)
		s.send(&packet.Subscribe{PacketID: 1, Properties: id, Subscriptions: []packet.Subscription{{Filter: "t"}}})
		time.Sleep(500 * time.Millisecond)
		publisher.publishAcknowledged("t", "m", false)
		q, err := s.read()
		if m, ok := q.(*packet.Publish); !ok || m.Properties.Number(packet.SubscriptionID, 0) != 7 {
			c.Errorf("got %+v, %v", q, err)
		}
		c.network.Loses.Store(nil)
	})
}

// TestSubscriptionWithoutAnOutcome: it is in the log, so SUBACK must not report a failure. A client would not try again, either.
func TestSubscriptionWithoutAnOutcome(t *testing.T) {
	withTrio(t, func(c *trio) {
		s := c.clientV5(0, "s")
		c.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			return m.PeerMessage != nil && (m.PeerMessage.Service == replication.Barriers || m.PeerMessage.Service == replication.Changes)
		}))
		s.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "t"}}})
		q, err := s.read()
		if _, ends := q.(*packet.Disconnect); !ends {
			c.Errorf("got %T %+v, %v", q, q, err)
		}
		c.network.Loses.Store(nil)
	})
}
