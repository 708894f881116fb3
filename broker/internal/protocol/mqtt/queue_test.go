package mqtt_test

import (
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestSubscriptionToAQueueResumes: when its queue or its permission is back, without a packet from the client.
func TestSubscriptionToAQueueResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.user("ann", object.UserLimits{})
		b.queue("q", "ok/q")
		connect := func(id, want string) *peer {
			p := b.pipe(id)
			t.Cleanup(func() { p.Close() }) //nolint:errcheck // done with it
			p.send(&packet.Connect{Version: packet.V311, ClientID: id, Username: []byte("ann"), Password: []byte("ann")})
			p.expect(want)
			return p
		}
		publisher, s := connect("p", "connack 00"), connect("s", "connack 00")
		publish := func(text string) {
			publisher.send(&packet.Publish{Topic: []byte("ok/q"), Payload: []byte(text), QoS: 1, PacketID: 1})
			publisher.expect("puback 1")
		}
		s.subscribe("$queue/q", 1)

		gone := object.Change{Object: object.Object{Key: object.Key{Kind: object.KindQueue, VirtualHost: "/", Name: "q"}}, Delete: object.DeleteAlways}
		if _, err := b.hub.Apply(t.Context(), "", []object.Change{gone}, hub.ApplyOptions{}); err != nil {
			t.Fatal(err)
		}
		b.queue("q", "ok/q")
		publish("declared again")
		s.acknowledge("ok/q", "declared again")
		s.settle()

		for _, text := range []string{"permitted again", "and again"} {
			b.grant("ann", object.PermissionSpec{Write: ".*"})
			s.expect("closed")
			s.Close() //nolint:errcheck // done with it
			s = connect("s", "connack 00 present")
			publish(text)
			s.settle()
			b.permit("ann", "ok/#")
			s.acknowledge("ok/q", text)
			s.settle()
		}
	})
}
