package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// letters is a queue whose dead letters go to an exchange, at least once.
func letters(exchange string, more ...any) object.QueueSpec {
	a := object.Arguments{"x-dead-letter-exchange": exchange, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
	for i := 0; i < len(more); i += 2 {
		a[more[i].(string)] = more[i+1]
	}
	return object.QueueSpec{Durable: true, Arguments: a}
}

// reject rejects the next message of a queue.
func (b *bench) reject(name string) {
	b.Helper()
	c := b.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	d, _, ok := c.Get()
	if !ok {
		b.Fatalf("queue %s is empty", name)
	}
	c.Settle(queue.Reject, hub.Range{From: d.Tag, To: d.Tag})
	c.Close()
}

func (b *bench) waiting(name string) int {
	b.Helper()
	for _, q := range b.hub.Inspect("/") {
		if q.Name == name {
			return q.DeadLetters
		}
	}
	b.Fatalf("no queue %s", name)
	return 0
}

// TestDeadLettersWait: with the strategy at-least-once, dead letters that no queue takes stay in the queue where they died, where no
// consumer gets them, until one does, also across a restart. With the other strategy they are gone.
func TestDeadLettersWait(t *testing.T) {
	exchange := func(b *bench) {
		b.Helper()
		spec := object.ExchangeSpec{Type: "fanout", Durable: true}
		b.exchange("dlx", spec)
	}
	for name, c := range map[string]struct{ obstacle, remedy func(b *bench) }{
		"no exchange": {
			func(b *bench) { b.queue("dead", object.QueueSpec{Durable: true}) },
			func(b *bench) { exchange(b); b.bind("dlx", "dead", "") },
		},
		"no queue": {
			exchange,
			func(b *bench) { b.queue("dead", object.QueueSpec{Durable: true}); b.bind("dlx", "dead", "") },
		},
		"a full queue": {
			func(b *bench) {
				exchange(b)
				b.queue("dead", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 3, "x-overflow": "reject-publish"}})
				b.bind("dlx", "dead", "")
				p := b.publisher(message.AMQP091)
				p.fill("dead", 3, durable("in the way"))
			},
			func(b *bench) {
				s := newSink()
				c := b.consume("dead", s, hub.ConsumerOptions{NoAck: true})
				s.wait(b.T, "room", func() bool { return len(s.got) == 3 })
				c.Close()
			},
		},
	} {
		for _, strategy := range []string{"at-least-once", "at-most-once"} {
			t.Run(name+", "+strategy, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fs := vfs.NewMemory()
					b := open(t, fs, small())
					c.obstacle(b)
					spec := letters("dlx", "x-dead-letter-strategy", strategy, "x-max-length", 3)
					b.queue("q", spec)
					p := b.publisher(message.AMQP091)
					expired := durable("expired")
					expired.Expiry = time.Now().Add(10 * time.Second).UnixMilli()
					p.send("", "q", durable("rejected"))
					p.send("", "q", expired)
					p.settle()
					b.reject("q")
					time.Sleep(20 * time.Second)
					synctest.Wait()
					for range 2 {
						if n := b.ready("q"); n != 0 {
							t.Errorf("%d dead letters wait for consumers", n)
						}
						want := 0
						if strategy == "at-least-once" {
							want = 2
						}
						if n := b.waiting("q"); n != want {
							t.Errorf("%d dead letters wait, wanted %d", n, want)
						}
						if err := b.hub.Audit(); err != nil {
							t.Error(err)
						}
						b.hub.Storage().Checkpoint()
						b.close()
						b = open(t, fs, small())
						time.Sleep(20 * time.Second)
						synctest.Wait()
					}
					if strategy == "at-least-once" { // they count
						p = b.publisher(message.AMQP091)
						p.send("", "q", durable("the last one"))
						p.send("", "q", durable("one too many"))
						if refused := p.settle(); len(refused) != 1 {
							t.Errorf("%d messages were refused", len(refused))
						}
					}
					c.remedy(b)
					time.Sleep(time.Minute)
					synctest.Wait()
					s := b.collect("dead")
					synctest.Wait()
					slices.Sort(s.bodies)
					var want []string
					if strategy == "at-least-once" {
						want = []string{"expired", "rejected"}
					}
					if !slices.Equal(s.bodies, want) {
						t.Errorf("%q were dead-lettered, wanted %q", s.bodies, want)
					}
					if n := b.waiting("q"); n != 0 {
						t.Errorf("%d dead letters wait at the end", n)
					}
					b.close()
					b = open(t, fs, small())
					if n := b.ready("q") + b.waiting("q"); strategy == "at-least-once" && n != 1 {
						t.Errorf("%d messages are left after a restart", n)
					}
				})
			})
		}
	}
}

// TestDeadLettersGoToEachQueueOnce: a queue that took a dead letter does not get it again while another one refuses it.
func TestDeadLettersGoToEachQueueOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		full := object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1, "x-overflow": "reject-publish"}}
		for i := range 6 {
			spec := object.QueueSpec{Durable: i < 3}
			if i == 2 {
				spec = full
			}
			b.queue(fmt.Sprint("dead", i), spec)
			b.bind("amq.fanout", fmt.Sprint("dead", i), "")
		}
		b.queue("q", letters("amq.fanout"))
		p := b.publisher(message.AMQP091)
		p.send("", "dead2", durable("in the way"))
		p.send("", "q", durable("x"))
		p.settle()
		b.reject("q")
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := b.waiting("q"); n != 1 {
			t.Errorf("%d dead letters wait", n)
		}
		s := b.collect("dead2")
		time.Sleep(time.Minute)
		synctest.Wait()
		s.expect(t, "in the way", "x")
		for i := range 6 {
			if n := b.ready(fmt.Sprint("dead", i)); i != 2 && n != 1 {
				t.Errorf("queue %d has %d messages", i, n)
			}
		}
	})
}

// TestManyDeadLettersWait: deliverable dead letters pass the pending ones ahead of them, and pending ones use little memory.
func TestManyDeadLettersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		b.queue("q", letters("amq.direct"))
		b.bind("amq.topic", "q", "#")
		s := newSink()
		c := b.consume("q", s, hub.ConsumerOptions{Limit: 10_000})
		p := b.publisher(message.AMQP091)
		const count = 3000
		for i := range count {
			key := "nobody"
			if i%1000 == 999 {
				key = "later"
			}
			p.send("amq.topic", key, durable(fmt.Sprint(i)))
		}
		p.settle()
		synctest.Wait()
		c.Settle(queue.Reject, hub.Range{From: 1, To: count})
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := b.waiting("q"); n != count {
			t.Fatalf("%d dead letters wait", n)
		}
		if n := b.hub.Storage().BodyBytes() + b.hub.Storage().MemoryBytes(); n != 0 {
			t.Errorf("they take %d bytes of memory", n)
		}
		b.queue("later", object.QueueSpec{Durable: true})
		b.bind("amq.direct", "later", "later")
		time.Sleep(time.Hour)
		synctest.Wait()
		if n, left := b.ready("later"), b.waiting("q"); n != 3 || left != count-3 {
			t.Errorf("%d dead letters came, %d wait", n, left)
		}
		if err := b.hub.Audit(); err != nil {
			t.Error(err)
		}
	})
}

// TestDeadLettersGoToInternalExchanges: an internal exchange takes nothing from clients, but dead letters, as in RabbitMQ.
func TestDeadLettersGoToInternalExchanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		spec := object.ExchangeSpec{Type: "fanout", Durable: true, Internal: true}
		b.exchange("dlx", spec)
		b.queue("dead", object.QueueSpec{Durable: true})
		b.bind("dlx", "dead", "")
		for i, strategy := range []string{"at-most-once", "at-least-once"} {
			b.queue(strategy, letters("dlx", "x-dead-letter-strategy", strategy))
			p := b.publisher(message.AMQP091)
			p.send("", strategy, durable("x"))
			p.settle()
			b.reject(strategy)
			synctest.Wait()
			if n := b.ready("dead"); n != i+1 {
				t.Errorf("%s: %d dead letters came, wanted %d", strategy, n, i+1)
			}
		}
	})
}

// TestDeadLettersWaitForEachFullQueue: every queue that refused a dead letter gets it later.
func TestDeadLettersWaitForEachFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		p := b.publisher(message.AMQP091)
		targets := []string{"dead0", "dead1", "dead2"}
		for i, name := range targets {
			b.queue(name, object.QueueSpec{Durable: i > 0, Arguments: object.Arguments{"x-max-length": int64(1), "x-overflow": "reject-publish"}})
			b.bind("amq.fanout", name, "")
			p.send("", name, durable("in the way"))
		}
		b.queue("q", letters("amq.fanout"))
		p.send("", "q", durable("x"))
		p.settle()
		b.reject("q")
		synctest.Wait()
		for _, name := range targets {
			s := b.collect(name)
			s.expect(t, "in the way", "x")
		}
		synctest.Wait()
		if n := b.waiting("q"); n != 0 {
			t.Errorf("%d dead letters wait at the end", n)
		}
	})
}

// TestDeadLettersWaitInACycle: with at-least-once, a dead letter that can go only where it died stays until another queue takes it.
func TestDeadLettersWaitInACycle(t *testing.T) {
	for strategy, want := range map[string]int{"at-least-once": 1, "at-most-once": 0} {
		synctest.Test(t, func(t *testing.T) {
			b := openWith(t, hub.Options{Config: small(), Formats: deadLetterFormats{convert: func(m *message.Message, d hub.Death) hub.Dead {
				return hub.Dead{Message: m, Cycle: func(queue string) bool { return queue == d.Queue }}
			}}})
			b.queue("q", letters("amq.fanout", "x-dead-letter-strategy", strategy, "x-message-ttl", 1000))
			b.bind("amq.fanout", "q", "")
			p := b.publisher(message.AMQP091)
			p.send("", "q", durable("x"))
			p.settle()
			time.Sleep(time.Minute)
			b.queue("dead", object.QueueSpec{Durable: true})
			b.bind("amq.fanout", "dead", "")
			time.Sleep(time.Minute)
			if n, left := b.ready("dead"), b.ready("q")+b.waiting("q"); n != want || left != 0 {
				t.Errorf("%s: %d dead letters came, wanted %d; %d are left", strategy, n, want, left)
			}
		})
	}
}
