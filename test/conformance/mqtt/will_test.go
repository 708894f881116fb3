package mqtt

import (
	"fmt"
	"io"
	"testing"

	"github.com/eclipse/paho.golang/paho"
)

// TestWillsOutliveAKill: the wills of clients that were connected when the process was killed are published by the next
// one, after their delay, unless their client comes back before.
func TestWillsOutliveAKill(t *testing.T) {
	b := start(t)
	expiry, delay, short := uint32(3600), uint32(3600), uint32(1)
	if b.Nodes() > 1 { // the delay begins when a majority is back, and the clients wait for all nodes
		short = 8
	}
	with := func(delay *uint32, topic string) func(*paho.Connect, *paho.ClientConfig) {
		return func(c *paho.Connect, _ *paho.ClientConfig) {
			c.CleanStart, c.Properties.SessionExpiryInterval = false, &expiry
			if topic != "" {
				c.WillMessage = &paho.WillMessage{Topic: "will/" + topic, Payload: []byte("gone"), QoS: 1}
				c.WillProperties = &paho.WillProperties{WillDelayInterval: delay}
			}
		}
	}
	s := b.connect5(t, "s", with(nil, ""))
	s.subscribe(paho.SubscribeOptions{Topic: "will/#", QoS: 1}, 0)
	b.connect5(t, "now", with(nil, "now"))
	b.connect5(t, "soon", with(&short, "soon"))
	b.connect5(t, "back", with(&short, "back"))
	b.connect5(t, "late", with(&delay, "late"))
	b.Restart()
	b.connect5(t, "back", with(nil, ""))
	s = b.connect5(t, "s", with(nil, ""))
	for _, want := range []string{"will/now", "will/soon"} {
		if m := s.next(); m.Topic != want || string(m.Payload) != "gone" {
			t.Errorf("%s says %q, wanted %s", m.Topic, m.Payload, want)
		}
	}
	s.publish(&paho.Publish{Topic: "will/end", QoS: 1})
	if m := s.next(); m.Topic != "will/end" {
		t.Errorf("%s came", m.Topic)
	}
}

// TestNoClientStaysOnline: after the power was cut for the broker and its clients, topics do not say for ever that clients are there which
// did not come back, whatever their sessions were. A client that had disconnected keeps its last message.
func TestNoClientStaysOnline(t *testing.T) {
	b := start(t)
	online := func(name string, clean bool) *client {
		c, _ := connect(t, b.options(name).SetCleanSession(clean).SetWill("state/"+name, "offline", 1, true))
		c.publish("state/"+name, 1, true, "online")
		return c
	}
	online("kept", false)
	online("clean", true)
	left := b.dial(t)
	const topic = "state/left"
	for _, p := range []string{
		fmt.Sprintf("10 00 0004 4d515454 04 26 003c 0001 6c %04x %x 0007 %x", len(topic), topic, "offline"), // with a will to be retained
		fmt.Sprintf("33 00 %04x %x 0001 %x", len(topic), topic, "online"),
	} {
		if _, err := left.Write(packetOf(t, p)); err != nil {
			t.Fatal(err)
		}
		readPacket(t, left)
	}
	if _, err := left.Write(packetOf(t, "e0 00")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(left); err != nil { // the broker closes the connection when it is done with it
		t.Fatal(err)
	}
	b.Restart()
	s, _ := connect(t, b.options("s"))
	s.subscribe("state/+", 1)
	state := map[string]string{}
	for state["state/kept"] != "offline" || state["state/clean"] != "offline" || state["state/left"] == "" {
		m := s.next() // as it was retained, or as it changes
		state[m.Topic()] = string(m.Payload())
	}
	if state["state/left"] != "online" {
		t.Errorf("the client that left says %s", state["state/left"])
	}
}

func TestWillOfACleanSessionOutlivesAKill(t *testing.T) {
	b := start(t)
	persistent := func(c *paho.Connect, _ *paho.ClientConfig) {
		c.CleanStart, c.Properties.SessionExpiryInterval = false, new(uint32(3600))
	}
	b.connect5(t, "s", persistent).subscribe(paho.SubscribeOptions{Topic: "will", QoS: 1}, 0)
	b.connect5(t, "clean", func(c *paho.Connect, _ *paho.ClientConfig) {
		c.WillMessage = &paho.WillMessage{Topic: "will", Payload: []byte("gone"), QoS: 1}
	})
	b.Restart()
	if m := b.connect5(t, "s", persistent).next(); string(m.Payload) != "gone" {
		t.Errorf("the will says %q", m.Payload)
	}
}
