package amqp10_test

import (
	"strings"
	"testing"

	"github.com/Azure/go-amqp"
)

func TestDestinationsOfActiveMQ(t *testing.T) {
	c := defaults()
	c.ActiveMQ.VirtualHosts = []string{"/"}
	b := start(t, c)
	_, s := b.client()
	receivers := make(map[string]*amqp.Receiver)
	for _, address := range []string{"Consumer.billing.VirtualTopic.orders", "topic://VirtualTopic.>", "topic://a,topic://b.*"} {
		receivers[address] = must(s.NewReceiver(soon(t), address, nil))
	}
	sender := must(s.NewSender(soon(t), "audit,topic://VirtualTopic.orders,topic://b.c", nil))
	check(t, sender.Send(soon(t), amqp.NewMessage([]byte("order")), nil))
	b.holds("audit", 1)
	for address, r := range receivers {
		if m := must(r.Receive(soon(t), nil)); string(m.GetData()) != "order" {
			t.Errorf("%s: got %q", address, m.GetData())
		}
	}
	for _, address := range []string{"orders.>", "audit,other"} {
		if _, err := s.NewReceiver(soon(t), address, nil); err == nil || !strings.Contains(err.Error(), "a link consumes from one queue") {
			t.Errorf("%s: %v", address, err)
		}
	}
	if _, err := s.NewSender(soon(t), "orders.*", nil); err == nil || !strings.Contains(err.Error(), "wildcards are for consumers") {
		t.Error(err)
	}
}
