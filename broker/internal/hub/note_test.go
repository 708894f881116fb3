package hub_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// noted gets the first message of a queue and returns it unsettled; ok is false if the queue is empty.
func (b *bench) noted(name string) (d queue.Delivery, ok bool) {
	b.Helper()
	c := b.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	if d, _, ok = c.Get(); !ok {
		return d, false
	}
	c.Close()
	s := newSink()
	b.consume(name, s, hub.ConsumerOptions{Limit: 1})
	s.wait(b.T, "the message", func() bool { return len(s.got) == 1 })
	return s.got[0], true
}

// TestAnnotationsOutlivePowerLoss: the log always has a message's annotations together with its delivery count. They are removed
// with the message when a transaction over several shards settles it.
func TestAnnotationsOutlivePowerLoss(t *testing.T) {
	disk := &moments{Crash: vfstest.NewCrash()}
	b := openWithTxQueues(t, disk)
	p := b.publisher(message.AMQP091)
	p.send("", "tx-a", durable("it"))
	p.settle()
	s := newSink()
	c := b.consume("tx-a", s, hub.ConsumerOptions{Limit: 1})
	s.wait(t, "the message", func() bool { return len(s.got) == 1 })
	disk.watch()
	const returns = 3
	want := ""
	for n := range returns {
		tag := uint64(n + 1)
		c.SettleAnnotated(queue.Fail, hub.Range{From: tag, To: tag}, []byte(fmt.Sprint(tag, ",")))
		want += fmt.Sprint(tag, ",")
		s.wait(t, "it again", func() bool { return len(s.got) == n+2 && string(s.got[n+1].Annotations) == want })
		p.send("", "tx-a", durable("behind"))
		p.settle() // the return is in the log before it
	}
	returned := disk.PowerLoss(1)
	for _, n := range txQueues[1:] {
		p.put(n, durable("result"))
	}
	p.commitAccepting(c, returns+1)
	committed := disk.PowerLoss(1)
	b.close()
	b = open(t, returned, small())
	if d, ok := b.noted("tx-a"); !ok || string(d.Annotations) != want || d.Count != returns || !d.Returned {
		t.Errorf("after the last return: %q, %d times, returned %t", d.Annotations, d.Count, d.Returned)
	}
	b = open(t, committed, small())
	if d, ok := b.noted("tx-a"); !ok || string(d.Message.Payload) != "behind" || d.Annotations != nil {
		t.Errorf("after the commit: %q with the annotations %q", d.Message.Payload, d.Annotations)
	}
	states := map[string]int{}
	for i, left := range disk.taken {
		b = open(t, left, small())
		d, ok := b.noted("tx-a")
		if !ok {
			t.Fatalf("loss %d: the queue is empty", i)
		}
		state := string(d.Message.Payload) + " " + string(d.Annotations)
		if states[state]++; string(d.Message.Payload) == "it" && (strings.Count(string(d.Annotations), ",") != int(d.Count) || !strings.HasPrefix(want, string(d.Annotations))) {
			t.Errorf("loss %d: it came back %d times, with the annotations %q", i, d.Count, d.Annotations)
		}
	}
	if states["it "+want] == 0 || states["behind "] == 0 {
		t.Errorf("after power losses: %v", states)
	}
}

// TestAnnotationsOutliveCheckpoints: annotations survive while the log turns over, whichever consumer holds the message, and even
// if the message has a settlement that is not in the log. They are removed with the message.
func TestAnnotationsOutliveCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		spec := object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 10}}
		notes := object.QueueSpec{Durable: true}
		b.queue("notes", notes)
		b.queue("busy", spec)
		p := b.publisher(message.AMQP091)
		const count = 3000 // some of them are packed
		for i := range count {
			p.send("", "notes", durable(fmt.Sprint(i)))
		}
		p.settle()
		s := newSink()
		c := b.consume("notes", s, hub.ConsumerOptions{Limit: count})
		s.wait(t, "all", func() bool { return len(s.got) == count })
		for i := range uint64(count) {
			if i%3 == 0 {
				c.SettleAnnotated(queue.Release, hub.Range{From: i + 1, To: i + 1}, []byte(fmt.Sprint("of ", i)))
			}
		}
		s.wait(t, "the third again", func() bool { return len(s.got) == count+count/3 })
		for range 2 {
			p.turnOver("busy")
			if n := b.hub.Storage().JournalSegments(); n > 12 {
				t.Errorf("%d segments", n)
			}
			b.close()
			b = open(t, fs, small())
			p = b.publisher(message.AMQP091)
			s = newSink()
			c = b.consume("notes", s, hub.ConsumerOptions{Limit: count})
			s.wait(t, "all", func() bool { return len(s.got) == count })
			for i, d := range s.got {
				want := ""
				if i%3 == 0 {
					want = fmt.Sprint("of ", i)
				}
				if string(d.Annotations) != want || i%3 == 0 && !d.Returned {
					t.Fatalf("message %d has the annotations %q, returned %t", i, d.Annotations, d.Returned)
				}
			}
		}
		if n := b.stateBytes(); n == 0 {
			t.Error("the annotations take no memory")
		}
		c.Settle(queue.Accept, hub.Range{From: 1, To: count})
		p.send("", "notes", durable("behind"))
		p.settle()
		s.wait(t, "the later messages", func() bool { return len(s.got) == count+1 })
		b.queue("notes", notes).Count() // behind the step that delivered it
		if n := b.stateBytes(); n != 0 {
			t.Errorf("%d bytes are left", n)
		}
	})
}

// TestManyAnnotations: annotations added to many messages at once exceed the target size of an entry, and all survive a restart.
func TestManyAnnotations(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	b.queue("q", object.QueueSpec{Durable: true})
	p := b.publisher(message.AMQP091)
	const count = 60
	for i := range count {
		p.send("", "q", durable(fmt.Sprint(i)))
	}
	p.settle()
	s := newSink()
	c := b.consume("q", s, hub.ConsumerOptions{Limit: count})
	s.wait(t, "all", func() bool { return len(s.got) == count })
	text := func(i int) string { return strings.Repeat(fmt.Sprintf("%02d", i), 4000) }
	for i := range count { // distinct annotations, then one that extends all of them at once
		c.SettleAnnotated(queue.Fail, hub.Range{From: uint64(i + 1), To: uint64(i + 1)}, []byte(text(i)))
	}
	s.wait(t, "all again", func() bool { return len(s.got) == 2*count })
	c.SettleAnnotated(queue.Fail, hub.Range{From: count + 1, To: 2 * count}, []byte("!"))
	s.wait(t, "all again", func() bool { return len(s.got) == 3*count })
	b.close()
	b = open(t, fs, small())
	s = newSink()
	b.consume("q", s, hub.ConsumerOptions{Limit: count})
	s.wait(t, "all", func() bool { return len(s.got) == count })
	for i, d := range s.got {
		if string(d.Annotations) != text(i)+"!" || d.Count != 2 {
			t.Errorf("message %d came back %d times, with annotations of %d bytes", i, d.Count, len(d.Annotations))
		}
	}
}

// TestAnnotationsOfRelaxedQueues: annotations are as durable as the messages of their queue.
func TestAnnotationsOfRelaxedQueues(t *testing.T) {
	disk := vfstest.NewCrash()
	var syncs atomic.Int64
	disk.Before = func(op vfstest.Op, _ string) {
		if op == vfstest.OpSync {
			syncs.Add(1)
		}
	}
	b := open(t, disk, small())
	b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.Durability: "none"}})
	p := b.publisher(message.AMQP091)
	p.send("", "q", durable("it"))
	p.settle()
	s := newSink()
	c := b.consume("q", s, hub.ConsumerOptions{Limit: 1})
	s.wait(t, "the message", func() bool { return len(s.got) == 1 })
	before := syncs.Load()
	c.SettleAnnotated(queue.Release, hub.Range{From: 1, To: 1}, []byte("note"))
	p.send("", "q", durable("behind"))
	p.settle()
	if n := syncs.Load() - before; n != 0 {
		t.Errorf("%d fsyncs", n)
	}
	b.close() // the process ends, and not the power
	b = open(t, disk, small())
	if d, ok := b.noted("q"); !ok || string(d.Annotations) != "note" {
		t.Errorf("%t, annotations %q", ok, d.Annotations)
	}
}
