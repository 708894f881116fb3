package amqp091_test

import (
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestDurations: ten years are the longest duration, and the types with which clients write numbers make no difference.
func TestDurations(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	for _, name := range []string{"x-message-ttl", "x-expires"} {
		must(ch.QueueDeclare(name, true, false, false, false, amqp.Table{name: int64(object.MaxMillis)}))
		expectClose(t, b, name, 406, func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("longer", true, false, false, false, amqp.Table{name: int64(object.MaxMillis + 1)})
			return err
		})
	}
	for _, n := range []any{byte(100), int8(100), int16(100), int32(100), int64(100), float64(100)} {
		must(ch.QueueDeclare("typed", true, false, false, false, amqp.Table{"x-message-ttl": n, "x-max-length": n}))
	}
	publish := func(ch *amqp.Channel, ms int64) error {
		return ch.PublishWithContext(t.Context(), "", "x-expires", false, false, amqp.Publishing{Expiration: strconv.FormatInt(ms, 10)})
	}
	check(t, publish(ch, object.MaxMillis))
	if m, ok, err := ch.Get("x-expires", true); err != nil || !ok || m.Expiration != strconv.FormatInt(object.MaxMillis, 10) {
		t.Errorf("a message that expires in ten years: %v %v %q", err, ok, m.Expiration)
	}
	expectClose(t, b, "invalid expiration", 406, func(ch *amqp.Channel) error {
		check(t, publish(ch, object.MaxMillis+1))
		_, _, err := ch.Get("x-expires", true)
		return err
	})
}
