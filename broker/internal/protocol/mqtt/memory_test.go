package mqtt_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

func newSmallBroker(t *testing.T) *broker {
	b := newBroker(t)
	b.config.Limits.MemoryBudgetBytes = 4 << 20
	b.config.Limits.Subscriptions, b.config.Limits.TopicLevels = 10_000, 201
	b.hub.Reconfigure(b.config)
	return b
}

func (b *broker) held(kind budget.Kind) int64 { return b.hub.Budget().Kinds()[kind].Bytes }

func TestSubscriptionsAreCountedWhileTheirSessionLasts(t *testing.T) {
	b := newSmallBroker(t)
	p, granted := b.connected("c", false), 0
	for ; ; granted++ {
		filter := fmt.Sprintf("%d/%s+", granted, strings.Repeat("level/", 199))
		p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter}}})
		if got := p.next(); got != "suback 1 00" {
			if got != "suback 1 80" || granted < 50 || granted > 100 {
				t.Fatalf("got %s after %d subscriptions", got, granted)
			}
			break
		}
	}
	held := b.held(budget.Sessions)
	b.stop()
	b.start()
	if got := b.held(budget.Sessions); got != held {
		t.Errorf("%d bytes are counted after a restart, and %d before", got, held)
	}
	b.connected("c", true)
	if got := b.held(budget.Sessions); got > 4<<10 {
		t.Errorf("%d bytes are counted for a new session", got)
	}
}

func TestUnfinishedExchangesAreCountedWithoutTheirConnection(t *testing.T) {
	const exchanges = 5
	b := newSmallBroker(t)
	p := b.connected("c", false)
	want := b.held(budget.Sessions) + exchanges*200
	for id := range uint16(exchanges) {
		p.send(&packet.Publish{Topic: []byte("t"), QoS: 2, PacketID: id + 1})
		p.next()
	}
	p.send(&packet.Disconnect{})
	if _, err := p.read(); err == nil {
		t.Fatal("the connection goes on")
	}
	if got := b.held(budget.Sessions); got < want {
		t.Errorf("%d bytes are counted, want at least %d", got, want)
	}
	b.stop()
	b.start()
	if got := b.held(budget.Sessions); got < want {
		t.Errorf("%d bytes are counted after a restart, want at least %d", got, want)
	}
}

func TestPacketBeyondTheShareIsRefused(t *testing.T) {
	b := newSmallBroker(t)
	p := b.dial("c")
	p.version = packet.V5
	p.send(&packet.Connect{Version: packet.V5, ClientID: "c", CleanStart: true})
	p.next()
	whole := (&packet.Publish{Topic: []byte("t"), Payload: make([]byte, 1<<20-100)}).Append(nil, packet.V5)
	p.write(whole[:70<<10])
	if got := p.next(); !strings.HasPrefix(got, "disconnect 97") {
		t.Errorf("got %s, want disconnect 97", got)
	}
}

func TestRetainedMessageWaitsForMemory(t *testing.T) {
	const size = 200 << 10
	b := newSmallBroker(t)
	p := b.connected("p", true)
	p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, Retain: true, PacketID: 1, Payload: make([]byte, size)})
	p.expect("puback 1")
	s, memory := b.connected("s", true), b.hub.Budget()
	other := memory.Open(budget.Connections, "other")
	other.Add(memory.Limit() - memory.Used() - size/2)
	s.subscribe("t", 0)
	s.settle()
	other.Close()
	if q, err := s.read(); err != nil || len(q.(*packet.Publish).Payload) != size {
		t.Errorf("got %T, %v", q, err)
	}
}

func TestLargePacketIsNotKept(t *testing.T) {
	b := newSmallBroker(t)
	p := b.connected("c", true)
	p.send(&packet.Publish{Topic: []byte("t"), Payload: make([]byte, 500<<10)})
	p.settle()
	if held := b.held(budget.Connections); held > 100<<10 {
		t.Errorf("the connection holds %d bytes", held)
	}
}
