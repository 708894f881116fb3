package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// These tests are about the messages that have no publisher which could wait for the node of a clean session or an exclusive queue.

// fenceTime is after how long the other nodes know that a silent node is away.
const fenceTime = 4 * time.Second

// boundQueue declares a durable queue that is bound to some keys of amq.topic, and returns its consumer.
func (n *failoverNode) boundQueue(name string, keys ...string) *sink {
	n.Helper()
	n.queue(name, object.QueueSpec{Durable: true})
	for _, key := range keys {
		n.bind("amq.topic", name, key)
	}
	s := n.collect(name)
	return s
}

// expectNow is expect without a wait.
func (s *sink) expectNow(t *testing.T, want ...string) {
	t.Helper()
	if got := s.all(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// namesInOneShard returns names with a prefix that all belong to one shard.
func (n *failoverNode) namesInOneShard(prefix string, count int) (names []string) {
	for i := 0; len(names) < count; i++ {
		if name := fmt.Sprint(prefix, i); n.hub.GroupFor("/", name) == 1 {
			names = append(names, name)
		}
	}
	return names
}

// A crossing has three keys in one shard. A message with the first key goes to the node that pauses, to a queue, and to another node.
// A message with the second key goes only to that queue, and a message with the third key to none of these.
type crossing struct {
	keys                              []string
	absent, shared, present, separate *sink
}

func newCrossing(f *failover) *crossing {
	keys := f.nodes[0].namesInOneShard("k", 3)
	c := &crossing{keys: keys, shared: f.nodes[1].boundQueue("shared", keys[:2]...), separate: f.nodes[1].boundQueue("separate", keys[2])}
	_, c.absent = f.nodes[2].listener("absent", nil, keys[0])
	_, c.present = f.nodes[1].listener("present", nil, keys[0])
	return c
}

// Each message of a crossing is published so long after the start of the pause. The first ones precede the fence, and the last the return.
var crossingMessages = []struct {
	after time.Duration
	key   int
	body  string
}{
	{time.Second, 1, "b1"},
	{time.Second, 0, "a1"},
	{time.Second, 1, "b2"},
	{time.Second, 2, "c1"},
	{2 * time.Second, 2, "c2"},
	{5 * time.Second, 0, "a2"},
	{5 * time.Second, 2, "c3"},
	{6 * time.Second, 1, "b3"},
	{20 * time.Second, 0, "a3"},
}

func (c *crossing) expectAllOnce(f *failover) {
	f.Helper()
	time.Sleep(time.Minute)
	c.absent.expectNow(f.T, "a1", "a2", "a3")
	c.present.expectNow(f.T, "a1", "a2", "a3")
	c.shared.expectNow(f.T, "b1", "a1", "b2", "a2", "b3", "a3")
	c.separate.expectNow(f.T, "c1", "c2", "c3")
	check(f.T, f.nodes[0].hub.Audit())
}

func (c *crossing) delayAll(f *failover) {
	p := f.nodes[1].publisher(message.MQTT)
	for _, m := range crossingMessages {
		p.later(m.after, "amq.topic", c.keys[m.key], durable(m.body))
	}
	p.settle()
}

func TestDueMessagesPassAnAbsentNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		c := newCrossing(f)
		c.delayAll(f)
		f.pause(f.nodes[2], longestPause, func() {
			time.Sleep(7 * time.Second)
			c.separate.expectNow(f.T, "c1", "c2", "c3")
			c.present.expectNow(f.T, "a1", "a2")
			c.shared.expectNow(f.T, "b1")
		})
		c.expectAllOnce(f)
	})
}

func TestDueMessagesPassAnAbsentNodeWhoseStreamIsFull(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		c := newCrossing(f)
		f.nodes[2].listener("flooded", nil, "flood")
		c.delayAll(f)
		f.pause(f.nodes[2], longestPause, func() {
			f.clients.Go(func() {
				p := f.nodes[0].publisher(message.MQTT)
				for range 3 {
					p.send("amq.topic", "flood", message.Message{Payload: make([]byte, 900<<10)})
					p.Flush()
				}
			})
			time.Sleep(7 * time.Second)
			c.separate.expectNow(f.T, "c1", "c2", "c3")
		})
		f.clients.Wait()
		c.expectAllOnce(f)
	})
}

func TestParkedDeadLettersOutlastAStop(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, n := f.nodes[0], f.nodes[1]
		_, absent := f.nodes[2].listener("absent", nil, "in")
		n.queue("in", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.topic", "x-message-ttl": int64(1)}})
		f.isolate(2)
		time.Sleep(fenceTime)
		p := n.publisher(message.AMQP091)
		p.send("", "in", durable("m"))
		p.settle()
		time.Sleep(time.Second)
		f.takes(5*time.Second, "the stop", leader.close)
		f.heal()
		absent.expect(f.T, "m")
		time.Sleep(time.Minute)
		absent.expectNow(f.T, "m")
	})
}

func TestHeldMessagesOutlastTheirLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		c := newCrossing(f)
		c.delayAll(f)
		f.pause(f.nodes[2], longestPause, func() {
			time.Sleep(7 * time.Second)
			f.moveQueue(c.keys[0], f.nodes[1])
		})
		c.expectAllOnce(f)
	})
}

func TestHeldMessagesGoOnWhenTheAbsentNodeIsGivenUp(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		c := newCrossing(f)
		c.delayAll(f)
		f.isolate(2)
		time.Sleep(25 * time.Second)
		c.present.expectNow(f.T, "a1", "a2", "a3")
		c.shared.expectNow(f.T, "b1", "a1", "b2", "a2", "b3", "a3")
		f.heal()
	})
}

// The retained will must not replace the message of the client's next connection when the absent node returns.
func TestWillsPassAnAbsentNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[1]
		absent, separate := f.nodes[2].subscriber("absent", "status", 1), n.boundQueue("separate", "w")
		clients, retained := n.namesInOneShard("c", 2), lastWords("offline", 0)
		retained.Message.Key, retained.Message.Retain = "status", true
		first, second := n.visit(clients[0], 60, retained), n.visit(clients[1], 60, lastWords("other", 0))
		f.pause(f.nodes[2], longestPause, func() {
			time.Sleep(fenceTime)
			first.end()
			second.end()
			time.Sleep(100 * time.Millisecond)
			separate.expectNow(f.T, "other")
			online, p := durable("online"), n.publisher(message.MQTT)
			online.Retain, online.QoS = true, 0
			p.send("amq.topic", "status", online)
			p.settle()
		})
		time.Sleep(time.Second)
		if got := absent.all(); !slices.Contains(got, "offline") {
			f.Errorf("the absent subscriber has got %q", got)
		}
		if got := finds(n.visit("reader", 0, nil).Session, "status"); !slices.Equal(got, []string{"online"}) {
			f.Errorf("%q is retained", got)
		}
	})
}

// No consumer reads the exclusive queues, whose messages take the virtual host far beyond its memory on their node.
func TestDueMessagesPassANodeWithoutMemory(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		c, home, limited := newCrossing(f), f.nodes[2], f.config
		limited.Limits.MemoryBudgetBytes = 16 << 20
		home.hub.Reconfigure(limited)
		home.host.AddTransientBytes(64 << 20)
		p := f.nodes[0].publisher(message.MQTT)
		p.later(0, "amq.topic", c.keys[0], durable("raises the alarm"))
		p.settle()
		time.Sleep(time.Second)
		c.absent, c.present, c.shared = c.absent.cleared(), c.present.cleared(), c.shared.cleared()
		c.delayAll(f)
		time.Sleep(3 * time.Minute) // the keys of the messages are swept meanwhile
		c.separate.expectNow(f.T, "c1", "c2", "c3")
		c.absent.expectNow(f.T)
		home.host.AddTransientBytes(-64 << 20)
		c.expectAllOnce(f)
	})
}

func (s *sink) cleared() *sink {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bodies = nil
	return s
}

func TestDeadLettersPassAnAbsentNode(t *testing.T) {
	for _, exclusive := range []bool{false, true} {
		t.Run(fmt.Sprint("exclusive ", exclusive), func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				c, n := newCrossing(f), f.nodes[0]
				spec := object.QueueSpec{Durable: !exclusive, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.topic", "x-message-ttl": int64(1)}}
				_, err := n.host.Queues.Declare(f.Context(), n.access, hub.QueueDeclaration{Name: "in", Spec: spec, Exclusive: exclusive, Origin: 1})
				check(f.T, err)
				n.bind("amq.fanout", "in", "")
				began := time.Now()
				f.clients.Go(func() {
					p := n.publisher(message.AMQP091)
					for _, m := range crossingMessages {
						time.Sleep(time.Until(began.Add(m.after)))
						p.send("amq.fanout", c.keys[m.key], durable(m.body))
						p.settle()
					}
				})
				f.pause(f.nodes[2], longestPause, func() {
					time.Sleep(7 * time.Second)
					c.separate.expectNow(f.T, "c1", "c2", "c3")
				})
				f.clients.Wait()
				c.expectAllOnce(f)
			})
		})
	}
}

func TestNewLeaderKeepsTheKeysOfFewMessages(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		const messages = 18_000
		_, exclusive := f.nodes[1].listener("mine", nil, "t")
		p := f.nodes[1].publisher(message.MQTT)
		due := time.Now().Add(time.Minute)
		for range messages / 1000 {
			for range 1000 {
				p.later(time.Until(due), "amq.topic", "t", durable("due"))
			}
			if refused := p.settle(); len(refused) > 0 {
				f.Fatal(refused[0].Err)
			}
		}
		time.Sleep(time.Until(due) - time.Second)
		f.pause(f.nodes[0], longestPause, func() {
			for len(exclusive.all()) == 0 {
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(time.Second)
			if len(exclusive.all()) == messages {
				f.Error("all messages have moved soon after the takeover")
			}
		})
		time.Sleep(time.Minute)
		if n := len(exclusive.all()); n != messages {
			f.Errorf("%d messages have moved, and %d wait", n, f.nodes[1].hub.DelayedCount())
		}
	})
}

// The messages are routed twice, because a message that is due with them waits for the absent node.
func TestDueMessagesChooseTheSameRandomQueueInEachAttempt(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, keys := f.nodes[1], f.nodes[0].namesInOneShard("k", 2)
		check(t, n.host.Exchanges.Declare(f.Context(), n.access, hub.ExchangeDeclaration{Name: "r", Spec: object.ExchangeSpec{Type: "x-random", Durable: true}}))
		_, exclusive := f.nodes[0].listener("exclusive", nil, "none")
		f.nodes[0].bind("r", "exclusive", "")
		stored := n.boundQueue("stored")
		n.bind("r", "stored", "")
		f.nodes[2].listener("absent", nil, keys[0])
		p, want := n.publisher(message.AMQP091), []string(nil)
		for i := range 40 {
			want = append(want, fmt.Sprintf("%02d", i))
			p.later(5*time.Second, "r", keys[1], durable(want[i]))
		}
		p.later(5*time.Second, "amq.topic", keys[0], durable("held"))
		p.settle()
		f.pause(f.nodes[2], longestPause, func() {})
		time.Sleep(time.Minute)
		got := slices.Sorted(slices.Values(slices.Concat(exclusive.all(), stored.all())))
		if !slices.Equal(got, want) || len(exclusive.all()) == 0 || len(stored.all()) == 0 {
			f.Errorf("the queues have got %q and %q", exclusive.all(), stored.all())
		}
	})
}
