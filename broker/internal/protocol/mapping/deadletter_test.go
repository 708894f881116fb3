package mapping

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

func TestOnlyDeathsSinceThePublishMakeACycle(t *testing.T) {
	die := func(m *message.Message, queue string) hub.Dead {
		var stored message.Message
		if _, err := stored.Decode(m.Append(nil)); err != nil {
			t.Fatal(err)
		}
		return deadLetterAMQP10(&stored, hub.Death{Queue: queue, Reason: "expired"})
	}
	m := die(&message.Message{Encoding: message.AMQP10}, "first").Message
	if !die(m, "second").Cycle("first") {
		t.Error("a dead letter may return to its queue")
	}
	m.Dead = false
	if d := die(m, "second"); d.Cycle("first") || !d.Cycle("second") {
		t.Error("the deaths that a publisher sent count")
	}
}
