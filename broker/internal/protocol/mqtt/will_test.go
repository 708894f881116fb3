package mqtt_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// TestWillOfAConnectionThatIsNotAccepted: the broker stops while a client connects, and does not answer it. The client's will is that of
// its next connection. It counts nevertheless where it took the place of one that waited. [MQTT-3.1.2-8]
func TestWillOfAConnectionThatIsNotAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		expiry, delay uint32 // of the session, of the will
		before        bool   // the client was connected before
		want          int
	}{
		"of a session":              {1000, 0, false, 0},
		"with a delay":              {1000, 10, false, 0},
		"after another connection":  {1000, 0, true, 1},
		"after another, with delay": {1000, 10, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBroker(t)
				b.stop()
				disk := vfstest.NewCrash()
				var slow atomic.Bool
				disk.Before = func(op vfstest.Op, _ string) {
					if op == vfstest.OpSync && slow.Load() {
						time.Sleep(time.Second)
					}
				}
				b.fs = disk
				b.start()
				b.queue("w", "w")
				connect := func() *peer {
					p := b.pipe("a")
					p.version = packet.V5
					p.send(&packet.Connect{
						Version: packet.V5, ClientID: "a", Properties: packet.Properties(nil).AppendNumber(packet.SessionExpiry, c.expiry),
						Will: &packet.Will{QoS: 1, Topic: "w", Payload: []byte("x"), Properties: packet.Properties(nil).AppendNumber(packet.WillDelay, c.delay)},
					})
					return p
				}
				if c.before {
					p := connect()
					p.expect("connack 00")
					p.Close() //nolint:errcheck // that is the point
					synctest.Wait()
				}
				slow.Store(true)
				p := connect()
				synctest.Wait() // the session, or its will, is on its way to the disk
				if err := b.endpoint.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
				p.Close() //nolint:errcheck // done with it
				slow.Store(false)
				time.Sleep(time.Second)
				b.stop()
				b.start()
				time.Sleep(time.Minute)
				synctest.Wait()
				for _, q := range b.hub.Inspect("/") {
					if q.Name == "w" && q.Ready != c.want {
						t.Errorf("%d wills, wanted %d", q.Ready, c.want)
					}
				}
			})
		})
	}
}

// TestWillOfASessionResumedWithoutExpiry: the log has the retained will once, so a crash publishes it once.
func TestWillOfASessionResumedWithoutExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.stop()
		disk := vfstest.NewCrash()
		b.fs = disk
		b.start()
		b.queue("w", "w")
		first, second := b.pipe("first"), b.pipe("second")
		first.version, second.version = packet.V5, packet.V5
		first.send(&packet.Connect{Version: packet.V5, ClientID: "a", Properties: packet.Properties(nil).AppendNumber(packet.SessionExpiry, 100)})
		first.expect("connack 00")
		first.Close() //nolint:errcheck // done with it
		second.send(&packet.Connect{Version: packet.V5, ClientID: "a", Will: &packet.Will{QoS: 1, Retain: true, Topic: "w", Payload: []byte("x")}})
		second.expect("connack 00 present")
		synctest.Wait()
		b.fs = disk.PowerLoss(1)
		second.Close() //nolint:errcheck // done with it
		b.stop()
		b.start()
		time.Sleep(time.Minute)
		for _, q := range b.hub.Inspect("/") {
			if q.Name == "w" && q.Ready != 1 {
				t.Errorf("%d wills", q.Ready)
			}
		}
	})
}
