package hub_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestBrowserIsShownTransactions: messages of transactions that concern several shards come to their queue behind later ones. A
// consumer that browses still sees them, once.
func TestBrowserIsShownTransactions(t *testing.T) {
	const each = 300
	b := openWithTxQueues(t, vfs.NewMemory())
	eye := newSink()
	b.consume("tx-a", eye, hub.ConsumerOptions{Browse: true})
	var publishers sync.WaitGroup
	publishers.Go(func() {
		p := b.publisher(message.AMQP091)
		for i := range each {
			for _, n := range txQueues {
				p.put(n, durable(fmt.Sprint("transaction ", i)))
			}
			if err := p.Commit(nil); err != nil {
				t.Error(err)
			}
		}
	})
	publishers.Go(func() {
		p := b.publisher(message.AMQP091)
		for i := range each {
			p.send("", "tx-a", durable(fmt.Sprint("single ", i)))
			p.settle()
		}
	})
	publishers.Wait()
	eye.wait(t, "a copy of each message", func() bool { return len(eye.bodies) >= 2*each })
	b.ready("tx-a") // a second copy of one would have come
	slices.Sort(eye.bodies)
	if n := len(slices.Compact(slices.Clone(eye.bodies))); n != 2*each || len(eye.bodies) != n {
		t.Errorf("%d copies of %d messages, want %d of each", len(eye.bodies), n, 2*each)
	}
}

// TestBrowsersAfterRestarts takes messages from a queue with priorities and requeues some. After each restart a new consumer
// that browses sees the ready messages, in order.
func TestBrowsersAfterRestarts(t *testing.T) {
	rng := seed.Rand(t)
	disk := vfs.NewMemory()
	b := open(t, disk, small())
	b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-priority": 2}})
	var waiting [3][]string // by priority
	next := 0
	for range seed.Rounds(15) {
		p := b.publisher(message.AMQP091)
		for range rng.IntN(1500) {
			m := durable(fmt.Sprint(next))
			m.Priority = uint8(rng.IntN(3))
			waiting[m.Priority] = append(waiting[m.Priority], string(m.Payload))
			next++
			p.send("", "q", m)
		}
		p.settle()
		taker := b.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
		for range rng.IntN(1000) {
			d, _, ok := taker.Get()
			if !ok {
				break
			}
			o := []queue.Outcome{queue.Accept, queue.Requeue, queue.Release}[rng.IntN(3)]
			if rng.IntN(5) == 0 {
				continue // held until the end
			}
			taker.Settle(o, hub.Range{From: d.Tag, To: d.Tag})
			if o == queue.Accept {
				level := waiting[d.Priority]
				at := slices.Index(level, string(d.Message.Payload))
				waiting[d.Priority] = slices.Delete(level, at, at+1)
			}
		}
		if rng.IntN(2) == 0 {
			taker.Close()
		}
		b = b.reopen(disk)
		eye := newSink()
		b.consume("q", eye, hub.ConsumerOptions{Browse: true})
		eye.expect(t, slices.Concat(waiting[2], waiting[1], waiting[0])...)
	}
}
