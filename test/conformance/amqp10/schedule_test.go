package amqp10_test

import (
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	amqp091 "github.com/rabbitmq/amqp091-go"
)

// TestScheduledInQueue: a message for a later time is in its queue at once, and the address of dead letters finds the sub-queue.
func TestScheduledInQueue(t *testing.T) {
	p := start(t)
	admin := must(amqp091.Dial("amqp://guest:guest@" + p.address("amqp") + "/"))
	defer admin.Close() //nolint:errcheck // at the end
	ch := must(admin.Channel())
	must(ch.QueueDeclare("q", true, false, false, false, amqp091.Table{
		"x-scheduling": true, "x-dead-letter-queue": true, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "missing",
	}))
	_, session := p.session()
	sender := must(session.NewSender(p.soon(), "q", nil))
	send := func(annotations amqp.Annotations) {
		check(t, sender.Send(p.soon(), &amqp.Message{Data: [][]byte{{}}, Annotations: annotations}, nil))
	}
	later := time.Now().Add(time.Hour)
	send(amqp.Annotations{"x-opt-delivery-time": later.UnixMilli()})
	send(amqp.Annotations{"x-opt-scheduled-enqueue-time": later})
	send(amqp.Annotations{"x-opt-delivery-delay": time.Hour.Milliseconds()})
	if ready, purged := must(ch.QueueDeclarePassive("q", true, false, false, false, nil)).Messages, must(ch.QueuePurge("q", false)); ready != 0 || purged != 2 {
		t.Errorf("%d messages were ready and %d in the queue, want 0 and 2", ready, purged)
	}

	send(nil)
	receiver := must(session.NewReceiver(p.soon(), "q", nil))
	check(t, receiver.RejectMessage(p.soon(), must(receiver.Receive(p.soon(), nil)), nil))
	dead := must(must(session.NewReceiver(p.soon(), "q/$deadletterqueue", nil)).Receive(p.soon(), nil))
	if reason := dead.Annotations["x-last-death-reason"]; reason != "rejected" {
		t.Errorf("the reason is %v", reason)
	}
}
