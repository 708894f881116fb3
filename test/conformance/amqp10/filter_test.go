package amqp10_test

import (
	"net"
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"
)

// TestBindingWithAction: one rule selects and changes messages of AMQP 1.0 and of MQTT 5.
func TestBindingWithAction(t *testing.T) {
	p := start(t)
	admin := must(amqp091.Dial("amqp://guest:guest@" + p.address("amqp") + "/"))
	defer admin.Close() //nolint:errcheck // at the end
	ch := must(admin.Channel())
	must(ch.QueueDeclare("q", true, false, false, false, nil))
	check(t, ch.QueueBind("q", "t", "amq.topic", false, amqp091.Table{
		"x-filter-sql": "sys.ContentType = 'text/plain' AND (at IS NULL OR at > @start)", "x-rule-name": "r",
		"x-filter-parameters": amqp091.Table{"@start": amqp091.Table{"dateTime": "2020-01-01T00:00:00Z"}},
		"x-action-sql":        "SET sys.Label = color; REMOVE color; SET sys.ContentType = 'text/html'; SET sys.SessionId = 's'",
	}))

	_, session := p.session()
	sender := must(session.NewSender(p.soon(), "/exchanges/amq.topic/t", nil))
	check(t, sender.Send(p.soon(), &amqp.Message{
		Data: [][]byte{[]byte("body")}, Properties: &amqp.MessageProperties{ContentType: new("text/plain"), CorrelationID: "kept"},
		ApplicationProperties: map[string]any{"color": "red", "at": time.Now()},
	}, nil))
	c := paho.NewClient(paho.ClientConfig{Conn: must(net.Dial("tcp", p.address("mqtt"))), PacketTimeout: waitTimeout})
	must(c.Connect(p.soon(), &paho.Connect{ClientID: "rules", CleanStart: true}))
	defer c.Disconnect(&paho.Disconnect{}) //nolint:errcheck // at the end
	must(c.Publish(p.soon(), &paho.Publish{Topic: "t", QoS: 2, Payload: []byte("body"), Properties: &paho.PublishProperties{
		ContentType: "text/plain", CorrelationData: []byte("kept"), User: paho.UserProperties{{Key: "color", Value: "red"}},
	}}))

	receiver := must(session.NewReceiver(p.soon(), "/queues/q", nil))
	for _, from := range []string{"AMQP 1.0", "MQTT"} {
		m := must(receiver.Receive(p.soon(), nil))
		check(t, receiver.AcceptMessage(p.soon(), m))
		if h, user := m.Properties, m.ApplicationProperties; *h.Subject != "red" || *h.ContentType != "text/html" || *h.GroupID != "s" || h.CorrelationID != "kept" ||
			user["RuleName"] != "r" || user["color"] != nil || string(m.GetData()) != "body" {
			t.Errorf("the copy from %s has %v and %v", from, properties(h), user)
		}
	}
}
