package amqp091_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestQosAndConsume: the limit of a consumer is that of the last basic.qos before it; that of the channel holds for all consumers,
// those that there are already included.
func TestQosAndConsume(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	for _, x := range []struct {
		name          string
		before, after int // prefetch_count around basic.consume; -1 is no basic.qos
		global        bool
		want          int // deliveries that the consumer holds of five messages
	}{
		{"consumer, before", 2, -1, false, 2},
		{"consumer, after", 2, 4, false, 2},
		{"consumer, only after", -1, 4, false, 5},
		{"channel, before", 2, -1, true, 2},
		{"channel, raised after", 2, 4, true, 4},
		{"channel, only after", -1, 3, true, 3},
		{"channel, ended after", 2, 0, true, 5},
	} {
		t.Run(x.name, func(t *testing.T) {
			_, consumes := b.client()
			must(ch.QueueDeclare("q", false, false, false, false, nil))
			if x.before >= 0 {
				check(t, consumes.Qos(x.before, 0, x.global))
			}
			from := must(consumes.Consume("q", "", false, false, false, false, nil))
			if x.after >= 0 {
				check(t, consumes.Qos(x.after, 0, x.global))
			}
			for range 5 {
				check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{}))
			}
			for range x.want {
				receive(t, "delivery", from)
			}
			if q := must(ch.QueueDeclarePassive("q", false, false, false, false, nil)); q.Messages != 5-x.want {
				t.Errorf("%d messages wait, want %d", q.Messages, 5-x.want)
			}
			must(ch.QueueDelete("q", false, false, false))
		})
	}
}

// TestQosOfConsumerEndsThatOfChannel: a consumer that waits for the limit of its channel continues.
func TestQosOfConsumerEndsThatOfChannel(t *testing.T) {
	_, ch := start(t, defaults()).client()
	must(ch.QueueDeclare("q", false, false, false, false, nil))
	check(t, ch.Qos(1, 0, true))
	from := must(ch.Consume("q", "", false, false, false, false, nil))
	for range 3 {
		check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{}))
	}
	receive(t, "delivery", from)
	check(t, ch.Qos(10, 0, false))
	receive(t, "second delivery", from)
	receive(t, "third delivery", from)
}
