package mqtt_test

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestSubscribeFilter: with mqtt.subscribe: filter, a subscription to # brings the messages that its user may read, and follows its permissions. A
// session that is away gathers nothing else either.
func TestSubscribeFilter(t *testing.T) {
	b := newBroker(t)
	b.config.MQTT.Subscribe = "filter"
	b.hub.Reconfigure(b.config)
	b.user("all", object.UserLimits{})
	b.grant("all", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	b.user("ann", object.UserLimits{}) // ok/#
	login := func(name, user string, clean bool) *peer {
		p := b.dial(name)
		p.send(&packet.Connect{Version: packet.V311, ClientID: name, CleanStart: clean, Username: []byte(user), Password: []byte(user)})
		if got := p.next(); got != "connack 00" && got != "connack 00 present" {
			t.Fatalf("%s: %s", name, got)
		}
		return p
	}
	pub := login("pub", "all", true)
	id := uint16(0)
	publish := func(text string, topics ...string) {
		t.Helper()
		for _, topic := range topics {
			id++
			pub.send(&packet.Publish{Topic: []byte(topic), Payload: []byte(text), QoS: 1, PacketID: id, Retain: text == "kept"})
			pub.expect(fmt.Sprintf("puback %d", id))
		}
	}
	publish("kept", "no/1", "ok/1", "no/2")
	s := login("s", "ann", false)
	s.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "#", QoS: 1}, {Filter: "no/#", QoS: 1}, {Filter: "$exclusive/no/1", QoS: 1}}})
	s.expect("suback 1 01 01 80")
	s.acknowledge("ok/1", "kept")
	publish("live", "no/1", "ok/1", "no/2", "ok")
	s.acknowledge("ok/1", "live")
	s.acknowledge("ok", "live")

	b.permit("ann", "ok/#", "no/2") // and the same route as before
	publish("more", "no/1", "no/2")
	s.acknowledge("no/2", "more")
	b.drop(s)
	publish("away", "no/1", "ok/1", "no/2")
	b.permit("ann", "ok/#")
	publish("late", "no/2", "ok/2")
	s = login("s", "ann", false)
	s.acknowledge("ok/1", "away")
	s.acknowledge("ok/2", "late")
	s.settle()
}

// TestPublishDrop: with mqtt.publish: drop, a client that may not publish to a topic is answered as if it might, and stays connected.
func TestPublishDrop(t *testing.T) {
	b := newBroker(t)
	b.user("ann", object.UserLimits{}) // ok/#
	login := func(version packet.Version) *peer {
		p := b.dial("p")
		p.send(&packet.Connect{Version: version, ClientID: "p", CleanStart: true, Username: []byte("ann"), Password: []byte("ann")})
		p.next()
		return p
	}
	refused := login(packet.V311)
	refused.send(&packet.Publish{Topic: []byte("no/1"), QoS: 1, PacketID: 1})
	refused.expect("closed")

	b.config.MQTT.Publish = "drop"
	b.hub.Reconfigure(b.config)
	p := login(packet.V311)
	p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "ok/#", QoS: 1}}})
	p.expect("suback 1 01")
	p.send(&packet.Publish{Topic: []byte("no/1"), Payload: []byte("0")})
	p.send(&packet.Publish{Topic: []byte("no/1"), Payload: []byte("1"), QoS: 1, PacketID: 1, Retain: true})
	p.expect("puback 1")
	p.send(&packet.Publish{Topic: []byte("$SYS/x"), Payload: []byte("2"), QoS: 2, PacketID: 2})
	p.expect("pubrec 2")
	p.send(&packet.Pubrel{PacketID: 2})
	p.expect("pubcomp 2")
	p.send(&packet.Publish{Topic: []byte("ok/1"), Payload: []byte("3")})
	p.expect(`publish ok/1 "3"`)
}

// filteredClient connects a user with a permission for some topics, or for nothing, and has its subscription granted.
func (b *broker) filteredClient(user, filter string, permitted ...string) *peer {
	b.Helper()
	b.config.MQTT.Subscribe = config.SubscribeFilter
	b.hub.Reconfigure(b.config)
	b.user(user, object.UserLimits{})
	b.grant(user, object.PermissionSpec{})
	if len(permitted) > 0 {
		b.permit(user, permitted...)
	}
	p := b.dial(user)
	p.send(&packet.Connect{Version: packet.V311, ClientID: user, CleanStart: true, Username: []byte(user), Password: []byte(user)})
	p.expect("connack 00")
	p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter, QoS: 1}}})
	p.expect("suback 1 01")
	return p
}

// retainOn publishes a retained "m" to each topic.
func (p *peer) retainOn(topics ...string) {
	p.Helper()
	for _, topic := range topics {
		p.send(&packet.Publish{Topic: []byte(topic), Payload: []byte("m"), QoS: 1, PacketID: 1, Retain: true})
		p.expect("puback 1")
	}
}

// TestFilteredSharedSubscription: each message goes to a member that may read it.
func TestFilteredSharedSubscription(t *testing.T) {
	for _, strategy := range []string{config.Default().MQTT.SharedSubscriptions, config.ShareSticky, config.ShareHashTopic, config.ShareHashClient} {
		t.Run(strategy, func(t *testing.T) {
			b := newBroker(t)
			b.config.MQTT.SharedSubscriptions = strategy
			ann, bob := b.filteredClient("ann", "$share/g/#", "a/#"), b.filteredClient("bob", "$share/g/#", "b/#")
			none := b.filteredClient("none", "$share/g/#")
			b.filteredClient("pub", "unused", "#").retainOn("c", "a/1", "a/2", "c", "b/1", "b/2")
			for _, n := range []string{"1", "2"} {
				ann.acknowledge("a/"+n, "m")
				bob.acknowledge("b/"+n, "m")
			}
			for _, p := range []*peer{ann, bob, none} {
				p.settle()
			}
		})
	}
}

// TestFilteredWithoutRights: the subscription is granted, and delivers neither retained nor new messages.
func TestFilteredWithoutRights(t *testing.T) {
	b := newBroker(t)
	pub := b.filteredClient("pub", "unused", "#")
	pub.retainOn("a")
	none, other, all := b.filteredClient("none", "#"), b.filteredClient("other", "a", "b"), b.filteredClient("all", "#", "#")
	all.acknowledge("a", "m")
	pub.retainOn("a")
	all.acknowledge("a", "m")
	none.settle()
	other.settle()
}

// TestAsteriskIsText: a rule for b/* permits that topic and no other.
func TestAsteriskIsText(t *testing.T) {
	b := newBroker(t)
	pub := b.filteredClient("pub", "unused", "#")
	pub.retainOn("b/1", "b/*")
	for i, filter := range []string{"#", "b/*"} {
		s := b.filteredClient(fmt.Sprint("user", i), filter, "b/*")
		s.acknowledge("b/*", "m")
		pub.retainOn("b/1", "b/*")
		s.acknowledge("b/*", "m")
		s.settle()
	}
}

// TestFilteredAfterDeletionOfUser: a client gains nothing in the time until its connection is closed.
func TestFilteredAfterDeletionOfUser(t *testing.T) {
	b := newBroker(t)
	pub, some, none := b.filteredClient("pub", "unused", "#"), b.filteredClient("some", "#", "a"), b.filteredClient("none", "#")
	b.remove(object.KindUser, "some")
	b.remove(object.KindUser, "none")
	for range 20 { // sessions are reviewed meanwhile
		pub.retainOn("secret")
	}
	some.expect("closed")
	none.expect("closed")
}
