package mqtt_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// connectedByPipe returns a client of version 3.1.1 for a test that owns the time.
func (b *broker) connectedByPipe(id string, keepAlive uint16) *peer {
	p := b.pipe(id)
	p.send(&packet.Connect{Version: packet.V311, ClientID: id, CleanStart: true, KeepAlive: keepAlive})
	p.next()
	return p
}

// expectAfterPongs reads answers to pings until another packet comes, and returns their number.
func (p *peer) expectAfterPongs(want string) (pongs int) {
	p.Helper()
	got := p.next()
	for ; strings.HasPrefix(got, "pingresp"); got = p.next() {
		pongs++
	}
	if got != want {
		p.Errorf("got %s, want %s", got, want)
	}
	return pongs
}

func TestPublishersWaitAtAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.stop()
		disk := vfstest.NewFaulty(b.fs)
		b.fs = disk
		b.start()
		b.queue("q", "t")
		synctest.Wait()
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		time.AfterFunc(time.Minute, disk.Clear)
		p, pongs := b.connectedByPipe("p", 2), 0
		for id := range uint16(20) {
			p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: id + 1, Payload: make([]byte, 900<<10)})
			pongs += p.expectAfterPongs(fmt.Sprint("puback ", id+1))
		}
		if pongs < 50 {
			t.Errorf("%d pings were answered in a minute", pongs)
		}
	})
}

func TestLargePacketWaitsBeyondTheKeepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSmallBroker(t)
		p := b.connectedByPipe("p", 2)
		other := b.hub.Budget().Open(budget.Connections, "other")
		other.Add(b.hub.Budget().Limit() - 512<<10)
		time.AfterFunc(time.Minute, other.Close)
		go p.Write((&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: make([]byte, 500<<10)}).Append(nil, packet.V311)) //nolint:errcheck // the test reads the answer
		p.expectAfterPongs("puback 1")
	})
}

func TestStalledPacketsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSmallBroker(t)
		whole := (&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: make([]byte, 700<<10)}).Append(nil, packet.V311)
		p := b.connectedByPipe("p", 2)
		for i := range 30 { // one fills the share, one overdraws it, and the others wait
			go b.connectedByPipe(fmt.Sprint("stalled", i), 0).Write(whole[:100<<10]) //nolint:errcheck // the broker ends the connection
			synctest.Wait()
		}
		go p.Write(whole) //nolint:errcheck // the test reads the answer
		if pongs := p.expectAfterPongs("puback 1"); pongs == 0 || pongs > budget.StallSeconds+3 {
			t.Errorf("the publisher has waited for about %d seconds", pongs)
		}
		for range 3 { // the stalled clients that have waited lose their memory sooner
			go p.Write(whole) //nolint:errcheck // the test reads the answer
			if pongs := p.expectAfterPongs("puback 1"); pongs > 4 {
				t.Errorf("a later message has waited for about %d seconds", pongs)
			}
		}
	})
}

func TestPingsAreAnsweredDuringASecurityRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.stop()
		b.config.MQTT.DynamicSecurity = true
		b.start()
		b.endpoint.OnSecurityRequest = func(endpoint.Request) { time.Sleep(time.Minute) }
		p := b.pipe("p")
		p.send(&packet.Connect{Version: packet.V311, ClientID: "p", CleanStart: true, KeepAlive: 2, Username: []byte("guest"), Password: []byte("guest")})
		p.next()
		p.send(&packet.Publish{Topic: []byte(topic.SecurityRequests), QoS: 1, PacketID: 1, Payload: []byte("{}")})
		if pongs := p.expectAfterPongs("puback 1"); pongs < 50 {
			t.Errorf("%d pings were answered in a minute", pongs)
		}
	})
}

func TestWillsWaitForAFullDisk(t *testing.T) {
	for _, will := range []packet.Will{{Topic: "w", QoS: 1}, {Topic: "w"}, {Topic: "$delayed/1/w"}} {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(t)
			b.stop()
			disk := vfstest.NewFaulty(b.fs)
			b.fs = disk
			b.start()
			b.queue("filler", "t")
			b.queue("wills", "w")
			device, p := b.pipe("device"), b.connectedByPipe("p", 0)
			device.send(&packet.Connect{Version: packet.V311, ClientID: "device", CleanStart: true, Will: &will})
			device.next()
			synctest.Wait()
			disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
			for b.hub.Storage().Alarm() == "" {
				p.send(&packet.Publish{Topic: []byte("t"), Payload: make([]byte, 900<<10)})
				time.Sleep(2 * time.Second)
			}
			device.Close() //nolint:errcheck // a pipe closes without an error
			time.Sleep(10 * time.Second)
			disk.Clear()
			time.Sleep(time.Minute)
			host, err := b.hub.VirtualHost("/")
			if err != nil {
				t.Fatal(err)
			}
			if n := host.Queues.Lookup("wills").Count().Ready; n != 1 {
				t.Errorf("the will %+v has arrived %d times", will, n)
			}
		})
	}
}
