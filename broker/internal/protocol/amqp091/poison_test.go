package amqp091_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// fail takes the message of a queue on a connection of its own, and lets a function end the delivery without accepting it. It
// returns the message's x-delivery-count.
func (b *broker) fail(queue string, end func(*amqp.Connection, *amqp.Channel, amqp.Delivery) error) int64 {
	b.Helper()
	conn, ch := b.client()
	defer conn.Close() //nolint:errcheck // may be closed
	d := receive(b, "delivery", must(ch.Consume(queue, "c", false, false, false, false, nil)))
	check(b, ch.Cancel("c", false)) // it is not given again to this one
	check(b, end(conn, ch, d))
	count, _ := d.Headers["x-delivery-count"].(int64)
	return count
}

// The ends of a delivery that count.
var failures = map[string]func(*amqp.Connection, *amqp.Channel, amqp.Delivery) error{
	"connection": func(c *amqp.Connection, _ *amqp.Channel, _ amqp.Delivery) error { return c.Close() },
	"channel":    func(_ *amqp.Connection, ch *amqp.Channel, _ amqp.Delivery) error { return ch.Close() },
	"nack":       func(_ *amqp.Connection, _ *amqp.Channel, d amqp.Delivery) error { return d.Nack(false, true) },
	"reject":     func(_ *amqp.Connection, _ *amqp.Channel, d amqp.Delivery) error { return d.Reject(true) },
}

// TestDeliveryLimit: a message that lets its consumers fail is dead-lettered when it came back more often than its queue allows.
func TestDeliveryLimit(t *testing.T) {
	b := start(t, defaults())
	policy := func(name string, limit int) {
		b.apply(policyObject(object.KindPolicy, name, object.PolicySpec{Pattern: "^" + name + "$", ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"delivery-limit": int64(limit)}}))
	}
	policy("lower", 1)
	policy("higher", 30)
	policy("none", -1)
	_, ch := b.client()
	dead := must(ch.QueueDeclare("dead", true, false, false, false, nil)).Name
	for name, x := range map[string]struct {
		durable   bool
		arguments amqp.Table
		limit     int64 // -1 is none
	}{
		"quorum":              {true, amqp.Table{"x-queue-type": "quorum"}, 20},
		"quorum with its own": {true, amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(2)}, 2},
		"quorum without":      {true, amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(-1)}, -1},
		"lower":               {true, amqp.Table{"x-queue-type": "quorum"}, 1},
		"higher":              {true, amqp.Table{"x-queue-type": "quorum"}, 30},
		"none":                {true, amqp.Table{"x-queue-type": "quorum"}, -1},
		"classic":             {true, amqp.Table{"x-delivery-limit": int32(0)}, 0},
		"transient":           {false, amqp.Table{"x-delivery-limit": int32(1)}, 1},
		"classic without":     {true, amqp.Table{}, -1},
	} {
		t.Run(name, func(t *testing.T) {
			x.arguments["x-dead-letter-exchange"], x.arguments["x-dead-letter-routing-key"] = "", dead
			q := must(ch.QueueDeclare(name, x.durable, false, false, false, x.arguments)).Name
			check(t, ch.PublishWithContext(t.Context(), "", q, false, false, amqp.Publishing{DeliveryMode: 2}))
			for n := int64(0); n <= x.limit || x.limit < 0 && n < 40; n++ {
				want := n
				if name == "classic without" {
					want = 0 // such a queue does not count
				}
				how := []string{"connection", "channel", "nack", "reject"}[n%4]
				if count := b.fail(q, failures[how]); count != want {
					t.Fatalf("delivery %d reports that the message came back %d times", n+1, count)
				}
			}
			if x.limit < 0 {
				receive(t, "message", must(ch.Consume(q, "", true, false, false, false, nil)))
				return
			}
			deaths, _ := receive(t, "dead message", must(ch.Consume(dead, q, true, false, false, false, nil))).Headers["x-death"].([]any)
			if len(deaths) != 1 || deaths[0].(amqp.Table)["reason"] != "delivery_limit" {
				t.Errorf("deaths %v", deaths)
			}
			check(t, ch.Cancel(q, false))
		})
	}
}

// TestDeliveryCountOutlivesRestart: a stop of the broker does not count, and the earlier count is in the log.
func TestDeliveryCountOutlivesRestart(t *testing.T) {
	disk := vfstest.NewCrash()
	b := startOn(t, defaults(), disk)
	_, ch := b.client()
	must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-queue-type": "quorum"}))
	check(t, ch.Confirm(false))
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, 2))
	check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{DeliveryMode: 2}))
	receive(t, "confirm", confirms)
	for n := range int64(3) {
		if count := b.fail("q", failures["connection"]); count != n {
			t.Fatalf("delivery %d reports that the message came back %d times", n+1, count)
		}
	}
	_, other := b.client()
	receive(t, "delivery", must(other.Consume("q", "", false, false, false, false, nil)))
	check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{DeliveryMode: 2}))
	receive(t, "confirm", confirms) // the returns are in the log before it
	killed := startOn(t, defaults(), disk.PowerLoss(1))
	if count := killed.fail("q", failures["connection"]); count != 3 {
		t.Errorf("after a loss of power the message came back %d times", count)
	}
	b.stop()
	b = startOn(t, defaults(), disk)
	if count := b.fail("q", failures["connection"]); count != 3 {
		t.Errorf("after a stop the message came back %d times", count)
	}
}

// TestSingleActiveConsumer: a consumer of higher priority takes over when the active one has settled its deliveries, and not before.
func TestSingleActiveConsumer(t *testing.T) {
	for name, durable := range map[string]bool{"durable": true, "transient": false} {
		t.Run(name, func(t *testing.T) {
			b := start(t, defaults())
			_, ch := b.client()
			must(ch.QueueDeclare("q", durable, false, false, false, amqp.Table{"x-single-active-consumer": true}))
			send := func(body string) {
				t.Helper()
				check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{DeliveryMode: 2, Body: []byte(body)}))
			}
			next := func(from <-chan amqp.Delivery, body string) amqp.Delivery {
				t.Helper()
				d := receive(t, "delivery", from)
				if string(d.Body) != body {
					t.Fatalf("got %q, want %q", d.Body, body)
				}
				return d
			}
			low := must(ch.Consume("q", "low", false, false, false, false, nil))
			send("a")
			a := next(low, "a")
			_, other := b.client()
			high := must(other.Consume("q", "high", false, false, false, false, amqp.Table{"x-priority": int32(5)}))
			send("b")
			if got := must(ch.QueueDeclarePassive("q", durable, false, false, false, nil)); got.Messages != 1 || len(low)+len(high) > 0 {
				t.Errorf("%d messages wait, and a consumer has the next one: %t", got.Messages, len(low)+len(high) > 0)
			}
			check(t, a.Ack(false))
			check(t, next(high, "b").Ack(false))
			send("c")
			next(high, "c")
			check(t, other.Close())
			if !next(low, "c").Redelivered {
				t.Error("the message that the lost consumer held is not marked")
			}
		})
	}
}
