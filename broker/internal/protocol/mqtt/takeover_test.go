package mqtt_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// newSlowBroker returns a broker whose fsyncs take time, for a synctest bubble.
func newSlowBroker(t *testing.T) *broker {
	b := newBroker(t)
	b.stop()
	disk := vfstest.NewCrash()
	disk.Before = func(op vfstest.Op, _ string) {
		if op == vfstest.OpSync {
			time.Sleep(10 * time.Millisecond)
		}
	}
	b.fs = disk
	b.start()
	return b
}

func (b *broker) login(id string, clean bool, will *packet.Will) *peer {
	p := b.pipe(id)
	p.version = packet.V311
	p.send(&packet.Connect{Version: packet.V311, ClientID: id, CleanStart: clean, Will: will})
	p.next()
	return p
}

func retainedState(payload string, qos uint8) *packet.Publish {
	return &packet.Publish{QoS: qos, Retain: true, PacketID: uint16(qos), Topic: []byte("state"), Payload: []byte(payload)}
}

// TestWillBeforeTheNextConnack: the will of a displaced connection does not replace the state that the next one publishes.
func TestWillBeforeTheNextConnack(t *testing.T) {
	for _, clean := range []bool{false, true} {
		t.Run(fmt.Sprint("clean=", clean), func(t *testing.T) {
			b := newBroker(t)
			will := &packet.Will{QoS: 1, Retain: true, Topic: "state", Payload: []byte("offline")}
			watcher := b.login("watcher", true, nil)
			watcher.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "state"}}})
			watcher.expect("suback 1 00")
			old := b.login("device", clean, will)
			for i := range 50 {
				if i == 49 {
					will = nil // only the displaced connection has one
				}
				p := b.login("device", clean, will)
				p.send(retainedState("online", 0))
				watcher.expect(`publish state "offline"`)
				watcher.expect(`publish state "online"`)
				old.Close() //nolint:errcheck // the broker has closed it
				old = p
			}
		})
	}
}

// TestRetainedBeforeNewerMessages: a retained message on its way through the log is not overtaken by the subscriber's next one.
func TestRetainedBeforeNewerMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSlowBroker(t).login("device", false, nil)
		p.send(retainedState("old", 1))
		p.expect("puback 1")
		p.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "state", QoS: 1}}})
		p.expect("suback 1 01")
		p.send(retainedState("new", 0))
		p.expect(`publish state "old" qos=1 id=1 retain`)
		p.expect(`publish state "new"`)
	})
}

// TestStoredWillBeforeTheNextConnack: CONNACK also waits for the will's way through the log of a subscriber.
func TestStoredWillBeforeTheNextConnack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, will := newSlowBroker(t), &packet.Will{QoS: 1, Topic: "state", Payload: []byte("offline")}
		watcher := b.login("watcher", false, nil)
		watcher.send(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: "state", QoS: 1}}})
		watcher.expect("suback 1 01")
		b.login("device", true, will)
		p := b.login("device", true, will)
		synctest.Wait() // no time passes
		p.send(retainedState("online", 0))
		watcher.expect(`publish state "offline" qos=1 id=1`)
		watcher.expect(`publish state "online"`)
	})
}
