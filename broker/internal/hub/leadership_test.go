package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// lead makes a node the leader of all groups, and returns a client of it.
func (c *trio) lead(node int) *bench {
	c.Helper()
	for i, h := range c.hubs {
		h.Node().HandOver(i != node)
	}
	time.Sleep(handOverTime)
	c.await("the transfer", func() bool {
		return c.hubs[node].LeadsAll()
	})
	return c.guest(node)
}

// TestTimersMoveWithTheLeader: what is due while the leader is away happens once, on the next one.
func TestTimersMoveWithTheLeader(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		const due = 30 * time.Second
		b := c.lead(0)
		b.queue("out", object.QueueSpec{Durable: true})
		b.queue("in", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-message-ttl": due.Milliseconds(), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "out",
		}})
		p, m := b.publisher(message.MQTT), retained(1, "expires")
		m.Expiry = time.Now().Add(due).UnixMilli()
		p.send("amq.topic", "t", m)
		p.settle()
		p = b.publisher(message.AMQP091)
		p.send("", "in", durable("dead"))
		p.later(due, "", "out", durable("delayed"))
		p.settle()
		s, _, err := b.host.OpenSession(c.Context(), hub.SessionOptions{ClientID: "client", Expiry: 30, Access: b.access, Sink: newSink()})
		check(c.T, errors.Join(err, leave(s)))
		time.Sleep(time.Second)
		c.isolate(0)
		c.network.Cut(hubtest.Address(1), hubtest.Address(2))
		before := c.guest(1).host.Contents()
		if time.Sleep(2 * due); c.guest(1).host.Contents() != before || c.guest(1).host.Queues.Lookup("in").Stats().Ready != 1 {
			c.Error("a follower has changed its state")
		}
		c.network.Heal()
		b = c.lead(1)
		time.Sleep(due)
		bothDead := func(a, b string) bool { return a == "dead" && b == "dead" } // a leader in between may publish it too
		if got := slices.Sorted(slices.Values(b.bodies("out"))); !slices.Equal(slices.CompactFunc(got, bothDead), []string{"dead", "delayed"}) {
			c.Errorf("%q came", got)
		}
		for i := range c.hubs {
			if got := c.guest(i).host.Contents(); got != "0 0 0" {
				c.Errorf("node %d has sessions, retained and delayed messages: %s", i, got)
			}
		}
	})
}

// TestUnreadableMessagesComeFromAPeer: the leader's disk fails to give a body.
func TestUnreadableMessagesComeFromAPeer(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute} {
		t.Run(fmt.Sprint("delayed by ", delay), func(t *testing.T) {
			disk := vfstest.NewFaulty(vfs.NewMemory())
			withTrio(t, func(*testing.T) vfs.FS { return disk }, func(c *trio) {
				c.lead(1).queue("q", object.QueueSpec{Durable: true})
				p := c.guest(1).publisher(message.AMQP091)
				p.Delay(delay)
				p.send("", "q", durable("repaired"))
				p.settle()
				b, got := c.lead(0), newSink()
				disk.Inject(vfstest.Fault{Op: vfstest.OpRead, Times: 1, Err: syscall.EIO})
				b.consume("q", got, hub.ConsumerOptions{})
				time.Sleep(delay)
				if synctest.Wait(); delay == 0 && len(got.bodies) > 0 {
					c.Fatal("the read did not fail")
				}
				got.expect(c.T, "repaired")
			})
		})
	}
}

// TestNewLeaderWaitsForItsCatalogue: the node has not heard of a queue and a virtual host whose data its shards have.
func TestNewLeaderWaitsForItsCatalogue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, 1, func(text string) { t.Error(text) })
		first, next := f.nodes[0], f.nodes[1]
		f.lead(first)
		f.starved.Store(&replica{hubtest.Address(next.number), 0})
		first.queue("new", object.QueueSpec{Durable: true})
		p := first.publisher(message.AMQP091)
		p.send("", "new", durable("kept"))
		p.settle()
		first.tenant("")
		first.inhabit()
		want, err := first.hub.VirtualHost("tenant")
		check(t, err)
		contents := want.Contents()

		next.hub.FeignLease()
		f.gatherAt(next)
		hubtest.Patience.Until(t, "the next node leads a shard", func() bool { return next.hub.Groups()[1].Leads })
		time.Sleep(5 * time.Second)
		f.heal()
		hubtest.Patience.Until(t, "the next node leads", next.hub.LeadsAll)
		if got := next.bodies("new"); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("the queue has %q", got)
		}
		got, err := next.hub.VirtualHost("tenant")
		if check(t, err); got.Contents() != contents {
			t.Errorf("the virtual host has %s, want %s", got.Contents(), contents)
		}
		f.clients.Wait()
	})
}
