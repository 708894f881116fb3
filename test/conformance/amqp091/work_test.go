package amqp091_test

import (
	"regexp"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWorkQueue: a duplicate is dropped, a delivery shows its lock, a requeued message waits, and a dead letter shows its reason.
func TestWorkQueue(t *testing.T) {
	const delay = 150 * time.Millisecond
	_, ch := start(t).channel()
	declare(t, ch, "jobs", true, amqp.Table{
		"x-delayed-retry-type": "failed", "x-delayed-retry-min": delay.Milliseconds(), "x-duplicate-window": 60_000,
		"x-lock-duration": 60_000, "x-dead-letter-queue": true,
	})
	check(t, ch.Confirm(false))
	for _, m := range [][2]string{{"a", "first"}, {"a", "duplicate"}, {"b", "second"}} {
		publish(t, ch, "", "jobs", amqp.Publishing{Headers: amqp.Table{"_AMQ_DUPL_ID": m[0], "x-lock-token": "forged"}, Body: []byte(m[1])})
	}
	check(t, ch.Qos(1, 0, false))
	deliveries, err := ch.Consume("jobs", "", false, false, false, false, nil)
	check(t, err)

	first := receive(t, "the first message", deliveries)
	token, _ := first.Headers["x-lock-token"].(string)
	until, _ := first.Headers["x-locked-until"].(int64)
	if !regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`).MatchString(token) || time.Until(time.UnixMilli(until)).Round(time.Minute) != time.Minute {
		t.Errorf("the lock is %v", first.Headers)
	}
	returned := time.Now()
	check(t, first.Nack(false, true))
	second := receive(t, "the second message", deliveries)
	check(t, second.Ack(false))
	again := receive(t, "the retry", deliveries)
	if waited := time.Since(returned); string(second.Body) != "second" || string(again.Body) != "first" || waited < delay-time.Millisecond {
		t.Errorf("got %s, and %s after %v", second.Body, again.Body, waited)
	}

	check(t, again.Reject(false))
	dead, err := ch.Consume("jobs/$DeadLetterQueue", "", true, false, false, false, nil)
	check(t, err)
	if d := receive(t, "the dead letter", dead); d.Headers["x-last-death-reason"] != "rejected" || d.Headers["x-delivery-count"] == nil {
		t.Errorf("the dead letter has %v", d.Headers)
	}
}
