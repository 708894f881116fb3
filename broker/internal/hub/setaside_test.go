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
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// expectAside checks the messages in the sub-queue of a queue, each as its body and its reason.
func (b *bench) expectAside(name string, want ...string) {
	b.Helper()
	time.Sleep(5 * time.Second)
	var got []string
	if sub := b.host.Queues.LookupAny(name + object.DeadLetterSuffix); sub != nil {
		c := b.consume(sub.Name(), newSink(), hub.ConsumerOptions{Passive: true})
		defer c.Close()
		for d, _, ok := c.Get(); ok; d, _, ok = c.Get() {
			got = append(got, fmt.Sprint(string(d.Message.Payload), " ", queue.DeathReason(d.Priority)))
		}
	}
	if !slices.Equal(got, want) {
		b.Errorf("set aside at %s: %q, want %q", name, got, want)
	}
}

func TestOnlyAnExplicitDeliveryLimitDeletes(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		b.queue("implicit", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-queue-type": "quorum"}})
		b.queue("explicit", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-queue-type": "quorum", "x-delivery-limit": 20}})
		for _, name := range []string{"implicit", "explicit"} {
			b.sendAll(name, "poison")
			for range 21 {
				b.settleNext(name, queue.Requeue)
			}
		}
		b.expectAside("implicit", "poison delivery_limit")
		b.expectFates("implicit", "set_aside 1")
		b.expectAside("explicit")
		b.expectFates("explicit", "rejected 1")
	})
}

func TestOutcomeSetAsideDeletesNothing(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		b.queue("dead", object.QueueSpec{Durable: true})
		for name, arguments := range map[string]object.Arguments{
			"plain":      nil,
			"unroutable": {"x-dead-letter-exchange": "amq.direct", object.DeadLetterStrategy: object.AtMostOnce},
			"routed":     {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"},
		} {
			b.queue(name, object.QueueSpec{Durable: true, Arguments: arguments})
			b.sendAll(name, "x")
			b.settleNext(name, queue.SetAside)
		}
		b.expectAside("plain", "x failed")
		b.expectAside("unroutable", "x failed")
		b.expectFates("routed", "passed_on 1")
		b.expectFates("dead", "")
		if n := b.ready("dead"); n != 1 {
			b.Errorf("%d dead letters", n)
		}
	})
}

// By default a dead letter without a route is pending, and does not make the queue refuse messages as it does with at-least-once.
func TestDeadLettersWaitByDefault(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		onEveryTopology(t, func(b *bench) {
			b.queue("q", object.QueueSpec{Durable: isDurable, Arguments: object.Arguments{
				"x-dead-letter-exchange": "amq.fanout", "x-max-length": int64(1), "x-overflow": "reject-publish",
			}})
			for _, body := range numbered(3) {
				b.sendAll("q", body)
				b.reject("q")
				time.Sleep(time.Second)
			}
			b.expectFates("q", "")
			b.queue("dead", object.QueueSpec{Durable: true})
			b.bind("amq.fanout", "dead", "")
			time.Sleep(10 * time.Second)
			b.expectFates("q", "passed_on 3")
			if got := slices.Sorted(slices.Values(b.holds("dead"))); !slices.Equal(got, numbered(3)) {
				b.Errorf("got %q", got)
			}
		})
	}
}

func TestPendingDeadLettersOutlastTheirExchange(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		b.queue("q", object.QueueSpec{Durable: true})
		b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"dead-letter-exchange": "amq.fanout"}})
		b.sendAll("q", "x")
		b.reject("q")
		b.expectAside("q")
		b.apply(deletion(object.KindPolicy, "/", "p", object.DeleteAlways), false)
		b.expectAside("q", "x rejected")
	})
}

// The queue is deleted while its first dead letters are being converted, and only the log has the bodies of the others.
func TestDeadLettersOutlastTheirQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, deleted := small(), make(chan struct{})
		c.Limits.BodyCacheBytes = 1
		formats := deadLetterFormats{convert: func(m *message.Message, _ hub.Death) hub.Dead {
			<-deleted
			return hub.Dead{Message: m}
		}}
		h, err := hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "data", Logger: digests.Logger(t, t, nil), Formats: formats})
		check(t, err)
		b := &bench{T: t, hub: h}
		defer b.close()
		b.host, err = h.VirtualHost("/")
		check(t, err)
		b.access = b.login("guest", "", "/")
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead", "x-message-ttl": 1000,
		}})
		const n = 3000
		b.sendAll("q", numbered(n)...)
		time.Sleep(2 * time.Second)
		_, err = b.host.Queues.Delete(t.Context(), b.access, "q", 0, false, false)
		check(t, err)
		b.hub.Storage().Checkpoint()
		close(deleted)
		time.Sleep(time.Minute)
		if got := b.ready("dead"); got != n {
			t.Errorf("%d of %d dead letters have arrived", got, n)
		}
		check(t, b.hub.Audit())
	})
}

func TestDueMessagesAreSetAside(t *testing.T) {
	for _, send := range []func(string) message.Message{durable, transientDelay} {
		onEveryTopology(t, func(b *bench) {
			full := object.Arguments{"x-max-length": int64(1), "x-overflow": "reject-publish"}
			b.queue("full", object.QueueSpec{Durable: true, Arguments: full})
			b.queue("lossy", object.QueueSpec{Durable: true, Arguments: object.Arguments{
				"x-max-length": int64(0), "x-overflow": "reject-publish", object.DeadLetterStrategy: object.AtMostOnce,
			}})
			p := b.publisher(message.AMQP091)
			p.later(time.Second, "", "full", send("fits"))
			p.later(2*time.Second, "", "full", send("too many"))
			p.later(time.Second, "", "lossy", send("unwanted"))
			p.later(time.Second, "amq.direct", "nowhere", send("unrouted"))
			p.later(time.Second, "amq.topic", "unheard", send("no subscriber"))
			p.settle()
			b.expectAside("full", "too many maxlen")
			b.expectAside("lossy")
			b.expectAside(object.UnroutedQueue, "unrouted unroutable")
		})
	}
}

func TestMessagesAreSetAsideWhenARuleFails(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		for name, bindings := range map[string][]object.Arguments{
			"filter": {{object.FilterSQL: "body / 2 = 1"}, {object.FilterSQL: "body / 3 = 1"}},
			"action": {{object.ActionSQL: "SET body = body / 2"}},
			"served": {{object.FilterSQL: "body / 2 = 1"}, nil},
		} {
			b.queue(name, object.QueueSpec{Durable: true})
			for _, arguments := range bindings {
				check(b.T, b.host.Exchanges.Bind(b.Context(), b.access, hub.Binding{Source: "amq.direct", Destination: name, Key: "k", Arguments: arguments}))
			}
		}
		p := b.publisher(message.AMQP091)
		p.send("amq.direct", "k", durable("x"))
		p.settle()
		b.expectAside("filter", "x filter_failed")
		b.expectAside("action", "x filter_failed")
		b.expectAside("served")
	})
}

// The items that are published to a sub-queue and those that move there share the IDs of its queue, also after a restart.
func TestSubQueueOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory()
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true})
		check(t, b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: "amq.direct", Destination: "q", Arguments: object.Arguments{object.ActionSQL: "SET body = body / 2"}}))
		var want []string
		for round := range 4 {
			b.sendAll("q", "moved")
			b.settleNext("q", queue.SetAside)
			p := b.publisher(message.AMQP091)
			p.send("amq.direct", "", transientDelay("published"))
			p.settle()
			want = append(want, "moved failed", "published filter_failed")
			if round%2 == 1 {
				b.hub.Storage().Checkpoint()
			}
			b = b.reopen(disk)
			b.expectAside("q", want...)
		}
	})
}

func TestForwardingKeepsWhatHasNoRoute(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		const inbox = "news" + object.InboxSuffix
		news, _ := object.New(object.KindExchange, "/", "news", object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true})
		if _, err := b.hub.Apply(b.Context(), "", []object.Change{{Object: news}}, hub.ApplyOptions{}); err != nil {
			b.Fatal(err)
		}
		for name, exchange := range map[string]string{"direct": "amq.direct", "fanout": "amq.fanout", "topic": "amq.topic", inbox: "news"} {
			b.queue(name, object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ForwardExchange: exchange}})
			b.sendAll(name, "x")
		}
		b.expectAside("direct", "x forwarded")
		b.expectAside("fanout", "x forwarded")
		b.expectFates("topic", "filtered 1")
		b.expectFates(inbox, "filtered 1")
	})
}

func TestActiveMQLeavesFailedMessagesAtTheirQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.ActiveMQ.VirtualHosts = []string{"/"}
		b := open(t, vfs.NewMemory(), c)
		b.queue("q", object.QueueSpec{Durable: true})
		b.sendAll("q", "x")
		b.settleNext("q", queue.SetAside)
		b.expectAside("q", "x failed")
	})
}

// A connection reuses the bytes of a message when Publish has returned.
func TestMessageOfAFailedFilterHasItsOwnProperties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.queue("q", object.QueueSpec{Durable: true})
		check(t, b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: "amq.direct", Destination: "q", Arguments: object.Arguments{object.FilterSQL: "body / 2 = 1"}}))
		p, m := b.publisher(message.AMQP091), durable("x")
		m.Properties, m.Owned = []byte("first"), false
		p.send("amq.direct", "", m)
		p.settle()
		copy(m.Properties, "other")
		c := b.consume("q"+object.DeadLetterSuffix, newSink(), hub.ConsumerOptions{Passive: true})
		defer c.Close()
		if d, _, ok := c.Get(); !ok || string(d.Message.Properties) != "first" {
			t.Errorf("got %+v", d.Message)
		}
	})
}
