package hub_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// tight has room for about a hundred of the messages of bulk in memory.
func tight() config.Config {
	c := small()
	c.Limits.MemoryBytes = 1 << 20
	return c
}

// bulk returns bodies of 10,000 bytes.
func bulk(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprintf("%010000d", i))
	}
	return bodies
}

// A feeder publishes transient messages as a connection does, on its own goroutine.
type feeder struct {
	*publisher
	sent atomic.Int32
	end  context.CancelFunc // ends its connection
}

func (b *bench) feed(exchange, key string, origin uint64, bodies []string) *feeder {
	f := &feeder{publisher: b.publisher(message.AMQP091)}
	var ctx context.Context
	ctx, f.end = context.WithCancel(b.Context())
	f.Publisher = b.host.NewPublisher(hub.PublisherOptions{
		Access: b.access, Origin: origin, Encoding: message.AMQP091, Confirmed: f.confirmed, Ended: ctx.Done(),
	})
	done := make(chan struct{})
	b.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for _, body := range bodies {
			f.send(exchange, key, message.Message{QoS: 1, Payload: []byte(body)})
			f.settle()
			f.sent.Add(1)
			time.Sleep(time.Millisecond) // the broker comes to rest
		}
	}()
	time.Sleep(5 * time.Second)
	return f
}

// expectServed checks that a message for another queue is confirmed.
func (b *bench) expectServed() {
	b.Helper()
	b.queue("bystander", object.QueueSpec{Durable: true})
	if f := b.feed("", "bystander", 0, bulk(3)); f.sent.Load() != 3 {
		b.Errorf("%d of 3 messages for another queue are confirmed", f.sent.Load())
	}
}

func (b *bench) expectNoScratchFiles(disk vfs.FS) {
	b.Helper()
	time.Sleep(3 * time.Second)
	if names, _ := disk.List("data/scratch"); len(names) > 0 {
		b.Errorf("the scratch files %q are left", names)
	}
}

func expectBodies(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%d of %d messages, or another order", len(got), len(want))
	}
}

func TestStalledConsumerGetsItsBacklogFromTheDisk(t *testing.T) {
	for name, c := range map[string]struct {
		spec  object.QueueSpec
		limit int
	}{
		"transient queue":           {limit: 10},
		"durable queue":             {spec: object.QueueSpec{Durable: true}, limit: 10},
		"unacknowledged deliveries": {},
		"priorities":                {spec: object.QueueSpec{Arguments: object.Arguments{"x-max-priority": int64(3)}}, limit: 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, want := vfs.NewMemory(), bulk(1000)
				b := open(t, disk, tight())
				b.queue("q", c.spec)
				stalled := b.consume("q", newSink(), hub.ConsumerOptions{Limit: c.limit})
				if f := b.feed("", "q", 0, want); int(f.sent.Load()) != len(want) {
					t.Errorf("the publisher waits after %d messages", f.sent.Load())
				}
				b.expectServed()
				if n := b.hub.Storage().MemoryBytes(); n > tight().Limits.MemoryBytes/2 {
					t.Errorf("%d bytes are in memory", n)
				}
				stalled.Close()
				s := b.collect("q")
				synctest.Wait()
				expectBodies(t, s.all(), want)
				b.expectNoScratchFiles(disk)
			})
		})
	}
}

func TestSelectorExaminesEvictedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, bodies := open(t, vfs.NewMemory(), tight()), bulk(300)
		b.queue("q", object.QueueSpec{})
		b.feed("", "q", 0, bodies)
		s := newSink()
		b.consume("q", s, hub.ConsumerOptions{NoAck: true, Select: func(it *queue.Item) (bool, int) { return string(it.Message.Payload) == bodies[7], 1 }})
		synctest.Wait()
		expectBodies(t, s.all(), bodies[7:8])
	})
}

func TestEvictedMessagesBecomeDeadLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, want := vfs.NewMemory(), bulk(500)
		b := open(t, disk, tight())
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("q", object.QueueSpec{Arguments: object.Arguments{"x-message-ttl": int64(60_000), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
		b.feed("", "q", 0, want)
		s := b.collect("dead")
		time.Sleep(2 * time.Minute)
		expectBodies(t, s.all(), want)
		b.expectNoScratchFiles(disk)
	})
}

func TestDeletedQueueFreesItsScratchFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory()
		b := open(t, disk, tight())
		b.queue("q", object.QueueSpec{})
		b.feed("", "q", 0, bulk(300))
		if names, _ := disk.List("data/scratch"); len(names) == 0 {
			t.Fatal("no message is evicted")
		}
		_, err := b.host.Queues.Delete(t.Context(), b.access, "q", 1, false, false)
		check(t, err)
		b.expectNoScratchFiles(disk)
	})
}

func TestOrderlyStopKeepsEvictedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, want := vfs.NewMemory(), bulk(500)
		b := open(t, disk, tight())
		b.queue("q", object.QueueSpec{Durable: true})
		b.feed("", "q", 0, want)
		b.hub.Storage().Checkpoint()
		check(t, b.hub.Audit())
		b = b.reopen(disk)
		expectBodies(t, b.bodies("q"), want)
	})
}

// limited lets a backlog store a hundred of the messages of bulk.
func limited() config.Config {
	c := tight()
	c.Limits.BacklogBytes = 1_000_000
	return c
}

func TestOnlyThePublishersOfAFullBacklogWait(t *testing.T) {
	for name, prepare := range map[string]func(*vfstest.Faulty) config.Config{
		"share of the disk": func(*vfstest.Faulty) config.Config { return limited() },
		"failing scratch file": func(disk *vfstest.Faulty) config.Config {
			disk.Inject(vfstest.Fault{Op: vfstest.OpWrite, Name: "scratch", Err: syscall.EIO})
			return tight()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, want := vfstest.NewFaulty(vfs.NewMemory()), bulk(400)
				b := open(t, disk, prepare(disk))
				q := b.queue("q", object.QueueSpec{})
				first := b.feed("", "q", 0, want[:399])
				if n := first.sent.Load(); n < 40 || n > 200 || !q.Backlog().Status().Full {
					t.Errorf("%d messages are confirmed, and the status is %+v", n, q.Backlog().Status())
				}
				if large := b.hub.LargeBacklogs(); len(large) != 1 || large[0].Queue != q || !large[0].Full {
					t.Errorf("the large backlogs are %+v", large)
				}
				if late := b.feed("", "q", 0, want[399:]); late.sent.Load() > 0 {
					t.Error("a new publisher adds a message")
				}
				b.expectServed()
				s := b.collect("q")
				time.Sleep(5 * time.Second)
				expectBodies(t, slices.Sorted(slices.Values(s.all())), want)
			})
		})
	}
}

// A located sink belongs to the connection that bench.consume uses.
type locatedSink struct{ *sink }

func (locatedSink) Location() (origin uint64, channel uint16) { return 1, 0 }

func TestConsumerOfAFullBacklogMayPublishToItForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), limited())
		q := b.queue("q", object.QueueSpec{})
		b.consume("q", locatedSink{newSink()}, hub.ConsumerOptions{Limit: 1})
		b.feed("", "q", 0, bulk(400))
		own := b.feed("", "q", 1, bulk(400))
		if refused := own.await(); own.sent.Load() != 400 || len(refused) < 200 || len(refused) > 350 || !errors.Is(refused[0].Err, budget.ErrExhausted) {
			t.Errorf("the consumer's connection has published %d messages, and %d are refused", own.sent.Load(), len(refused))
		}
		before, ended := q.Stats().Ready, b.feed("", "q", 0, bulk(10))
		ended.end()
		time.Sleep(time.Second)
		if refused := ended.await(); len(refused) != 10 || q.Stats().Ready != before {
			t.Errorf("an ended connection has added %d messages, and %d are refused", q.Stats().Ready-before, len(refused))
		}
	})
}

func TestDeadLettersWaitForAFullBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, want := open(t, vfs.NewMemory(), limited()), bulk(1000)
		dead := b.queue("dead", object.QueueSpec{})
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-message-ttl": int64(0), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
		if f := b.feed("", "q", 0, want); f.sent.Load() > 700 || dead.Stats().Ready > 500 {
			t.Errorf("%d messages are confirmed, and %d are dead letters", f.sent.Load(), dead.Stats().Ready)
		}
		s := b.collect("dead")
		time.Sleep(time.Minute)
		expectBodies(t, slices.Sorted(slices.Values(s.all())), want)
	})
}

func TestCleanSessionWithAFullBacklogIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := open(t, vfs.NewMemory(), limited()), newSink()
		const clean = true
		session, _ := b.session("c", clean, s)
		b.subscribes(session, "t", 1)
		b.feed("amq.topic", "t", 0, bulk(400))
		s.wait(t, "the disconnect", func() bool {
			return s.disconnected != nil && strings.Contains(s.disconnected.Error(), "does not keep up")
		})
	})
}

func TestManyStoredBacklogsLeaveMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Limits.MemoryBudgetBytes = 8 << 20
		b := open(t, vfs.NewMemory(), c)
		for i := range 50 {
			b.queue(fmt.Sprint(i), object.QueueSpec{Durable: true})
			b.bind("amq.fanout", fmt.Sprint(i), "")
		}
		p := b.publisher(message.AMQP091)
		for range 20 {
			for range 50 {
				p.send("amq.fanout", "", durable("x"))
			}
			p.Submit()
			time.Sleep(10 * time.Millisecond)
		}
		b.expectServed()
		check(t, b.hub.Audit())
	})
}

func TestTransientDelayedMessagesLeaveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, want := open(t, vfs.NewMemory(), tight()), bulk(300)
		b.queue("q", object.QueueSpec{})
		p := b.publisher(message.AMQP091)
		for _, body := range want {
			p.Delay(time.Minute)
			p.send("", "q", message.Message{Payload: []byte(body)})
			p.Submit()
			time.Sleep(time.Millisecond)
		}
		b.expectServed()
		time.Sleep(2 * time.Minute)
		expectBodies(t, slices.Sorted(slices.Values(b.bodies("q"))), want)
	})
}

func TestQueuesShareTheCopyOfALargeEvictedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, want := vfs.NewMemory(), []string{strings.Repeat("x", 200_000)}
		b := open(t, disk, tight())
		const queues = 200
		for i := range queues {
			b.queue(fmt.Sprint(i), object.QueueSpec{})
			b.bind("amq.fanout", fmt.Sprint(i), "")
		}
		b.feed("amq.fanout", "", 0, want)
		if names, _ := disk.List("data/scratch"); len(names) != 1 {
			t.Errorf("the message takes the scratch files %q", names)
		}
		for i := range queues {
			s := b.collect(fmt.Sprint(i))
			expectBodies(t, s.all(), want)
		}
		b.expectNoScratchFiles(disk)
	})
}

func TestLargeBacklogIsReportedWithItsConsumerBeforeItIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), limited())
		b.queue("q", object.QueueSpec{Durable: true})
		b.consume("q", newSink(), hub.ConsumerOptions{Tag: "few", Limit: 1})
		b.consume("q", locatedSink{newSink()}, hub.ConsumerOptions{Tag: "many", Limit: 10})
		b.sendAll("q", bulk(60)...)
		time.Sleep(2 * time.Second)
		if large := b.hub.LargeBacklogs(); len(large) != 1 || large[0].Full || large[0].ConsumerName() != "many of connection 1" {
			t.Errorf("the large backlogs are %+v", large)
		}
	})
}

// delay publishes messages with a delay until one is refused, and returns the others.
func (b *bench) delay(exchange, key string, wait time.Duration, durable bool, bodies []string) (confirmed []string) {
	p := b.publisher(message.AMQP091)
	r, err := p.Route([]byte(exchange), []byte(key))
	check(b.T, err)
	for _, body := range bodies {
		p.Delay(wait)
		m := message.Message{Exchange: exchange, Key: key, Encoding: message.AMQP091, Durable: durable, QoS: 1, Payload: []byte(body)}
		if _, err := p.Publish(r, &m, nil, 0); err != nil {
			break
		}
		p.Submit()
		time.Sleep(time.Millisecond)
		confirmed = append(confirmed, body)
	}
	return confirmed
}

func TestDueMessagesWaitForAFullBacklog(t *testing.T) {
	for _, durable := range []bool{true, false} {
		t.Run(fmt.Sprint("durable ", durable), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.NewMemory()
				b := open(t, disk, limited())
				q := b.queue("q", object.QueueSpec{Durable: true})
				other := b.queue("other", object.QueueSpec{Durable: true})
				b.delay("", "other", time.Minute, true, bulk(1))
				var want []string
				for some := range slices.Chunk(bulk(1000), 20) {
					want = append(want, b.delay("", "q", time.Second, durable, some)...)
					time.Sleep(2 * time.Second)
				}
				if n := q.Stats().Ready; n > 250 || len(want) > 400 || other.Stats().Ready != 1 {
					t.Errorf("the queue has %d of %d confirmed messages, and the other queue has %d", n, len(want), other.Stats().Ready)
				}
				check(t, b.hub.Audit())
				s := b.collect("q")
				time.Sleep(time.Minute)
				expectBodies(t, s.all(), want)
				if more := b.delay("", "q", time.Hour, true, bulk(80)); len(more) != 80 {
					t.Errorf("only %d further messages are delayed", len(more))
				}
			})
		})
	}
}

func TestFloodedQueueGoesWithoutWills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s, want := open(t, vfs.NewMemory(), limited()), newSink(), bulk(500)
		stalled := b.queue("stalled", object.QueueSpec{Durable: true})
		b.queue("healthy", object.QueueSpec{Durable: true})
		b.bind("amq.topic", "stalled", "w")
		b.bind("amq.topic", "healthy", "w")
		b.consume("healthy", s, hub.ConsumerOptions{NoAck: true})
		for _, body := range want {
			kept, err := b.host.KeepWill(b.access, lastWords(body, 0))
			check(t, err)
			check(t, errors.Join(kept.Publish(), kept.Release()))
			time.Sleep(time.Millisecond)
		}
		if n := stalled.Stats().Ready; n < 250 || n > 350 {
			t.Errorf("the stalled queue has %d wills", n)
		}
		expectBodies(t, s.all(), want)
	})
}

// A lineCounter counts the lines of a log that have a text.
type lineCounter struct {
	text  string
	count atomic.Int32
}

func (c *lineCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), c.text) {
		c.count.Add(1)
	}
	return len(line), nil
}

func TestBacklogThatIsFullAgainAndAgainIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lineCounter{text: "has used up its share"}
		b := openWith(t, hub.Options{Config: limited(), Logger: slog.New(slog.NewTextHandler(log, nil))})
		b.queue("q", object.QueueSpec{Durable: true})
		b.sendAll("q", bulk(110)...)
		for _, limit := range []int64{1_000_000, 1_500_000, 1_000_000, 1_500_000, 1_000_000} {
			c := limited()
			c.Limits.BacklogBytes = limit
			b.hub.Reconfigure(c)
			time.Sleep(5 * time.Second)
		}
		if n := log.count.Load(); n != 1 {
			t.Errorf("the log has %d warnings", n)
		}
	})
}
