package amqp10_test

import (
	"strings"
	"testing"

	"github.com/Azure/go-amqp"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// TestQualifiedNames: ADDRESS::QUEUE is a queue that gets the messages sent to the address.
func TestQualifiedNames(t *testing.T) {
	b := start(t, defaults())
	_, s := b.client()
	send := func(address, text string, capabilities ...string) {
		t.Helper()
		sender := must(s.NewSender(soon(t), address, &amqp.SenderOptions{TargetCapabilities: capabilities}))
		check(t, sender.Send(soon(t), amqp.NewMessage([]byte(text)), nil))
		check(t, sender.Close(soon(t)))
	}
	receive := func(from *amqp.Receiver, texts ...string) {
		t.Helper()
		for _, text := range texts {
			m := must(from.Receive(soon(t), nil))
			if string(m.GetData()) != text {
				t.Errorf("%s: got %q, want %q", from.Address(), m.GetData(), text)
			}
			check(t, from.AcceptMessage(soon(t), m))
		}
	}
	one, two := must(s.NewReceiver(soon(t), "prices::one", nil)), must(s.NewReceiver(soon(t), "prices::two", &amqp.ReceiverOptions{SourceCapabilities: []string{"queue"}}))
	send("prices", "to the address")
	send("prices", "to the topic", "topic")
	send("prices::two", "to one queue")
	receive(one, "to the address", "to the topic")
	receive(two, "to the address", "to the topic", "to one queue")
	b.holds("one", 0)

	b.queue("orders", nil)
	send("orders::orders", "an address with one queue")
	receive(must(s.NewReceiver(soon(t), "orders", nil)), "an address with one queue")
	b.queue("urn::old", nil)
	send("urn::old", "a queue that has such a name")
	b.holds("urn::old", 1)

	b.queue("bound", nil, "amq.topic", "a.*")
	send("a.b", "x", "topic")
	receive(must(s.NewReceiver(soon(t), "amq.topic::bound", nil)), "x")

	for address, condition := range map[string]frame.Condition{"orders::more": frame.PreconditionFailed, "orders::": frame.InvalidField} {
		if _, err := s.NewReceiver(soon(t), address, nil); err == nil || !strings.Contains(err.Error(), string(condition)) {
			t.Errorf("%s: %v", address, err)
		}
	}
}
