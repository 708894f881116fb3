package mqtt_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// withFullBacklog returns a broker whose queue "full" gets the topic "telemetry", and a device that subscribes to "commands".
func withFullBacklog(t *testing.T) (b *broker, device *peer) {
	b = newBroker(t)
	b.config.Limits.BacklogBytes, b.config.Limits.InFlight = 100_000, 2
	b.hub.Reconfigure(b.config)
	b.queue("full", "telemetry")
	device = b.connectedByPipe("device", 0)
	device.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "commands", QoS: 1}}})
	device.next()
	device.send(&packet.Publish{Topic: []byte("telemetry"), QoS: 1, PacketID: 1, Payload: make([]byte, 200_000)})
	device.expect("puback 1")
	synctest.Wait()
	return b, device
}

func (b *broker) purge(queue string) {
	b.Helper()
	host, err := b.hub.VirtualHost("/")
	if err == nil {
		_, err = host.Queues.Lookup(queue).Purge()
	}
	if err != nil {
		b.Fatal(err)
	}
}

func TestSubscriberThatFeedsAFullBacklogIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, device := withFullBacklog(t)
		device.send(&packet.Publish{Topic: []byte("telemetry"), QoS: 1, PacketID: 2})
		synctest.Wait()
		control := b.connectedByPipe("control", 0)
		for id := range uint16(20) {
			control.send(&packet.Publish{Topic: []byte("commands"), QoS: 1, PacketID: id + 1})
			control.expect(fmt.Sprint("puback ", id+1))
			got, err := device.read()
			command, ok := got.(*packet.Publish)
			if !ok {
				t.Fatalf("got %v and %v in the place of command %d", got, err, id)
			}
			go device.Write((&packet.Puback{PacketID: command.PacketID}).Append(nil, packet.V311)) //nolint:errcheck // the next commands depend on it
		}
		b.purge("full")
		device.expect("puback 2")
	})
}

func TestClientMayGreetAFullBacklogBeforeItSubscribes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := withFullBacklog(t)
		late := b.connectedByPipe("late", 0)
		late.send(&packet.Publish{Topic: []byte("telemetry"), QoS: 1, PacketID: 1, Payload: []byte("online")})
		synctest.Wait()
		go late.Write((&packet.Subscribe{PacketID: 2, Subscriptions: []packet.Subscription{{Filter: "commands"}}}).Append(nil, packet.V311)) //nolint:errcheck // the test reads the answer
		if got := late.next(); !strings.HasPrefix(got, "suback") {
			t.Errorf("got %s", got)
		}
		b.purge("full")
		late.expect("puback 1")
	})
}

func TestSubscriberAddsLittleToAFullBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, device := withFullBacklog(t)
		message, sent := (&packet.Publish{Topic: []byte("telemetry"), Payload: make([]byte, 10_000)}).Append(nil, packet.V311), 0
		if err := device.SetWriteDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		for ; sent < 1000; sent++ {
			if _, err := device.Write(message); err != nil {
				break
			}
		}
		if sent < 10 || sent > 60 {
			t.Errorf("the full backlog has taken %d messages", sent)
		}
		b.purge("full")
	})
}

func TestClientsThatDoNotReadGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSmallBroker(t)
		subscribed := func(id, filter string) *peer {
			p := b.connectedByPipe(id, 0)
			p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter, QoS: 1}}})
			p.next()
			return p
		}
		healthy, publisher := subscribed("healthy", "healthy"), b.connectedByPipe("publisher", 0)
		healthy.waitTimeout, publisher.waitTimeout = time.Minute, time.Minute
		publish := func(topic string) {
			publisher.send(&packet.Publish{Topic: []byte(topic), QoS: 1, PacketID: 1, Payload: make([]byte, 400<<10)})
			publisher.expect("puback 1")
			synctest.Wait()
		}
		for i := range 8 {
			subscribed(fmt.Sprint("stuck", i), "stuck")
		}
		began := time.Now()
		publish("stuck")
		publish("healthy")
		if got, err := healthy.read(); err != nil || time.Since(began) > 10*time.Second {
			t.Errorf("the healthy subscriber has got %T and %v after %v", got, err, time.Since(began))
		}
	})
}

func TestClientThatDoesNotReadStaysWhileNobodyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSmallBroker(t)
		p := b.connectedByPipe("p", 0)
		p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "t", QoS: 1}}})
		p.next()
		b.connectedByPipe("publisher", 0).send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: make([]byte, 700<<10)})
		time.Sleep(25 * time.Second)
		if got := p.next(); !strings.HasPrefix(got, "publish") {
			t.Errorf("got %.40s", got)
		}
	})
}

// The client subscribes to its own messages. Like any library, it repeats its unconfirmed message before it reads.
func TestClientDrainsItsOwnOverrunBacklog(t *testing.T) {
	t.Run("at once", func(t *testing.T) { drainOwnBacklog(t, "echo") })
	t.Run("delayed", func(t *testing.T) { drainOwnBacklog(t, "$delayed/3600/echo") })
}

// drainOwnBacklog overruns a session's backlog, and then repeats a message to a topic that leads there.
func drainOwnBacklog(t *testing.T, repeated string) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.config.Limits.BacklogBytes = 100_000
		b.hub.Reconfigure(b.config)
		own := &packet.Publish{Topic: []byte("echo"), QoS: 1, PacketID: 1, Payload: make([]byte, 100_000)}
		connect := func() *peer {
			p := b.pipe("echo")
			p.waitTimeout = time.Minute
			p.send(&packet.Connect{Version: packet.V311, ClientID: "echo"})
			p.next()
			return p
		}
		// isConfirmed publishes once, and reads until the confirmation or the connection's end.
		isConfirmed := func(p *peer, onDelivery func(*packet.Publish)) bool {
			p.send(own)
			synctest.Wait()
			for {
				got, err := p.read()
				delivery, ok := got.(*packet.Publish)
				if !ok {
					return err == nil
				}
				onDelivery(delivery)
			}
		}
		p := connect()
		p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "echo", QoS: 1}}})
		p.next()
		for n := 0; isConfirmed(p, func(*packet.Publish) {}); n++ {
			if n > 100 {
				t.Fatal("the backlog refuses nothing")
			}
		}
		own.Topic = []byte(repeated)
		acknowledge := func(delivery *packet.Publish) { p.send(&packet.Puback{PacketID: delivery.PacketID}) }
		if p = connect(); isConfirmed(p, acknowledge) {
			t.Fatal("the overrun backlog has taken a message")
		}
		if p = connect(); !isConfirmed(p, acknowledge) {
			t.Error("the client cannot make room in its backlog")
		}
	})
}
