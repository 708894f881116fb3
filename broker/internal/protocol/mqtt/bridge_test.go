package mqtt_test

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const bridgeState = "$SYS/broker/connection/edge/state"

// bridge connects as Mosquitto's bridges do before version 5, as a user who may use topics below ok/ alone.
func (b *broker) bridge(v packet.Version) *peer {
	b.Helper()
	p := b.dial("edge")
	p.version = v
	p.send(&packet.Connect{
		Version: v, Bridge: true, ClientID: "edge", CleanStart: true, Username: []byte("ann"), Password: []byte("ann"),
		Will: &packet.Will{Topic: bridgeState, Payload: []byte("0"), QoS: 1, Retain: true},
	})
	p.expect("connack 00")
	return p
}

// TestBridge: a bridge may report whether it is connected, gets the RETAIN flag as it was published, and nothing that it published itself.
func TestBridge(t *testing.T) {
	b := newBroker(t)
	b.config.Limits.TopicLevels = 20
	b.hub.Reconfigure(b.config)
	b.user("ann", object.UserLimits{})
	b.user("all", object.UserLimits{})
	b.grant("all", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	watch := b.dial("watch")
	watch.send(&packet.Connect{Version: packet.V311, ClientID: "watch", CleanStart: true, Username: []byte("all"), Password: []byte("all")})
	watch.expect("connack 00")
	watch.subscribe("$SYS/broker/connection/#", 1)
	for _, v := range []packet.Version{packet.V31, packet.V311} {
		p := b.bridge(v)
		p.send(&packet.Publish{Topic: []byte(bridgeState), Payload: []byte("1"), QoS: 1, PacketID: 1, Retain: true})
		p.expect("puback 1")
		watch.acknowledge(bridgeState, "1")
		topic := fmt.Sprintf("ok/%d", v)
		p.subscribe(topic, 1)
		p.send(&packet.Publish{Topic: []byte(topic), Payload: []byte("own")})
		p.settle()
		watch.send(&packet.Publish{Topic: []byte(topic), Payload: []byte("kept"), Retain: true})
		got, err := p.read()
		if err != nil {
			t.Fatal(err)
		}
		if m, ok := got.(*packet.Publish); !ok || string(m.Topic) != topic || !m.Retain {
			t.Errorf("version %d: got %s, want %s with RETAIN", v, describe(got), topic)
		}
		b.drop(p)
		watch.acknowledge(bridgeState, "0")
	}
	for _, m := range []*packet.Publish{
		{Topic: []byte("$SYS/broker/connection/other/state"), Payload: []byte("1"), Retain: true},
		{Topic: []byte(bridgeState), Payload: []byte("any text"), Retain: true},
		{Topic: []byte("$SYS/broker/version"), Payload: []byte("1"), Retain: true},
	} {
		p := b.bridge(packet.V311)
		p.send(m)
		p.expect("closed")
		watch.acknowledge(bridgeState, "0")
	}
}

// acknowledge expects a message with QoS 1.
func (p *peer) acknowledge(topic, payload string) {
	p.Helper()
	q, err := p.read()
	if err != nil {
		p.Fatal(err)
	}
	m, ok := q.(*packet.Publish)
	if !ok || string(m.Topic) != topic || string(m.Payload) != payload || m.QoS != 1 {
		p.Fatalf("%s: got %s, want %s on %s", p.name, describe(q), payload, topic)
	}
	p.send(&packet.Puback{PacketID: m.PacketID})
}
