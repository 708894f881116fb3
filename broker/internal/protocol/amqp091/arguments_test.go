package amqp091_test

import (
	"math"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// host makes a virtual host and returns a channel in it.
func (b *broker) host(name string, spec object.VirtualHostSpec) *amqp.Channel {
	b.Helper()
	b.apply(must(object.New(object.KindVirtualHost, "", name, spec)))
	conn, err := amqp.DialConfig("amqp://guest:guest@"+b.address, amqp.Config{Vhost: name})
	check(b, err)
	b.Cleanup(func() { conn.Close() }) //nolint:errcheck // at the end
	return must(conn.Channel())
}

// TestEquivalentDeclarations: applications declare a queue again in other words, and with arguments of other brokers.
func TestEquivalentDeclarations(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	for _, arguments := range []amqp.Table{
		nil, {"x-queue-type": "classic"}, {"x-ha-policy": "all"}, {"x-ha-policy": "nodes", "x-team": int32(4)}, nil,
	} {
		for _, name := range []string{"q", "new"} {
			if _, err := ch.QueueDeclare(name, true, false, false, false, arguments); err != nil {
				t.Fatalf("queue %s with %v: %v", name, arguments, err)
			}
		}
		must(ch.QueueDelete("new", false, false, false))
		check(t, ch.ExchangeDeclare("x", "direct", true, false, false, false, arguments))
		check(t, ch.ExchangeDeclare("transient", "direct", false, false, false, false, arguments))
	}
	for _, durable := range []bool{true, false, true} {
		must(ch.QueueDeclare("exclusive", durable, false, true, false, nil))
	}
	for _, arguments := range []amqp.Table{{"x-queue-type": "quorum"}, {"x-queue-type": "stream"}, {"x-max-length": 5}} {
		expectClose(t, b, "PRECONDITION_FAILED", 406, func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("q", true, false, false, false, arguments)
			return err
		})
	}
}

// TestStrictArguments: misspelt arguments can be refused.
func TestStrictArguments(t *testing.T) {
	c := defaults()
	c.AMQP.StrictArguments = true
	b := start(t, c)
	for _, durable := range []bool{true, false} {
		expectClose(t, b, "argument \"x-max-lenght\" is not supported", 406, func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("q", durable, false, false, false, amqp.Table{"x-max-lenght": 5})
			return err
		})
		expectClose(t, b, "argument \"x-team\" of exchanges is not supported", 406, func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare("x", "direct", durable, false, false, false, amqp.Table{"x-team": "blue"})
		})
	}
}

// TestDefaultQueueType: clients that name no type get the virtual host's, and declare their queues again.
func TestDefaultQueueType(t *testing.T) {
	b := start(t, defaults())
	ch := b.host("jobs", object.VirtualHostSpec{DefaultQueueType: object.QueueQuorum})
	must(ch.QueueDeclare("old", true, false, false, false, amqp.Table{"x-queue-type": "classic"}))
	for range 2 {
		must(ch.QueueDeclare("q", true, false, false, false, nil))
		must(ch.QueueDeclare("old", true, false, false, false, nil))
		must(ch.QueueDeclare("short", false, true, false, false, nil))
		must(ch.QueueDeclare("mine", true, false, true, false, nil))
	}
	must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-queue-type": "quorum"}))
	host := must(b.hub.VirtualHost("jobs"))
	for name, want := range map[string]any{"q": "quorum", "old": "classic", "short": nil} {
		if got := must(host.Queues.Get(name, 0)).Spec().Arguments[object.QueueType]; got != want {
			t.Errorf("queue %s has the type %v, want %v", name, got, want)
		}
	}
}

// TestUncomparedArguments: a redeclaration may differ in arguments of other types, and changes nothing.
func TestUncomparedArguments(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	for _, x := range []struct{ kind, ignored, compared string }{
		{"classic", "x-delivery-limit", "x-max-priority"},
		{"quorum", "x-max-priority", "x-delivery-limit"},
	} {
		must(ch.QueueDeclare(x.kind, true, false, false, false, amqp.Table{"x-queue-type": x.kind}))
		must(ch.QueueDeclare(x.kind, true, false, false, false, amqp.Table{"x-queue-type": x.kind, x.ignored: 3, "x-consumer-timeout": 60000}))
		if got := must(must(b.hub.VirtualHost("/")).Queues.Get(x.kind, 0)).Spec().Arguments; len(got) != 1 {
			t.Errorf("the arguments became %v", got)
		}
		expectClose(t, b, x.compared, 406, func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare(x.kind, true, false, false, false, amqp.Table{"x-queue-type": x.kind, x.compared: 3})
			return err
		})
	}
	check(t, ch.ExchangeDeclare("x", "direct", true, false, false, false, nil))
	check(t, ch.ExchangeDeclare("x", "direct", true, false, false, false, amqp.Table{"hash-header": "h", "x-delayed-type": "topic"}))
	expectClose(t, b, "alternate-exchange", 406, func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare("x", "direct", true, false, false, false, amqp.Table{"alternate-exchange": "other"})
	})
}

// TestUnusualValues: values that RabbitMQ accepts have its meaning.
func TestUnusualValues(t *testing.T) {
	b := start(t, defaults())
	ch := b.host("jobs", object.VirtualHostSpec{DefaultQueueType: object.QueueQuorum})
	for range 2 {
		must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-queue-type": "undefined", "x-consumer-timeout": int64(math.MaxInt64)}))
	}
	check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{Expiration: "+500000"}))
	if d := receive(t, "delivery", must(ch.Consume("q", "", true, false, false, false, nil))); d.Expiration != "+500000" {
		t.Errorf("the expiration is %q", d.Expiration)
	}
	q := must(must(b.hub.VirtualHost("jobs")).Queues.Get("q", 0))
	if ms, _ := q.ConsumerTimeout(); ms != object.MaxMillis || q.Spec().Arguments[object.QueueType] != object.QueueQuorum {
		t.Errorf("the queue has a timeout of %d ms and the arguments %v", ms, q.Spec().Arguments)
	}
}
