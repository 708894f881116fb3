package hub_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// put publishes without calling Submit.
func (p *publisher) put(queue string, m message.Message) {
	p.Helper()
	r := p.route("", queue)
	m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, p.encoding
	if _, err := p.Publish(r, &m, nil, 0); err != nil {
		p.Fatal(err)
	}
}

// names of queues that lie in several shards.
var txQueues = []string{"tx-a", "tx-b", "tx-c", "tx-d", "tx-e"}

// commitAccepting commits the transaction with the acceptance of a delivery.
func (p *publisher) commitAccepting(c *hub.Consumer, tag uint64) {
	p.Helper()
	check(p.T, p.Commit([]hub.Settlement{{Consumer: c, Outcome: queue.Accept, Ranges: []hub.Range{{From: tag, To: tag}}}}))
}

// openWithTxQueues opens a small hub, and declares txQueues as durable queues.
func openWithTxQueues(t *testing.T, fs vfs.FS) *bench {
	t.Helper()
	b := open(t, fs, small())
	for _, name := range txQueues {
		b.queue(name, object.QueueSpec{Durable: true})
	}
	return b
}

func (b *bench) ready(name string) int {
	b.Helper()
	q, err := b.host.Queues.Declare(context.Background(), b.access, hub.QueueDeclaration{Name: name, Passive: true, Origin: 1})
	if err != nil {
		b.Fatal(err)
	}
	return q.Count().Ready
}

func TestTransactionTakesEffectAsAWhole(t *testing.T) {
	fs := vfs.NewMemory()
	b := openWithTxQueues(t, fs)
	b.queue("transient", object.QueueSpec{})
	p := b.publisher(message.AMQP091)
	p.send("", "tx-a", durable("work"))
	p.settle()
	s := newSink()
	c := b.consume("tx-a", s, hub.ConsumerOptions{Limit: 10})
	s.wait(t, "the work", func() bool { return len(s.got) == 1 })

	all := func() (n int) {
		for _, name := range append([]string{"transient"}, txQueues[1:]...) {
			n += b.ready(name)
		}
		return n
	}
	for _, name := range append([]string{"transient"}, txQueues[1:]...) {
		p.put(name, durable("result"))
	}
	if err := p.Hold(); err != nil {
		t.Fatal(err)
	}
	if n := all(); n != 0 {
		t.Errorf("%d messages are visible before the commit", n)
	}
	p.Rollback()
	if err := p.Commit(nil); err != nil || all() != 0 {
		t.Errorf("after the rollback: %v, %d messages", err, all())
	}
	for _, name := range append([]string{"transient"}, txQueues[1:]...) {
		p.put(name, durable("result"))
	}
	p.commitAccepting(c, 1)
	if n := all(); n != len(txQueues) {
		t.Errorf("%d messages are visible after the commit", n)
	}
	if st := b.queue("tx-a", object.QueueSpec{Durable: true}).Count(); st.Ready+st.Unacked != 0 {
		t.Errorf("the work is still there: %+v", st)
	}
	b.close()
	b = open(t, fs, small())
	for _, name := range txQueues[1:] {
		if n := b.ready(name); n != 1 {
			t.Errorf("after a restart queue %s has %d messages", name, n)
		}
	}
	if n := b.ready("tx-a"); n != 0 {
		t.Errorf("after a restart the work is there %d times", n)
	}
}

func TestTransactionIsRefusedAsAWhole(t *testing.T) {
	b := openWithTxQueues(t, vfs.NewMemory())
	b.queue("full", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1, "x-overflow": "reject-publish"}})
	p := b.publisher(message.AMQP091)
	p.send("", "full", durable("it"))
	p.send("", "tx-a", durable("work"))
	p.settle()
	s := newSink()
	c := b.consume("tx-a", s, hub.ConsumerOptions{Limit: 10})
	s.wait(t, "the work", func() bool { return len(s.got) == 1 })
	for _, n := range append([]string{"full"}, txQueues[1:]...) {
		p.put(n, durable("result"))
	}
	err := p.Commit([]hub.Settlement{{Consumer: c, Outcome: queue.Accept, Ranges: []hub.Range{{From: 1, To: 1}}}})
	if errcode.CodeOf(err) != errcode.Precondition {
		t.Errorf("a full queue gives %v", err)
	}
	for _, n := range txQueues[1:] {
		if b.ready(n) != 0 {
			t.Errorf("queue %s has a message of the refused transaction", n)
		}
	}
	c.Close()
	again := newSink()
	b.consume("tx-a", again, hub.ConsumerOptions{Limit: 10})
	again.wait(t, "the work again", func() bool { return len(again.got) == 1 && again.got[0].Returned })
}

// TestTransactionMakesRoomForDeliveries: a consumer that holds as much as it may gets the next message when a transaction has
// settled one.
func TestTransactionMakesRoomForDeliveries(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("q", object.QueueSpec{Durable: true})
	p := b.publisher(message.AMQP091)
	p.send("", "q", durable("a"))
	p.send("", "q", durable("b"))
	p.settle()
	s := newSink()
	c := b.consume("q", s, hub.ConsumerOptions{Limit: 1})
	s.expect(t, "a")
	p.commitAccepting(c, 1)
	s.expect(t, "a", "b")
}

// TestRefusedTransactionKeepsTransientMessages: messages held only in memory are requeued too when a transaction is refused.
func TestRefusedTransactionKeepsTransientMessages(t *testing.T) {
	b := openWithTxQueues(t, vfs.NewMemory())
	b.queue("full", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1, "x-overflow": "reject-publish"}})
	p := b.publisher(message.AMQP091)
	p.send("", "full", durable("it"))
	for _, n := range txQueues {
		p.send("", n, transientDelay(n))
	}
	p.settle()
	var settlements []hub.Settlement
	for _, n := range txQueues {
		c := b.consume(n, newSink(), hub.ConsumerOptions{Passive: true})
		d, _, _ := c.Get()
		settlements = append(settlements, hub.Settlement{Consumer: c, Outcome: queue.Accept, Ranges: []hub.Range{{From: d.Tag, To: d.Tag}}})
	}
	p.put("full", durable("result"))
	if err := p.Commit(settlements); errcode.CodeOf(err) != errcode.Precondition {
		t.Errorf("a full queue gives %v", err)
	}
	for i, n := range txQueues {
		settlements[i].Consumer.Close()
		if got := b.ready(n); got != 1 {
			t.Errorf("queue %s has %d messages", n, got)
		}
	}
	if err := b.hub.Audit(); err != nil {
		t.Error(err)
	}
}

func TestDeletedQueueReleasesPreparedMessages(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("q", object.QueueSpec{Durable: true})
	q, err := b.host.Queues.Get("q", 1)
	check(t, err)
	m := durable("prepared")
	m.Encoding, m.Owned = message.AMQP091, true
	part := client.Part{Shard: q.Shard(), Part: shard.Part{Items: []shard.Enqueue{{Message: &m, Queue: q.Unwrap()}}}}
	check(t, <-part.Prepare(record.TransactionID{1}, part.Shard))
	b.apply(deletion(object.KindQueue, "/", "q", object.DeleteAlways), false)
	check(t, b.hub.Audit())
}

// TestKeep: while Keep is on, the deliveries of a NoAck consumer stay unacked until they are settled or the consumer closes.
func TestKeep(t *testing.T) {
	for _, spec := range []object.QueueSpec{{Durable: true}, {}} {
		b := open(t, vfs.NewMemory(), small())
		b.queue("q", spec)
		p := b.publisher(message.AMQP091)
		s := newSink()
		c := b.consume("q", s, hub.ConsumerOptions{NoAck: true})
		give := func(body string, tag uint64) {
			t.Helper()
			n := len(s.got)
			p.send("", "q", durable(body))
			p.settle()
			s.wait(t, body, func() bool { return len(s.got) == n+1 && s.got[n].Tag == tag })
		}
		give("for good", 0)
		between := 0
		if !c.Keep(true, func() { between++ }) {
			t.Fatal("the queue is gone")
		}
		give("accepted", 1)
		give("failed", 2)
		c.Keep(false, func() { between++ })
		give("for good, too", 0)
		if between != 2 {
			t.Errorf("%d calls in between", between)
		}
		c.Settle(queue.Accept, hub.Range{From: 1, To: 1})
		c.Close()
		again := b.collect("q")
		again.wait(t, "the requeued message", func() bool { return len(again.got) == 1 && again.bodies[0] == "failed" && again.got[0].Returned })
	}
}

// TestTransactionsOutlivePowerLossAsAWhole moves messages from queue to queue in transactions while the power fails at a random
// moment: the number of messages must not change.
func TestTransactionsOutlivePowerLossAsAWhole(t *testing.T) {
	const messages = 20
	disk := vfstest.NewCrash()
	loss := lossOf(disk)
	b := openWithTxQueues(t, disk)
	p := b.publisher(message.AMQP091)
	for i := range messages {
		p.send("", txQueues[i%len(txQueues)], durable(fmt.Sprint(i)))
	}
	p.settle()
	for round := range seed.Rounds[uint64](40) {
		rng := rand.New(rand.NewPCG(seed.First()+round, 8))
		left := moveUntilLoss(b, loss, rng)
		b.close()
		disk, loss = left, lossOf(left)
		b = open(t, disk, small())
		total, each := 0, make(map[string]int)
		for _, n := range txQueues {
			each[n] = b.ready(n)
			total += each[n]
		}
		if total != messages {
			t.Fatalf("round %d: there are %d messages instead of %d: %v", round, total, messages, each)
		}
	}
}

// powerLoss simulates a power failure at a chosen operation of a disk.
type powerLoss struct {
	at   atomic.Int64 // operations until then
	seed uint64
	left chan *vfstest.Crash
}

func lossOf(disk *vfstest.Crash) *powerLoss {
	l := &powerLoss{left: make(chan *vfstest.Crash, 1)}
	disk.Before = func(vfstest.Op, string) {
		if l.at.Add(-1) == 0 {
			l.left <- disk.PowerLoss(l.seed)
		}
	}
	return l
}

// moveUntilLoss moves messages in transactions, and returns the disk after a power loss at a moment that may lie in the
// middle of one.
func moveUntilLoss(b *bench, loss *powerLoss, rng *rand.Rand) *vfstest.Crash {
	b.Helper()
	p := b.publisher(message.AMQP091)
	loss.seed = rng.Uint64()
	loss.at.Store(1 + rng.Int64N(60))
	getters := make(map[string]*hub.Consumer)
	for _, n := range txQueues {
		getters[n] = b.consume(n, newSink(), hub.ConsumerOptions{Passive: true})
	}
	for {
		select {
		case left := <-loss.left:
			return left
		default:
		}
		var settled []hub.Settlement
		for range 1 + rng.IntN(3) {
			from := getters[txQueues[rng.IntN(len(txQueues))]]
			d, _, ok := from.Get()
			if !ok {
				continue
			}
			settled = append(settled, hub.Settlement{Consumer: from, Outcome: queue.Accept, Ranges: []hub.Range{{From: d.Tag, To: d.Tag}}})
			p.put(txQueues[rng.IntN(len(txQueues))], durable(string(d.Message.Payload)))
		}
		if err := p.Commit(settled); err != nil {
			b.Fatal(err)
		}
	}
}

func TestTransactionReachesASubscriberOfQoS0(t *testing.T) {
	const n = 1200
	for _, clean := range []bool{true, false} {
		onEveryTopology(t, func(b *bench) {
			got := newSink()
			s, _ := b.session("subscriber", clean, got)
			b.subscribes(s, "t", 0)
			p := b.publisher(message.AMQP091)
			route, err := p.Route([]byte("amq.topic"), []byte("t"))
			check(b.T, err)
			for _, body := range numbered(n) {
				m := durable(body)
				m.Exchange, m.Key, m.Encoding = route.Exchange, route.Key, message.AMQP091
				_, err := p.Publish(route, &m, nil, 0)
				check(b.T, err)
			}
			check(b.T, errors.Join(p.Hold(), p.Commit(nil)))
			time.Sleep(time.Second)
			if all := got.all(); !slices.Equal(all, numbered(n)) {
				b.Errorf("got %d of %d messages", len(all), n)
			}
		})
	}
}
