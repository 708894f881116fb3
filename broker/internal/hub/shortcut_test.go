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

func (c *caster) bypassed() uint64 { return c.node.hub.Stats().ByShortcut.Load() }

// openShortcut publishes until a message takes the shortcut.
func (c *caster) openShortcut() {
	c.Helper()
	time.Sleep(time.Second) // for the count of the consumers
	c.cast(200, text)
	before := c.bypassed()
	if c.cast(1, text); c.bypassed() == before {
		c.Fatal("the publisher has no shortcut")
	}
	time.Sleep(time.Second)
}

// withShortcut runs a test with a shortcut from node 1 to a consumer on node 2. Node 0 leads.
func withShortcut(t *testing.T, test func(*failover, *caster, *sink)) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[2].queue("q", durableSpec)
		s, p := newSink(), f.nodes[1].caster()
		f.nodes[2].consume("q", s, hub.ConsumerOptions{NoAck: true})
		p.openShortcut()
		test(f, p, s)
	})
}

func TestShortcutNeedsNoDiskAndIsCounted(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			q, s, p := f.nodes[0].queue("q", transientSpec), newSink(), f.nodes[size/2].caster()
			f.nodes[size-1].consume("q", s, hub.ConsumerOptions{NoAck: true})
			p.openShortcut()
			release := f.holdSyncs()
			f.takes(10*time.Millisecond, "the delivery", func() {
				p.cast(50, text)
				s.expect(f.T, p.sent...)
			})
			release()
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
			if s.expect(f.T, p.sent...); p.bypassed() > 0 {
				f.Errorf("%d messages have bypassed a queue with %s", p.bypassed(), name)
			}
		})
	}
}

func TestSecondConsumerEndsTheShortcut(t *testing.T) {
	withShortcut(t, func(f *failover, p *caster, _ *sink) {
		second := newSink()
		f.nodes[0].consume("q", second, hub.ConsumerOptions{NoAck: true})
		time.Sleep(time.Millisecond)
		p.cast(10, text)
		if time.Sleep(time.Second); len(second.all()) != 5 {
			f.Errorf("of ten messages the second consumer has %q", second.all())
		}
	})
}

func TestShortcutToALostNodeLosesOnlyWhatIsOnItsWay(t *testing.T) {
	withShortcut(t, func(f *failover, p *caster, _ *sink) {
		f.isolate(f.nodes[2].number)
		p.cast(1, text)
		time.Sleep(200 * time.Millisecond)
		first := len(p.sent)
		p.cast(10, text)
		time.Sleep(5 * time.Second)
		next := newSink()
		f.nodes[0].consume("q", next, hub.ConsumerOptions{NoAck: true})
		next.expect(f.T, p.sent[first:]...)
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

// Whatever opens and ends shortcuts, each message arrives once, and each consumer gets its share in order.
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
					f.loses.Store(nil)
					f.kill(f.nodes[0])
				}
				time.Sleep(time.Duration(random.IntN(3)*random.IntN(30)) * time.Millisecond)
			}
			f.loses.Store(nil)
			s.full.Store(false)
			c.Resume()
			time.Sleep(10 * time.Second)
			mine, others := s.all(), other.all()
			all := slices.Sorted(slices.Values(slices.Concat(mine, others)))
			if !slices.IsSorted(mine) || !slices.Equal(all, p.sent) || p.bypassed() < 100 {
				f.Errorf("seed %d: %d of %d messages have arrived, %d by a shortcut; in order: %v", seed, len(all), len(p.sent), p.bypassed(), slices.IsSorted(mine))
			}
		})
	}
}
