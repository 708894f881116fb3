package mqtt_test

import (
	"context"
	"net/netip"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// other is a client of another protocol.
func (b *broker) other() (*hub.VirtualHost, *auth.Access) {
	b.Helper()
	a, err := b.hub.Authority().Authenticate(context.Background(), auth.Credentials{User: "guest", Password: "guest", Peer: netip.MustParseAddr("127.0.0.1"), VirtualHost: "/"})
	if err != nil {
		b.Fatal(err)
	}
	v, err := b.hub.VirtualHost("/")
	if err != nil {
		b.Fatal(err)
	}
	return v, a
}

// TestMessagesOfAMQP: a routing key arrives as the topic that it is; one that is no topic name is passed over, and
// the session continues.
func TestMessagesOfAMQP(t *testing.T) {
	b := newBroker(t)
	s := b.connected("s", true)
	s.subscribe("#", 1)
	v, a := b.other()
	p := v.NewPublisher(hub.PublisherOptions{Access: a, Origin: b.hub.NewOrigin(), Encoding: message.AMQP091})
	for _, key := range []string{"plant.1.a/b", "not.#", "not.+", "", "not.\x00", "not.\xff", "last"} {
		for _, durable := range []bool{false, true} {
			r, err := p.Route([]byte("amq.topic"), []byte(key))
			if err != nil {
				t.Fatal(err)
			}
			m := message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.AMQP091, Durable: durable, Payload: []byte("x")}
			if durable {
				m.QoS = 1
			}
			if _, err := p.Publish(r, &m, nil, 0); err != nil {
				t.Fatal(err)
			}
			p.Flush()
		}
	}
	s.expect(`publish plant/1/a.b "x"`)
	s.expect(`publish plant/1/a.b "x" qos=1 id=1`)
	s.expect(`publish last "x"`)
	s.expect(`publish last "x" qos=1 id=2`)
}

func TestMessageWithoutTopicHasTheNameOfItsQueue(t *testing.T) {
	b := newBroker(t)
	v, a := b.other()
	if _, err := v.Queues.Declare(t.Context(), a, hub.QueueDeclaration{Name: "a/b.c"}); err != nil {
		t.Fatal(err)
	}
	if err := v.Exchanges.Bind(t.Context(), a, hub.Binding{Source: "amq.fanout", Destination: "a/b.c"}); err != nil {
		t.Fatal(err)
	}
	s := b.connected("s", true)
	s.subscribe("$queue/a/b.c", 0)
	p := v.NewPublisher(hub.PublisherOptions{Access: a, Origin: b.hub.NewOrigin(), Encoding: message.AMQP091})
	r, err := p.Route([]byte("amq.fanout"), nil)
	if err == nil {
		_, err = p.Publish(r, &message.Message{Exchange: r.Exchange, Encoding: message.AMQP091, Payload: []byte("x")}, nil, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.Flush()
	s.expect(`publish $queue/a/b.c "x"`)
}

// TestRefusedMessage: a message that a full queue refuses is not acknowledged, nor is a later one; an earlier one
// is, and the connection ends. [MQTT-4.8.0-2]
func TestRefusedMessage(t *testing.T) {
	for name, durable := range map[string]bool{"durable": true, "transient": false} {
		t.Run(name, func(t *testing.T) { testRefusedMessage(t, durable) })
	}
}

func testRefusedMessage(t *testing.T, durable bool) {
	b := newBroker(t)
	v, a := b.other()
	ctx := context.Background()
	full := object.QueueSpec{Durable: durable, Arguments: object.Arguments{"x-max-length": int64(2), "x-overflow": "reject-publish"}}
	if _, err := v.Queues.Declare(ctx, a, hub.QueueDeclaration{Name: "q", Spec: full}); err != nil {
		t.Fatal(err)
	}
	if err := v.Exchanges.Bind(ctx, a, hub.Binding{Source: "amq.topic", Destination: "q", Key: "t"}); err != nil {
		t.Fatal(err)
	}
	p := b.connected("p", true)
	var batch []byte
	for id := uint16(1); id <= 5; id++ {
		batch = (&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: id}).Append(batch, packet.V311)
	}
	p.write(batch)
	p.expect("puback 1")
	p.expect("puback 2")
	p.expect("closed")
}

// TestLostConsumersOfQueueCount: a message whose consumers lose their connections leaves a queue when it came back more often than the
// queue allows.
func TestLostConsumersOfQueueCount(t *testing.T) {
	b := newBroker(t)
	v, a := b.other()
	for name, arguments := range map[string]object.Arguments{
		"dead": nil,
		"q":    {"x-delivery-limit": int64(1), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"},
	} {
		if _, err := v.Queues.Declare(t.Context(), a, hub.QueueDeclaration{Name: name, Spec: object.QueueSpec{Durable: true, Arguments: arguments}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := v.Exchanges.Bind(t.Context(), a, hub.Binding{Source: "amq.topic", Destination: "q", Key: "t"}); err != nil {
		t.Fatal(err)
	}
	p := b.connected("p", true)
	p.write((&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: []byte("x")}).Append(nil, packet.V311))
	p.expect("puback 1")
	for _, id := range []string{"first", "second"} {
		c := b.connected(id, true)
		c.subscribe("$queue/q", 1)
		c.expect(`publish t "x" qos=1 id=65535`)
		b.drop(c)
	}
	c := b.connected("c", true)
	c.subscribe("$queue/dead", 1)
	c.expect(`publish dead "x" qos=1 id=65535`)
	q, err := v.Queues.Get("q", 0)
	if err != nil {
		t.Fatal(err)
	}
	if n := q.Count(); n.Ready+n.Unacked != 0 {
		t.Errorf("the queue holds %+v", n)
	}
}
