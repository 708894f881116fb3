package hub_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	fates "github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// onEveryTopology runs a test on a standalone node, and through the last node of a cluster of three.
func onEveryTopology(t *testing.T, test func(*bench)) {
	t.Run("standalone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(open(t, vfs.NewMemory(), small())) })
	})
	t.Run("three", func(t *testing.T) {
		withMembers(t, 3, func(f *failover) { test(f.nodes[2].bench) })
	})
}

// settleNext settles the next message of a queue.
func (b *bench) settleNext(name string, o queue.Outcome) {
	b.Helper()
	c := b.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	defer c.Close()
	d, _, ok := c.Get()
	if !ok {
		b.Fatalf("queue %s is empty", name)
	}
	c.Settle(o, hub.Range{From: d.Tag, To: d.Tag})
}

func describeFates(counts fates.Counts) string {
	var parts []string
	for f, n := range counts {
		if n > 0 {
			parts = append(parts, fmt.Sprint(fates.Fate(f), " ", n))
		}
	}
	return strings.Join(parts, ", ")
}

func (b *bench) expectFates(name, want string) {
	b.Helper()
	time.Sleep(2 * time.Second) // for the log, and for the counts of other nodes
	if got := describeFates(b.host.Queues.LookupAny(name).Metrics().Fates); got != want {
		b.Errorf("fates of %s: %q, want %q", name, got, want)
	}
}

func numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, strconv.Itoa(i))
	}
	return bodies
}

// meetFates has messages leave the queue q, which holds at most five, in many ways.
func (b *bench) meetFates(send func(body string) message.Message) (want string) {
	b.Helper()
	p := b.publisher(message.AMQP091)
	for _, body := range numbered(8) {
		p.send("", "q", send(body))
	}
	p.settle()
	for _, o := range []queue.Outcome{queue.Accept, queue.Reject, queue.AcceptPassedOn, queue.AcceptFiltered} {
		b.settleNext("q", o)
	}
	_, err := b.host.Queues.Lookup("q").Purge()
	check(b.T, err)
	brief := send("brief")
	brief.Expiry = time.Now().Add(time.Second).UnixMilli()
	p.send("", "q", brief)
	p.send("", "q", send("committed"))
	p.settle()
	time.Sleep(2 * time.Second)
	c := b.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
	defer c.Close()
	d, _, _ := c.Get()
	for _, name := range txQueues { // so that the transaction has several parts
		b.queue(name, object.QueueSpec{Durable: true})
		p.send("", name, durable("beside"))
	}
	check(b.T, p.Commit([]hub.Settlement{{Consumer: c, Outcome: queue.Accept, Ranges: []hub.Range{{From: d.Tag, To: d.Tag}}}}))
	return "acknowledged 2, expired 1, overflowed 3, rejected 1, purged 1, passed_on 1, filtered 1"
}

var atMostFive = object.Arguments{"x-max-length": int64(5)}

func TestEveryMessageHasOneFate(t *testing.T) {
	for _, durableQueue := range []bool{true, false} {
		for _, send := range []func(string) message.Message{durable, transientDelay} {
			onEveryTopology(t, func(b *bench) {
				b.queue("q", object.QueueSpec{Durable: durableQueue, Arguments: atMostFive})
				b.expectFates("q", b.meetFates(send))
			})
		}
	}
}

func TestFatesOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory()
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true, Arguments: atMostFive})
		want := b.meetFates(durable)
		b = b.reopen(disk)
		b.expectFates("q", want)
		b.hub.Storage().Checkpoint()
		b.reopen(disk).expectFates("q", want)
	})
}

func TestFatesCountOnceThroughChangesOfLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].queue("q", object.QueueSpec{Durable: true, Arguments: atMostFive})
		for i := range 6 {
			f.nodes[i%3].sendAll("q", numbered(10)...)
			f.moveQueue("q", f.nodes[(i+1)%3])
		}
		var total uint64
		for _, n := range f.nodes {
			n.expectFates("q", "overflowed 55")
			total += n.hub.Stats().Fates[fates.Overflowed].Load()
		}
		if total != 55 {
			f.Errorf("the nodes count %d in all", total)
		}
	})
}

func TestFatesOfAnExclusiveQueueOnAnotherNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		_, err := f.nodes[0].host.Queues.Declare(f.Context(), f.nodes[0].access,
			hub.QueueDeclaration{Name: "q", Exclusive: true, Origin: 1, Spec: object.QueueSpec{Arguments: atMostFive}})
		check(f.T, err)
		f.nodes[1].sendAll("q", numbered(7)...)
		f.nodes[2].expectFates("q", "overflowed 2")
	})
}

func TestMessagesEndWithTheirQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		for name, isDurable := range map[string]bool{"durable": true, "transient": false} {
			b.queue(name, object.QueueSpec{Durable: isDurable})
			b.sendAll(name, "a", "b")
			_, err := b.host.Queues.Delete(t.Context(), b.access, name, 0, false, false)
			check(t, err)
		}
		if n := b.hub.Stats().Fates[fates.Ended].Load(); n != 4 {
			t.Errorf("%d messages have ended", n)
		}
	})
}

func TestScheduledMessageHasOneFate(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.Scheduling: true}})
		b.sendAll("q", dueIn(time.Second, "later"))
		b.expectFates("q", "")
		b.settleNext("q", queue.Accept)
		b.expectFates("q", "acknowledged 1")
	})
}
