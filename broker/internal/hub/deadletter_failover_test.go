package hub_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (c *trio) deadLetterOf(node int) func(*message.Message, hub.Death) hub.Dead {
	return func(m *message.Message, d hub.Death) hub.Dead {
		if c.onDeath != nil {
			c.onDeath(node, d)
		}
		return hub.Dead{Message: m}
	}
}

// storeRoster makes a node without a roster a former member, whose queues log their dead letters.
func (b *bench) storeRoster() {
	b.Helper()
	store := b.hub.Catalog().(*metadata.Store)
	if !store.HasRoster() {
		check(b.T, store.SetRoster(b.Context(), membership.Found("former", "former").WantLevel(feature.Supported)))
	}
}

// logDeaths stores a roster, and declares the queue "in" whose dead letters go to the queue "out".
func (b *bench) logDeaths(more object.Arguments) {
	b.Helper()
	b.storeRoster()
	more["x-dead-letter-exchange"], more["x-dead-letter-routing-key"] = "", "out"
	b.queue("out", object.QueueSpec{Durable: true})
	b.queue("in", object.QueueSpec{Durable: true, Arguments: more})
	time.Sleep(time.Second) // the shards follow lazily
}

// hold publishes numbered messages to the queue "in", and returns them and a consumer that holds them.
func (b *bench) hold(n int) (bodies []string, c *hub.Consumer) {
	b.Helper()
	s, p := newSink(), b.publisher(message.AMQP091)
	c = b.consume("in", s, hub.ConsumerOptions{})
	for i := range n {
		bodies = append(bodies, fmt.Sprint(i))
		p.send("", "in", durable(bodies[i]))
	}
	p.settle()
	s.expect(b.T, bodies...)
	return bodies, c
}

// stall blocks the first attempts of node 0 until resume is called. Deaths returns those that other nodes have published.
func (c *trio) stall() (deaths func() []hub.Death, resume func()) {
	var mu sync.Mutex
	var seen []hub.Death
	resumed := make(chan struct{})
	c.onDeath = func(node int, d hub.Death) {
		if node == 0 {
			<-resumed
			return
		}
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, d)
	}
	resume = sync.OnceFunc(func() { close(resumed) })
	c.Cleanup(resume)
	return func() []hub.Death {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}, resume
}

// failOver cuts node 0 off, and returns a client of the next leader.
func (c *trio) failOver() *bench {
	c.isolate(0)
	b := c.lead(1)
	c.await("the dead letters", func() bool { return b.waiting("in") == 0 }) // their queue may have had another leader at first
	return b
}

func TestNewLeaderPublishesDeadLetters(t *testing.T) {
	first := hub.Range{From: 1, To: 1}
	for name, x := range map[string]struct {
		arguments           object.Arguments
		kill                func(*hub.Consumer)
		reason, annotations string
	}{
		"rejected":       {object.Arguments{}, func(c *hub.Consumer) { c.Settle(queue.Reject, first) }, "rejected", ""},
		"undeliverable":  {object.Arguments{}, func(c *hub.Consumer) { c.SettleAnnotated(queue.Undeliverable, first, []byte("why")) }, "rejected", "why"},
		"delivery limit": {object.Arguments{"x-delivery-limit": int64(0)}, func(c *hub.Consumer) { c.SettleAnnotated(queue.Fail, first, []byte("why")) }, "delivery_limit", "why"},
		"expired":        {object.Arguments{"x-message-ttl": int64(0)}, (*hub.Consumer).Close, "expired", ""},
		"no room":        {object.Arguments{"x-max-length": int64(0)}, (*hub.Consumer).Close, "maxlen", ""},
	} {
		for _, checkpoint := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", checkpoint ", checkpoint), func(t *testing.T) {
				withTrio(t, emptyDisk, func(c *trio) {
					deaths, _ := c.stall()
					b := c.lead(0)
					b.logDeaths(x.arguments)
					bodies, consumer := b.hold(1)
					x.kill(consumer)
					if synctest.Wait(); b.waiting("in") != 0 || c.guest(1).ready("in") != 0 {
						c.Error("the leader counts its first attempt as pending, or a follower has the message in its queue")
					}
					if checkpoint {
						c.hubs[0].Storage().Checkpoint()
						c.hubs[1].Storage().Checkpoint()
						check(c.T, c.hubs[1].Close(c.Context()))
						c.start(1)
					}
					b = c.failOver()
					if in, out := b.bodies("in"), b.bodies("out"); len(in) > 0 || !slices.Equal(slices.Compact(out), bodies) { // a leader in between may publish it too
						c.Errorf("the queue has %q, and its dead letters are %q", in, out)
					}
					if got := deaths(); len(got) == 0 || got[0].Reason != x.reason || string(got[0].Annotations) != x.annotations {
						c.Errorf("the deaths are %+v", got)
					}
				})
			})
		}
	}
}

// TestNewLeaderPublishesManyDeadLetters has more of them than a batch, and more annotations than an entry takes.
func TestNewLeaderPublishesManyDeadLetters(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		const count = 2*deadletter.MaxBatch + 1
		deaths, resume := c.stall()
		b, annotations := c.lead(0), bytes.Repeat([]byte("a"), 1000)
		b.logDeaths(object.Arguments{})
		bodies, consumer := b.hold(count)
		consumer.SettleAnnotated(queue.Undeliverable, hub.Range{From: 1, To: count}, annotations)
		c.await("the replication", func() bool { return c.guest(1).waiting("in") == count })
		time.Sleep(time.Second) // for the annotations that had no room
		b = c.failOver()
		published := b.bodies("out")                                                                                                  // a leader in between may have published some too
		if got := slices.Compact(slices.Sorted(slices.Values(published))); !slices.Equal(got, slices.Sorted(slices.Values(bodies))) { // a refused batch goes last
			c.Errorf("the dead letters are %q", got)
		}
		if slices.ContainsFunc(deaths(), func(d hub.Death) bool { return !bytes.Equal(d.Annotations, annotations) }) {
			c.Error("a dead letter has lost its annotations")
		}
		c.await("the rebuild", func() bool { return c.guest(0).waiting("in") == count })
		c.network.Heal()
		resume()
		c.await("the settlement", func() bool { return c.guest(0).waiting("in") == 0 })
		if n := c.guest(1).ready("out"); n > len(published)+deadletter.MaxBatch {
			c.Errorf("the deposed leader has gone on after its batch: there are %d dead letters", n)
		}
	})
}

func TestUncommittedDeathIsNotPublished(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		var healed atomic.Bool
		c.onDeath = func(node int, _ hub.Death) {
			if !healed.Load() {
				c.Errorf("node %d publishes a dead letter", node)
			}
		}
		b := c.lead(0)
		b.logDeaths(object.Arguments{})
		bodies, consumer := b.hold(1)
		c.isolate(0)
		consumer.Settle(queue.Reject, hub.Range{From: 1, To: 1})
		c.failOver()
		healed.Store(true)
		c.network.Heal() // the node repeats the rejection
		if got := c.lead(0).bodies("out"); !slices.Equal(slices.Compact(got), bodies) {
			c.Errorf("the dead letters are %q", got)
		}
	})
}

// TestLoggedDeathsKeepTheirOrder rejects messages from the last to the first. They are published without a wait.
func TestLoggedDeathsKeepTheirOrder(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		b := c.lead(0)
		b.logDeaths(object.Arguments{})
		bodies, consumer := b.hold(2*deadletter.MaxBatch + 1)
		for tag := uint64(len(bodies)); tag > 0; tag-- {
			consumer.Settle(queue.Reject, hub.Range{From: tag, To: tag})
		}
		synctest.Wait()
		slices.Reverse(bodies)
		if got := b.bodies("out"); !slices.Equal(got, bodies) {
			c.Errorf("the dead letters are %q", got)
		}
	})
}

// TestLoggedDeathsFollowTheStrategy has no queue for the dead letters at first.
func TestLoggedDeathsFollowTheStrategy(t *testing.T) {
	for strategy, pending := range map[string]int{"at-most-once": 0, "at-least-once": 2} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMemory()
			b := open(t, fs, small())
			b.storeRoster()
			b.queue("in", letters("", "x-dead-letter-routing-key", "out", "x-dead-letter-strategy", strategy))
			bodies, consumer := b.hold(2)
			consumer.Settle(queue.Reject, hub.Range{From: 1, To: 2})
			if synctest.Wait(); b.waiting("in") != pending {
				t.Errorf("%s: %d dead letters are pending", strategy, b.waiting("in"))
			}
			b.close()
			b = open(t, fs, small())
			synctest.Wait() // if the queue came during the first attempt, it would get only the later dead letter
			b.queue("out", object.QueueSpec{Durable: true})
			time.Sleep(2 * deadletter.RetryInterval)
			if got := b.bodies("out"); !slices.Equal(got, bodies[:pending]) || b.ready("in")+b.waiting("in") != 0 {
				t.Errorf("%s: the dead letters are %q", strategy, got)
			}
			synctest.Wait()
			check(t, b.hub.Audit())
		})
	}
}
