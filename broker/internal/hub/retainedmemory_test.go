package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// reporting returns a publisher that is told of messages that were not retained, as in MQTT 5.
func (b *bench) reporting() *publisher {
	p := b.publisher(message.MQTT)
	p.Publisher = b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.MQTT, Confirmed: p.confirmed, ReportsUnretained: true})
	return p
}

func (b *bench) bytesOfKind(k budget.Kind) int64 { return b.hub.Budget().Kinds()[k].Bytes }

// loadedPayloads returns the payloads of all retained messages, and checks the size of each page.
func (b *bench) loadedPayloads() (payloads []string) {
	b.Helper()
	var page []*message.Message
	for at, more := (retain.Cursor{}), true; more; {
		page, at, more = b.host.Retained().Match("#", at, 1000)
		size := 0
		for _, m := range b.host.LoadRetained(page) {
			if size >= retain.PageBytes {
				b.Fatalf("a page goes on after %d bytes", size)
			}
			payloads, size = append(payloads, string(m.Payload)), size+m.Size()
		}
	}
	return payloads
}

func TestLargeRetainedMessagesStayOnDisk(t *testing.T) {
	disk := vfs.NewMemory()
	b := open(t, disk, small())
	p := b.publisher(message.MQTT)
	var want []string
	for i := range 20 {
		want = append(want, strings.Repeat(string(rune('a'+i)), 1+i%2*(200<<10)))
		p.send("amq.topic", fmt.Sprintf("t/%02d", i), retained(1, want[i]))
	}
	p.settle()
	for _, when := range []string{"at first", "after a replay", "after a checkpoint"} {
		if n := b.bytesOfKind(budget.Retained); n == 0 || n > 20*200 {
			t.Errorf("%s they take %d bytes of memory", when, n)
		}
		if !slices.Equal(b.loadedPayloads(), want) {
			t.Errorf("%s the payloads differ", when)
		}
		if when != "at first" {
			b.hub.Storage().Checkpoint()
		}
		b = b.reopen(disk)
	}
	page, _, _ := b.host.Retained().Match("#", retain.Cursor{}, 4)
	p = b.publisher(message.MQTT)
	for i, payload := range []string{"", "small", want[5], want[7]} {
		p.send("amq.topic", fmt.Sprintf("t/%02d", i), retained(1, payload))
	}
	p.settle()
	if page = b.host.LoadRetained(page); len(page) != 3 || string(page[0].Payload) != "small" || string(page[1].Payload) != want[5] || string(page[2].Payload) != want[7] {
		t.Errorf("a page that was loaded after a change has %d messages, or old ones", len(page))
	}
}

// Small messages leave the memory first. Then new topics are refused, while the others can be replaced and cleared.
func TestRetainedMessagesKeepToTheBudget(t *testing.T) {
	const topics = 100
	disk, c := vfs.NewMemory(), small()
	c.Limits.MemoryBudgetBytes = 1 << 20
	b := open(t, disk, c)
	p, payload := b.reporting(), strings.Repeat("x", 4000)
	for i := range topics {
		p.send("amq.topic", fmt.Sprint(i), retained(1, payload))
		if refused := p.settle(); len(refused) > 0 {
			t.Fatal(refused)
		}
	}
	for range 2 {
		if n := b.bytesOfKind(budget.Retained); n > c.Limits.MemoryBudgetBytes/6 || len(b.loadedPayloads()) != topics {
			t.Errorf("%d messages take %d bytes", len(b.loadedPayloads()), n)
		}
		b = b.reopen(disk)
	}
	long, p := strings.Repeat("t", 30_000), b.reporting()
	for i := 0; len(p.refused) == 0 && i < topics; i++ {
		p.send("amq.topic", fmt.Sprint(long, i), retained(1, "x"))
		p.Submit()
		p.await()
	}
	if len(p.refused) != 1 || !errors.Is(p.refused[0].Err, budget.ErrExhausted) {
		t.Fatalf("refused: %v", p.refused)
	}
	var all []string
	b.host.Retained().Each(func(topic string, _ retain.Position) { all = append(all, topic) })
	for _, payload := range []string{"larger", ""} {
		for _, topic := range all {
			p.send("amq.topic", topic, retained(1, payload))
			p.Submit()
			p.await()
		}
	}
	if n := b.bytesOfKind(budget.Retained); len(p.refused) != 1 || n != 0 {
		t.Errorf("%d messages were refused, and %d bytes are left", len(p.refused), n)
	}
}

func TestEveryNodeReportsTheLimitOfRetainedMessages(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		large := strings.Repeat("x", 5000)
		f.nodes[1].retain("kept", large)
		f.nodes[1].awaitVisible("kept")
		c := f.nodes[0].hub.Config()
		c.Limits.RetainedMessages = 1
		f.nodes[0].hub.Reconfigure(c)
		for _, n := range f.nodes {
			n.retain("unreported", "x")
			p := n.reporting()
			p.send("amq.topic", "reported", retained(1, "x"))
			if refused := p.settle(); len(refused) != 1 || errcode.CodeOf(refused[0].Err) != errcode.TooMany {
				t.Errorf("node %d refuses %v", n.number, refused)
			}
			if got := n.loadedPayloads(); !slices.Equal(got, []string{large}) {
				t.Errorf("node %d has %.20q", n.number, got)
			}
			if w := n.request("GET /v1/list/retained?vhost=/"); !strings.Contains(w.Body.String(), large[:100]) {
				t.Errorf("node %d lists %.200s", n.number, w.Body)
			}
		}
	})
}

func TestDelayedMessagesCountWithoutTheirBodies(t *testing.T) {
	disk := vfs.NewMemory()
	b := open(t, disk, small())
	b.queue("q", object.QueueSpec{Durable: true})
	before, p := b.bytesOfKind(budget.Backlog), b.publisher(message.AMQP091)
	for range 10 {
		p.later(time.Hour, "", "q", durable(strings.Repeat("x", 10_000)))
	}
	p.settle()
	for range 2 {
		if n := b.bytesOfKind(budget.Backlog) - before; n <= 0 || n > 2000 || b.hub.Storage().BodyBytes() != 0 {
			t.Errorf("the backlog takes %d bytes, and bodies %d", n, b.hub.Storage().BodyBytes())
		}
		b = b.reopen(disk)
	}
}

func TestDeletedVirtualHostReleasesItsRetainedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.tenant("")
		b.inhabit()
		v, err := b.hub.VirtualHost("tenant")
		check(t, err)
		b.tenant(object.DeleteAlways)
		synctest.Wait()
		if n, bytes := v.Retained().Len(), b.bytesOfKind(budget.Retained); n != 0 || bytes != 0 {
			t.Errorf("%d messages and %d bytes are left", n, bytes)
		}
		check(t, b.hub.Audit())
	})
}
