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
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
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
		b := openWith(t, hub.Options{Config: c, Formats: formats})
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead", "x-message-ttl": 1000,
		}})
		const n = 3000
		b.sendAll("q", numbered(n)...)
		time.Sleep(2 * time.Second)
		_, err := b.host.Queues.Delete(t.Context(), b.access, "q", 0, false, false)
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

func TestDefaultDeadLetterQueueLeavesFailedMessagesAtTheirQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Dialect = "activemq"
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

func (b *bench) expectPending(name string, want int) {
	b.Helper()
	time.Sleep(5 * time.Second)
	if got := b.host.Queues.LookupAny(name).Metrics().DeadLetters; got != want {
		b.Errorf("%d dead letters are pending at %s, want %d", got, name, want)
	}
}

// withTransientQueue runs a test for a transient queue: on a standalone node, and on another node than the publisher's.
func withTransientQueue(t *testing.T, arguments object.Arguments, test func(home, publishing *bench)) {
	t.Run("standalone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			b.queue("q", object.QueueSpec{Arguments: arguments})
			test(b, b)
		})
	})
	t.Run("three", func(t *testing.T) {
		withMembers(t, 3, func(f *failover) {
			home := f.nodes[2].bench
			_, err := home.host.Queues.Declare(home.Context(), home.access, hub.QueueDeclaration{
				Name: "q", Spec: object.QueueSpec{Arguments: arguments}, Exclusive: true, Origin: 1,
			})
			check(home.T, err)
			test(home, f.nodes[1].bench)
		})
	})
}

func TestFullTransientQueueKeepsDueMessages(t *testing.T) {
	withTransientQueue(t, one, func(home, publishing *bench) {
		p := publishing.publisher(message.AMQP091)
		for i, body := range numbered(3) {
			p.later(time.Duration(i+1)*time.Second, "", "q", durable(body))
		}
		p.settle()
		home.expectPending("q", 2)
		work := home.host.Queues.LookupAny("q").Work()
		if n, err := work.ReleasePending(home.Context(), false); n != 0 || err == nil {
			home.Errorf("%d messages have returned to a full queue: %v", n, err)
		}
		var got []string
		for range 3 {
			got = append(got, home.holds("q")...)
			work.ReleasePending(home.Context(), false) //nolint:errcheck // there is room for only one
		}
		if !slices.Equal(got, numbered(3)) {
			home.Errorf("got %q", got)
		}
	})
}

func TestTransientQueueKeepsMessagesOfAFailedFilter(t *testing.T) {
	withTransientQueue(t, nil, func(home, publishing *bench) {
		failing := hub.Binding{Source: "amq.direct", Destination: "q", Arguments: object.Arguments{object.FilterSQL: "body / 2 = 1"}, Origin: 1}
		check(home.T, home.host.Exchanges.Bind(home.Context(), home.access, failing))
		p := publishing.publisher(message.AMQP091)
		route, err := p.Route([]byte("amq.direct"), nil)
		check(home.T, err)
		_, err = p.Publish(route, &message.Message{Exchange: route.Exchange, Encoding: message.AMQP091, Payload: []byte("x")}, nil, 0)
		check(home.T, errors.Join(err, p.Hold(), p.Commit(nil)))
		home.expectPending("q", 1)

		const n = 30
		for range n {
			p.send("amq.direct", "", durable(strings.Repeat("x", 100<<10)))
		}
		refused := len(p.settle())
		if refused == 0 || refused == n {
			home.Errorf("%d of %d messages are refused", refused, n)
		}
		home.expectPending("q", 1+n-refused)
	})
}

// The log has a due message from its confirmation until the dead-letter exchange has taken it.
func TestRefusedDueMessageOutlastsACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, crashed := vfstest.NewCrash(), make(chan struct{})
		formats := deadLetterFormats{convert: func(m *message.Message, _ hub.Death) hub.Dead {
			<-crashed
			return hub.Dead{Message: m}
		}}
		b := openWith(t, hub.Options{Config: small(), FS: disk, Formats: formats})
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-max-length": int64(1), "x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead",
		}})
		b.sendAll("q", "first")
		p := b.publisher(message.AMQP091)
		p.later(time.Second, "", "q", durable("due"))
		p.settle()
		time.Sleep(5 * time.Second)
		image := disk.Durable()
		close(crashed)
		time.Sleep(time.Second)
		if got := b.holds("dead"); !slices.Equal(got, []string{"due"}) || b.ready("q") != 1 {
			t.Errorf("the dead letters are %q, and %d messages wait", got, b.ready("q"))
		}
		b.close()
		b = open(t, image, small())
		if got := append(b.holds("q"), b.holds("dead")...); !slices.Equal(got, []string{"first", "due"}) {
			t.Errorf("after the crash: %q", got)
		}
	})
}
