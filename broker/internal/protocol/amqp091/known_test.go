package amqp091_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestKnownNamesAreRefused(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-message-deduplication": false}))
	expectClose(t, b, "use x-duplicate-window", 406, func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare("other", true, false, false, false, amqp.Table{"x-message-deduplication": true})
		return err
	})
	expectClose(t, b, "give the selector to a binding", 406, func(ch *amqp.Channel) error {
		_, err := ch.Consume("q", "", true, false, false, false, amqp.Table{"x-filter-jms-selector": "a = 1"})
		return err
	})
	check(t, ch.QueueBind("q", "", "amq.match", false, amqp.Table{"x-match": "any", "a": 1}))
	for _, exchange := range []string{"", "amq.match"} { // the second routes each message anew
		expectClose(t, b, "x-duplicate-window", 406, func(ch *amqp.Channel) error {
			check(t, ch.PublishWithContext(t.Context(), exchange, "q", false, false, amqp.Publishing{Headers: amqp.Table{"a": 1, "_AMQ_DUPL_ID": "1"}}))
			_, err := ch.QueueDeclarePassive("q", true, false, false, false, nil)
			return err
		})
	}
	if n := must(ch.QueueDeclarePassive("q", true, false, false, false, nil)).Messages; n != 0 {
		t.Errorf("the queue has %d refused messages", n)
	}
}

func TestPeekingUsesUpNoDeliveryLimit(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-delivery-limit": 0}))
	check(t, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{}))
	must(ch.QueueDeclarePassive("q", true, false, false, false, nil)) // behind the publish
	for range 2 {
		conn := must(amqp.Open(b.dial().conn, amqp.Config{
			SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "guest", Password: "guest"}}, Vhost: "/", Properties: amqp.Table{"turnstone.peek": true},
		}))
		if _, found, err := must(conn.Channel()).Get("q", false); !found {
			t.Fatalf("the message is gone: %v", err)
		}
		check(t, conn.Close())
	}
}
