package hub_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestManyLargeMessagesDueAtOnce: messages that are due together move in transactions that fit into a segment.
func TestManyLargeMessagesDueAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Storage.Shards = 1
		b := open(t, vfs.NewMemory(), c)
		b.queue("q", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		const messages = 30
		for range messages {
			p.later(time.Minute, "", "q", durable(strings.Repeat("x", 200<<10)))
		}
		p.settle()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if n := b.ready("q"); n != messages {
			t.Errorf("%d messages came", n)
		}
		p.send("", "q", durable("later"))
		if refused := p.settle(); len(refused) > 0 {
			t.Errorf("refused afterwards: %v", refused)
		}
	})
}

// TestChangeLargerThanASegment: it is refused, and nothing else is.
func TestChangeLargerThanASegment(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	o := objecttest.New(t, object.KindRole, "/", "r", object.RoleSpec{Users: slices.Repeat([]string{strings.Repeat("n", 200)}, 6000), Read: ".*"})
	changes := []object.Change{{Object: o}}
	if _, err := b.hub.Apply(context.Background(), "", changes, hub.ApplyOptions{}); errcode.CodeOf(err) != errcode.Unavailable {
		t.Errorf("a change of megabytes: %v", err)
	}
	b.queue("q", object.QueueSpec{Durable: true})
}

// TestSmallerSegments: messages that were stored when segments were larger can be moved and dead-lettered, and the log is cleaned.
func TestSmallerSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, c := vfs.NewMemory(), small()
		c.Storage.Shards, c.Storage.SegmentBytes, c.Limits.MessageBytes = 1, 8<<20, 4<<20
		b := open(t, fs, c)
		b.queue("kept", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("busy", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		busy := func(messages, size int) {
			s := b.consume("busy", newSink(), hub.ConsumerOptions{NoAck: true})
			for range messages {
				p.send("", "busy", durable(strings.Repeat("y", size)))
				p.settle()
			}
			s.Close()
		}
		const kept = 4
		for range kept {
			p.send("", "kept", durable(strings.Repeat("x", 3<<20)))
			busy(6, 1<<20)
		}
		b.close()
		c.Storage.SegmentBytes, c.Limits.MessageBytes = 1<<20, 256<<10
		b = open(t, fs, c)
		p = b.publisher(message.AMQP091)
		busy(200, 200<<10)
		time.Sleep(time.Minute) // the log is cleaned
		synctest.Wait()
		if n := b.hub.Storage().JournalSegments(); n > 16 {
			t.Errorf("%d segments are left", n)
		}
		for range kept {
			b.reject("kept")
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := b.ready("dead"); n != kept {
			t.Errorf("%d messages were dead-lettered", n)
		}
	})
}

// TestSmallMessagesAreNotMovedForEver: their records are several times their size, also when they have just been moved.
func TestSmallMessagesAreNotMovedForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Storage.SegmentBytes = 32 << 10
		b := open(t, vfs.NewMemory(), c)
		b.queue("q", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		for range 200 {
			repeat(100, func() { p.send("", "q", durable("m")) })
			p.settle()
		}
		time.Sleep(10 * time.Second)
		before := b.hub.Storage().JournalStats().Bytes
		time.Sleep(10 * time.Second)
		if n := b.hub.Storage().JournalStats().Bytes - before; n > 0 {
			t.Errorf("an idle broker has written %d bytes", n)
		}
	})
}
