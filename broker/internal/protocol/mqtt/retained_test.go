package mqtt_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// Retained messages that exceed the session's queue many times all arrive, with every QoS and in both kinds of session.
func TestLargeRetainedMessagesArrive(t *testing.T) {
	const messages, size = 24, 300 << 10
	b := newBroker(t)
	b.stop()
	b.config.Limits.SessionQueueBytes, b.config.Limits.InFlight = 3<<20, 1
	b.start()
	p := b.connected("p", true)
	for i := range messages {
		p.send(&packet.Publish{Topic: fmt.Appendf(nil, "t/%02d", i), QoS: 1, Retain: true, PacketID: 1, Payload: bytes.Repeat([]byte{byte(i)}, size)})
		p.expect("puback 1")
	}
	for i, qos := range []uint8{0, 1, 1} {
		s := b.connected(fmt.Sprint("s", i), i < 2)
		s.subscribe("t/#", qos)
		for k := range messages {
			q, err := s.read()
			if err != nil {
				t.Fatal(err)
			}
			got := q.(*packet.Publish)
			if !got.Retain || !bytes.Equal(got.Payload, bytes.Repeat([]byte{byte(k)}, size)) {
				t.Fatalf("subscriber %d got %s with %d bytes as message %d", i, got.Topic, len(got.Payload), k)
			}
			if qos > 0 {
				s.send(&packet.Puback{PacketID: got.PacketID})
			}
		}
	}
}

// Version 5 learns that its message was not retained. An older client is disconnected, and will repeat its message, so no subscriber gets that.
func TestLimitOfRetainedMessages(t *testing.T) {
	b := newBroker(t)
	b.stop()
	b.config.Limits.RetainedMessages = 1
	b.start()
	old, s := b.connected("old", true), b.connected("s", true)
	s.subscribe("#", 0)
	old.send(&packet.Publish{Topic: []byte("a"), QoS: 1, Retain: true, PacketID: 1, Payload: []byte("x")})
	old.expect("puback 1")
	for _, qos := range []uint8{1, 2} {
		refused := b.connected("refused", false)
		refused.send(&packet.Publish{Topic: []byte("b"), QoS: qos, Retain: true, PacketID: 1, Payload: []byte("x")})
		if q, err := refused.read(); err == nil {
			t.Errorf("QoS %d: got %v for a message that was not retained", qos, q)
		}
	}
	old.send(&packet.Publish{Topic: []byte("a"), QoS: 1, Retain: true, PacketID: 1, Payload: []byte("y")})
	old.expect("puback 1")
	p := b.dial("p")
	p.version = packet.V5
	p.send(&packet.Connect{Version: packet.V5, ClientID: "p", CleanStart: true})
	p.next()
	p.send(&packet.Publish{Topic: []byte("c"), QoS: 1, Retain: true, PacketID: 1, Payload: []byte("x")})
	if q, err := p.read(); err != nil || q.(*packet.Puback).Reason != packet.QuotaExceeded {
		t.Errorf("got %v, %v", q, err)
	}
	for _, topic := range []string{"a", "a", "c"} {
		if q, err := s.read(); err != nil || string(q.(*packet.Publish).Topic) != topic {
			t.Errorf("got %v, %v instead of %s", q, err, topic)
		}
	}
}

func TestRetainedMessageIsNotUnroutable(t *testing.T) {
	b := newBroker(t)
	p := b.connected("p", true)
	for _, retain := range []bool{true, true, false} {
		p.send(&packet.Publish{Topic: []byte("t"), Retain: retain, Payload: []byte("x")})
	}
	p.settle()
	if n := b.hub.Stats().Messages.Unroutable.Load(); n != 1 {
		t.Errorf("%d messages are unroutable, want 1", n)
	}
}
