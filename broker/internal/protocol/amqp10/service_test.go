package amqp10_test

import (
	"strings"
	"testing"

	"github.com/Azure/go-amqp"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// TestServiceNodes: nodes of other brokers that are not served are refused in both directions, with advice, and are never taken for new
// queues.
func TestServiceNodes(t *testing.T) {
	b := start(t, defaults())
	_, s := b.client()
	for address, advice := range map[string]string{
		"$cbs":                   "SASL",
		"$management":            "/management",
		"orders/$management":     "/management",
		"orders/$Management":     "/management",
		"activemq.management":    "/management",
		"activemq.notifications": "$events/",
	} {
		_, sends := s.NewSender(soon(t), address, nil)
		_, receives := s.NewReceiver(soon(t), address, nil)
		for _, err := range []error{sends, receives} {
			if err == nil || !strings.Contains(err.Error(), string(frame.NotFound)) || !strings.Contains(err.Error(), advice) || !strings.Contains(err.Error(), address) {
				t.Errorf("%s: %v", address, err)
			}
		}
		m := &amqp.Message{Properties: &amqp.MessageProperties{To: &address}, Data: [][]byte{nil}}
		if err := must(s.NewSender(soon(t), "", nil)).Send(soon(t), m, nil); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("message to %s: %v", address, err)
		}
	}
	if names := b.queues(""); len(names) != 0 {
		t.Errorf("queues %q", names)
	}
	must(s.NewReceiver(soon(t), "$management", &amqp.ReceiverOptions{SourceCapabilities: []string{"topic"}}))
}
