package mqtt_test

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestMoreTopicsThanRoutesAreCached: a route that is not cached follows subscriptions and permissions like any other, and takes nothing
// over from the previous one.
func TestMoreTopicsThanRoutesAreCached(t *testing.T) {
	b := newBroker(t)
	b.config.MQTT.Publish = config.PublishDrop
	b.hub.Reconfigure(b.config)
	login := func(user string) *peer {
		b.user(user, object.UserLimits{})
		b.grant(user, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
		p := b.dial(user)
		p.send(&packet.Connect{Version: packet.V311, ClientID: user, CleanStart: true, Username: []byte(user), Password: []byte(user)})
		p.expect("connack 00")
		return p
	}
	p, s := login("p"), login("s")
	publish := func(topics ...string) {
		var raw []byte
		for _, topic := range topics {
			raw = (&packet.Publish{Topic: []byte(topic)}).Append(raw, packet.V311)
		}
		p.write(raw)
		p.settle()
	}
	receives := func(topics ...string) {
		t.Helper()
		for _, topic := range topics {
			s.expect(fmt.Sprintf(`publish %s ""`, topic))
		}
		s.settle()
	}
	others := make([]string, 10_000)
	for i := range others {
		others[i] = fmt.Sprint("other/", i)
	}

	s.subscribe("a", 0)
	publish(others...)
	publish("a", "b", "a", "a", "$SYS/a", "b")
	receives("a", "a", "a")
	s.subscribe("b", 0)
	publish("b", "a")
	receives("b", "a")
	b.permit("p", "b", "other/#")
	publish("a", "b", "a")
	receives("b")
	for range 14 { // the cache begins again
		publish(others...)
		publish("a", "b")
		receives("b")
	}
}
