package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A caster publishes numbered messages to the queue "q" without confirmations.
type caster struct {
	*publisher
	node *failoverNode
	sent []string
}

func (n *failoverNode) caster() *caster {
	return &caster{publisher: n.publisher(message.AMQP091), node: n}
}

// cast publishes a batch.
func (c *caster) cast(count int, as func(body string) message.Message) {
	r, err := c.Route(nil, []byte("q"))
	check(c.T, err)
	for range count {
		c.sent = append(c.sent, fmt.Sprintf("%06d", len(c.sent)))
		m := as(c.sent[len(c.sent)-1])
		m.Key, m.Encoding = r.Key, c.encoding
		_, err = c.Publish(r, &m, nil, 0)
		check(c.T, err)
	}
	c.Flush()
}

func (c *caster) passed() uint64 { return c.node.hub.Stats().ByShortcut.Load() }

// openShortcut publishes until the consumer has taken a message from a shortcut. That ends after a tenth of a second without a use.
func (c *caster) openShortcut() {
	c.Helper()
	for range 5 {
		time.Sleep(time.Second) // for the count of the consumers
		c.cast(200, text)
		// The first message may reach the consumer before the permit. It is then refused, and the second goes to the queue.
		before := c.passed()
		for range 2 {
			c.cast(1, text)
			time.Sleep(10 * time.Millisecond)
		}
		if c.passed() == before+2 {
			return
		}
	}
	c.Fatal("the publisher has no shortcut")
}

// withShortcut runs a test with a shortcut from node 1 to a consumer on node 2. Node 0 leads.
func withShortcut(t *testing.T, test func(*failover, *caster, *sink, *hub.Consumer)) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[2].queue("q", durableSpec)
		s, p := newSink(), f.nodes[1].caster()
		c := f.nodes[2].consume("q", s, hub.ConsumerOptions{NoAck: true})
		p.openShortcut()
		test(f, p, s, c)
	})
}

func TestShortcutNeedsNoDiskAndIsCounted(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			q, s, p := f.nodes[0].queue("q", transientSpec), newSink(), f.nodes[size/2].caster()
			f.nodes[size-1].consume("q", s, hub.ConsumerOptions{NoAck: true})
			p.openShortcut()
			hang := make(chan struct{})
			for _, n := range f.nodes {
				n.faults.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: hang})
			}
			f.takes(10*time.Millisecond, "the delivery", func() {
				p.cast(50, text)
				s.expect(f.T, p.sent...)
			})
			close(hang)
			time.Sleep(time.Second)
			if m, n := q.Metrics(), uint64(len(p.sent)); m.Published != n || m.Delivered != n || m.Settled != n {
				f.Errorf("after %d messages the queue counts %+v", n, m)
			}
		})
	}
}

func TestNoShortcutWhereTheQueueDecides(t *testing.T) {
	for name, c := range map[string]struct {
		arguments object.Arguments
		consumer  hub.ConsumerOptions
	}{
		"acknowledgements": {},
		"a time to live":   {object.Arguments{"x-message-ttl": int64(60_000)}, hub.ConsumerOptions{NoAck: true}},
		"one at a time":    {object.Arguments{"x-single-active-consumer": true}, hub.ConsumerOptions{NoAck: true}},
	} {
		withMembers(t, 1, func(f *failover) {
			n, s := f.nodes[0], newSink()
			n.queue("q", object.QueueSpec{Durable: true, Arguments: c.arguments})
			n.consume("q", s, c.consumer)
			p := n.caster()
			for range 10 {
				p.cast(100, text)
			}
			if s.expect(f.T, p.sent...); p.passed() > 0 {
				f.Errorf("%d messages have taken a shortcut past a queue with %s", p.passed(), name)
			}
		})
	}
}

func TestSecondConsumerEndsTheShortcut(t *testing.T) {
	withShortcut(t, func(f *failover, p *caster, _ *sink, _ *hub.Consumer) {
		second := newSink()
		f.nodes[0].consume("q", second, hub.ConsumerOptions{NoAck: true})
		time.Sleep(time.Millisecond)
		p.cast(10, text)
		if time.Sleep(time.Second); len(second.all()) != 5 {
			f.Errorf("of ten messages the second consumer has %q", second.all())
		}
	})
}

// Two messages are on their way when the consumer's node loses its lease, or the publisher's node its tenure. They may have arrived, so they
// come again with the flag.
func TestShortcutLosesNothingWithALease(t *testing.T) {
	for silent, lose := range map[int]func(*failover, *failoverNode, func()){1: (*failover).banish, 2: (*failover).silence} {
		withShortcut(t, func(f *failover, p *caster, s *sink, _ *hub.Consumer) {
			first := len(p.sent)
			f.loseOf(replication.Parcels, 100)
			p.cast(2, text)
			lose(f, f.nodes[silent], func() {})
			f.network.Loses.Store(nil)
			p.cast(2, text)
			time.Sleep(time.Second)
			var got []string
			for _, d := range s.deliveries() {
				if body := string(d.Message.Payload); body >= p.sent[first] {
					got = append(got, fmt.Sprint(body, " ", d.Returned))
				}
			}
			sent := p.sent[first:]
			if want := []string{sent[0] + " true", sent[1] + " true", sent[2] + " false", sent[3] + " false"}; !slices.Equal(got, want) {
				f.Errorf("after the silence of node %d the consumer has %q, want %q", silent, got, want)
			}
		})
	}
}

func TestIdleShortcutEnds(t *testing.T) {
	withShortcut(t, func(f *failover, p *caster, _ *sink, c *hub.Consumer) {
		c.Close()
		next, first := newSink(), len(p.sent)
		f.nodes[0].consume("q", next, hub.ConsumerOptions{})
		f.isolate(f.nodes[2].number)
		time.Sleep(200 * time.Millisecond)
		p.cast(10, text)
		next.expect(f.T, p.sent[first:]...)
	})
}

// The consumer has just left, and its node refuses ten messages. Nothing that the publisher's node does next may overtake them.
func TestRequestsFollowRefusedMessages(t *testing.T) {
	for name, follows := range map[string]func(n *failoverNode, q *hub.Queue) bool{
		"a count": func(_ *failoverNode, q *hub.Queue) bool { return q.Count().Ready == 10 },
		"a purge": func(_ *failoverNode, q *hub.Queue) bool {
			purged, _ := q.Purge()
			return purged == 10
		},
		"a deletion": func(n *failoverNode, _ *hub.Queue) bool {
			_, err := n.host.Queues.Delete(n.Context(), n.access, "q", 1, false, true)
			return errcode.CodeOf(err) == errcode.Precondition
		},
		"another publisher": func(n *failoverNode, _ *hub.Queue) bool {
			return n.confirmsTo("q") && slices.Index(n.bodies("q"), "m") == 10
		},
		"a transaction": func(n *failoverNode, _ *hub.Queue) bool {
			p := n.publisher(message.AMQP091)
			p.send("", "q", durable("m"))
			return p.Commit(nil) == nil && slices.Index(n.bodies("q"), "m") == 10
		},
	} {
		withShortcut(t, func(f *failover, p *caster, _ *sink, c *hub.Consumer) {
			c.Close()
			f.network.SetLatency(time.Millisecond)
			before := p.passed()
			if p.cast(10, text); p.passed() != before+10 || !follows(p.node, p.node.host.Queues.Lookup("q")) {
				f.Errorf("%s has overtaken the messages, of which %d have tried the shortcut", name, p.passed()-before)
			}
		})
	}
}

func TestNoMessageOvertakesAStalledShortcut(t *testing.T) {
	withShortcut(t, func(f *failover, p *caster, s *sink, _ *hub.Consumer) {
		f.loseOf(replication.Parcels, 100)
		p.cast(2, text)
		time.Sleep(200 * time.Millisecond)
		p.cast(2, text)
		time.Sleep(time.Second)
		f.network.Loses.Store(nil)
		if time.Sleep(5 * time.Second); !slices.IsSorted(s.all()) {
			f.Errorf("the last deliveries are %q", s.all()[200:])
		}
	})
}

// A chokingSink is full whenever its test says so.
type chokingSink struct {
	*sink
	full atomic.Bool
}

func (s *chokingSink) Deliver(c *hub.Consumer, ds []queue.Delivery) bool {
	return s.sink.Deliver(c, ds) && !s.full.Load()
}

// Whatever opens and ends shortcuts, each message arrives once, and in order.
func TestShortcutsKeepOrderAndLoseNothing(t *testing.T) {
	for seed := range uint64(seedCount()) {
		withMembers(t, 3, func(f *failover) {
			random, home := rand.New(rand.NewPCG(seed, 0)), f.nodes[1+seed%2]
			home.queue("q", durableSpec)
			p, s, other := f.nodes[1].caster(), &chokingSink{sink: newSink()}, newSink()
			c := home.consume("q", s, hub.ConsumerOptions{NoAck: true})
			p.openShortcut()
			f.network.SetLatency(time.Millisecond)
			disturbances := []func(){
				func() { s.full.Store(true) },
				func() { p.cast(1, durable) },
				func() { f.anyNode().hub.Node().HandOver(random.IntN(2) == 0) },
				func() { f.loseOf(replication.Parcels, random.IntN(2)*20) },
				func() { f.loseOf(replication.Events, random.IntN(2)*5) },
				func() {
					second := f.nodes[2].consume("q", other, hub.ConsumerOptions{NoAck: true})
					p.cast(20, text)
					second.Close()
				},
			}
			for step := range 400 {
				if p.cast(1+random.IntN(60), text); random.IntN(12) == 0 {
					disturbances[random.IntN(len(disturbances))]()
				}
				if random.IntN(4) == 0 && s.full.Swap(false) {
					c.Resume()
				}
				if step == 300 {
					f.network.Loses.Store(nil)
					f.kill(f.nodes[0])
				}
				time.Sleep(time.Duration(random.IntN(3)*random.IntN(30)) * time.Millisecond)
			}
			f.network.Loses.Store(nil)
			s.full.Store(false)
			c.Resume()
			time.Sleep(10 * time.Second)
			all := slices.Sorted(slices.Values(slices.Concat(s.all(), other.all())))
			var mine []string
			for _, d := range s.deliveries() {
				if !d.Returned { // those were on their way to the second consumer when it left
					mine = append(mine, string(d.Message.Payload))
				}
			}
			if !slices.IsSorted(mine) || !slices.Equal(all, p.sent) || p.passed() < 100 {
				f.Errorf("seed %d: %d of %d messages have arrived, %d by a shortcut; in order: %v", seed, len(all), len(p.sent), p.passed(), slices.IsSorted(mine))
			}
		})
	}
}
