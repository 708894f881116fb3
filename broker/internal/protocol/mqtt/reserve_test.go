package mqtt_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const longest = 65535 // bytes of a string

// largest returns a CONNECT whose fields are as long as they can be. The client is a user with a password, which is not that long.
func largest(v packet.Version, user, password string) *packet.Connect {
	id := "large-" + strings.Repeat("i", longest-6)
	p := &packet.Connect{
		Version: v, ClientID: id, Username: []byte(user), Password: []byte(password),
		Will: &packet.Will{QoS: 1, Topic: "w/" + strings.Repeat("t", longest-2), Payload: bytes.Repeat([]byte("p"), longest)},
	}
	if v != packet.V5 {
		return p
	}
	text := strings.Repeat("x", longest)
	for range 3 {
		p.Properties = p.Properties.AppendUser(text, text)
	}
	p.Properties = p.Properties.AppendNumber(packet.SessionExpiry, 1000)
	p.Will.Properties = packet.Properties(nil).AppendText(packet.ContentType, text).AppendText(packet.CorrelationData, text).AppendUser(text, text)
	return p
}

// TestLargestConnect: a client may use every field of CONNECT to its end, and has its session, its will and events of it.
func TestLargestConnect(t *testing.T) {
	b := newBroker(t)
	b.config.Auth.Anonymous = "always"
	b.hub.Reconfigure(b.config)
	b.user("ann", object.UserLimits{})
	b.grant("ann", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	heir := b.connected("heir", true)
	heir.subscribe("w/#", 1)
	watch := b.watch("connected", "disconnected")
	for _, v := range []packet.Version{packet.V31, packet.V311, packet.V5} {
		connect := largest(v, "ann", "ann")
		for _, want := range []string{"connack 00", "connack 00 present"} {
			p := b.dial("large")
			p.version = v
			p.send(connect)
			if v == packet.V31 {
				want = "connack 00" // which has no such flag
			}
			if got := p.next(); !strings.HasPrefix(got, want) {
				t.Fatalf("version %d: got %.100s, want %s", v, got, want)
			}
			b.drop(p)
			for _, kind := range []string{"connected", "disconnected"} {
				if e := watch.event(); string(e.Kind) != kind || e.ClientID != connect.ClientID {
					t.Errorf("version %d: event %s of a client id of %d bytes, want %s", v, e.Kind, len(e.ClientID), kind)
				}
			}
			q, err := heir.read()
			if err != nil {
				t.Fatal(err)
			}
			if will, ok := q.(*packet.Publish); !ok || string(will.Topic) != connect.Will.Topic || !bytes.Equal(will.Payload, connect.Will.Payload) {
				t.Fatalf("version %d: the will came as %.100v", v, q)
			} else {
				heir.send(&packet.Puback{PacketID: will.PacketID})
			}
		}
		b.endSession(connect)
	}
}

// endSession connects once more, with a clean session and without a will.
func (b *broker) endSession(connect *packet.Connect) {
	b.Helper()
	clean := *connect
	clean.CleanStart, clean.Will = true, nil
	p := b.dial("clean")
	p.version = connect.Version
	p.send(&clean)
	if got := p.next(); !strings.HasPrefix(got, "connack 00") {
		b.Fatalf("got %.100s", got)
	}
	p.send(&packet.Disconnect{})
	p.expect("closed")
}

// TestReserve: clients that are not authenticated share the memory that large CONNECT packets may have. Small ones need nothing of it, and memory that a
// client had is there again when it is gone.
func TestReserve(t *testing.T) {
	b := newBroker(t)
	b.config.Auth.Anonymous = "always"
	b.config.Limits.MemoryBudgetBytes = 12 << 20 // a third of it is for two of these packets, each with a copy
	b.config.Limits.ConnectTimeoutMillis = int(waitTimeout.Milliseconds())
	b.hub.Reconfigure(b.config)
	b.user("ann", object.UserLimits{})
	connect := largest(packet.V5, "ann", "ann")
	connect.Will = nil
	connect.Properties = connect.Properties.AppendUser(strings.Repeat("x", longest), strings.Repeat("x", longest))
	connect.Properties = connect.Properties.AppendUser(strings.Repeat("x", longest), strings.Repeat("x", longest))
	connect.Properties = connect.Properties.AppendUser(strings.Repeat("x", longest), strings.Repeat("x", longest))
	whole := connect.Append(nil, packet.V5)
	begin := func() *peer {
		p := b.pipe("large")
		p.version = packet.V5
		return p
	}
	first, second := begin(), begin()
	for _, p := range []*peer{first, second} {
		p.write(whole[:len(whole)-1]) // returns when the broker has read it
	}
	third := begin()
	written := make(chan struct{})
	go func() { // ends when the broker closes the connection
		defer close(written)
		third.write(whole)
	}()
	if got := third.next(); !strings.HasPrefix(got, "connack 89") {
		t.Errorf("a third client: got %.100s, want connack 89", got)
	}
	third.expect("closed")
	<-written
	b.connected("small", true)

	first.Close() //nolint:errcheck // that is the point
	second.write(whole[len(whole)-1:])
	if got := second.next(); !strings.HasPrefix(got, "connack 00") {
		t.Errorf("the second client: got %.100s, want connack 00", got)
	}
	for range 3 { // each reuses the memory of the one before
		p := begin()
		p.send(connect)
		if got := p.next(); !strings.HasPrefix(got, "connack 00") {
			t.Errorf("a client after them: got %.100s, want connack 00", got)
		}
	}
}
