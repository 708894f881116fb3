package mqtt_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// TestConnectionWithoutSocket: a connection that package net cannot wait for, such as TLS, continues after a large packet.
func TestConnectionWithoutSocket(t *testing.T) {
	b := newBroker(t)
	p := b.pipe("a")
	defer p.Close() //nolint:errcheck // done with it
	p.send(&packet.Connect{Version: packet.V311, ClientID: "a", CleanStart: true})
	p.expect("connack 00")
	for range 3 {
		p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 7, Payload: make([]byte, 5000)})
		p.expect("puback 7")
		p.settle()
	}
}
