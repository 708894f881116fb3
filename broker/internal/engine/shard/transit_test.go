package shard_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// bench is a hub in memory, with one user, whose shards a test stops between two operations.
type bench struct {
	*testing.T
	fs     vfs.FS
	hub    *hub.Hub
	host   *hub.VirtualHost
	access *auth.Access
}

func configuration() config.Config {
	c := config.Default()
	c.Storage.Shards = 4
	c.Storage.SegmentBytes = 1 << 20
	c.Limits.MessageBytes = 256 << 10
	return c
}

func (b *bench) open() {
	b.Helper()
	b.hub = hubtest.Open(b, hub.Options{Config: configuration(), FS: b.fs})
	b.host, b.access = hubtest.Guest(b, b.hub)
}

func (b *bench) close() {
	b.Helper()
	if err := b.hub.Close(context.Background()); err != nil {
		b.Error(err)
	}
}

// reopen restarts the broker; the hub's counters must be right afterwards.
func (b *bench) reopen() {
	b.Helper()
	b.close()
	b.open()
	b.audit()
}

func (b *bench) audit() {
	b.Helper()
	synctest.Wait()
	if all := b.host.Queues.All(); len(all) > 0 {
		if err := all[0].Shard().Store().Audit(all); err != nil {
			b.Error(err)
		}
	}
}

func (b *bench) queue(name string, a object.Arguments) *client.Queue {
	b.Helper()
	return b.declare(name, object.QueueSpec{Durable: true, Arguments: a})
}

func (b *bench) declare(name string, spec object.QueueSpec) *client.Queue {
	b.Helper()
	q, err := b.host.Queues.Declare(context.Background(), b.access, hub.QueueDeclaration{Name: name, Spec: spec})
	if err != nil {
		b.Fatal(err)
	}
	return q
}

// publish publishes a message to a queue, which has it when publish returns.
func (b *bench) publish(queue, body string, wait time.Duration) {
	b.Helper()
	done := make(chan hub.Confirmation, 1)
	p := b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.AMQP091, Confirmed: func(c hub.Confirmation) { done <- c }})
	r, err := p.Route(nil, []byte(queue))
	if err != nil {
		b.Fatal(err)
	}
	if wait > 0 {
		p.Delay(wait)
	}
	m := message.Message{Key: queue, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte(body)}
	if _, err := p.Publish(r, &m, nil, 1); err != nil {
		b.Fatal(err)
	}
	p.Flush()
	if c := <-done; len(c.Refused) > 0 {
		b.Fatal(c.Refused[0].Err)
	}
}

func (b *bench) expect(queue string, ready int) {
	b.Helper()
	if n := b.queue(queue, nil).Count().Ready; n != ready {
		b.Errorf("queue %s has %d messages, wanted %d", queue, n, ready)
	}
}

// getter returns a consumer that gets messages one by one.
func (b *bench) getter(queue string) *client.Consumer {
	b.Helper()
	c, err := b.host.Queues.Consume(b.access, queue, client.ConsumerOptions{Sink: noSink{}, Passive: true})
	if err != nil {
		b.Fatal(err)
	}
	return c
}

// noSink is that of consumers that get messages one by one.
type noSink struct{}

func (noSink) Deliver(*client.Consumer, []queue.Delivery) bool { return true }
func (noSink) Cancelled(*client.Consumer)                      {}

// TestTransactionOnItsWayIsInCheckpoints makes a checkpoint between the moment when a transaction takes messages out of a queue
// and the one when the log has that.
func TestTransactionOnItsWayIsInCheckpoints(t *testing.T) {
	for _, commits := range []bool{true, false} {
		t.Run(fmt.Sprint(commits), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bench{T: t, fs: vfs.NewMemory()}
				b.open()
				q := b.queue("q", nil)
				for i := range 3 {
					b.publish("q", fmt.Sprint(i), 0)
				}
				c := b.getter("q")
				d, _, _ := c.Get()
				id := record.TransactionID{1}
				if err := errors.Join(shard.PrepareSettlement(shard.FirstConsumer(c.Queue().Unwrap()), d.Tag, id), <-q.Shard().Resolve(id, commits)); err != nil {
					t.Fatal(err)
				}
				b.audit()
				left := 3
				if commits {
					left = 2
				}
				c.Close()
				b.expect("q", left)
				b.reopen()
				b.expect("q", left)
			})
		})
	}
}

// TestDelayedMessageOnItsWayIsInCheckpoints does the same with a delayed message that is due.
func TestDelayedMessageOnItsWayIsInCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{T: t, fs: vfs.NewMemory()}
		b.open()
		q := b.queue("q", nil)
		b.publish("q", "x", time.Hour)
		if err := shard.MoveDue(q.Unwrap(), "q", time.Now().Add(2*time.Hour).UnixMilli()); err != nil {
			t.Fatal(err)
		}
		b.audit()
		b.reopen()
		b.expect("q", 1)
		if n := b.hub.DelayedCount(); n != 0 {
			t.Errorf("%d messages wait", n)
		}
	})
}

// TestCompactionEnds: counted bytes that belong to no message do not keep compaction busy.
func TestCompactionEnds(t *testing.T) {
	for _, wrong := range []int64{1, -1} {
		t.Run(fmt.Sprint(wrong), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bench{T: t, fs: vfs.NewMemory()}
				b.open()
				const kept = 12
				q, body := b.queue("q", nil), string(make([]byte, 200<<10))
				b.queue("busy", object.Arguments{"x-max-length": 1})
				for range kept { // in a segment each
					b.publish("q", "x", 0)
					for range 5 {
						b.publish("busy", body, 0)
					}
				}
				shard.CountLive(q.Unwrap(), wrong)
				time.Sleep(10 * time.Second)
				before := shard.NewestSegment(q.Unwrap())
				time.Sleep(time.Hour)
				if n := shard.NewestSegment(q.Unwrap()) - before; n > 1 {
					t.Errorf("%d segments were written in an hour without messages", n)
				}
				b.expect("q", kept)
			})
		})
	}
}

func TestADelayedMessageTakesFewBytes(t *testing.T) {
	if n := shard.DelayedSize; n > 40 {
		t.Errorf("%d bytes", n)
	}
}
