package mqtt_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// countedWrites is a connection that counts its writes.
type countedWrites struct {
	net.Conn
	n *atomic.Int32
}

func (c countedWrites) Write(b []byte) (int, error) {
	c.n.Add(1)
	return c.Conn.Write(b)
}

// TestRunOfSubscriptions: the responses come in order and share their writes, and none waits for the rest of a later packet.
func TestRunOfSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		var writes atomic.Int32
		client, server := net.Pipe()
		b.accepted.Go(func() { b.endpoint.Serve(countedWrites{addressed{server}, &writes}, "", func() {}) }) // ends with the connection
		p := &peer{TB: b, Conn: client, name: "a", version: packet.V311}
		defer p.Close() //nolint:errcheck // done with it
		p.send(&packet.Connect{Version: packet.V311, ClientID: "a"})
		p.expect("connack 00")

		const count = 20
		subscribe := func(dst []byte, id uint16) []byte {
			s := packet.Subscribe{PacketID: id, Subscriptions: []packet.Subscription{{Filter: fmt.Sprint("t/", id%3)}}}
			return s.Append(dst, packet.V311)
		}
		var run []byte
		for id := range uint16(count) {
			run = subscribe(run, id+1)
		}
		run = (&packet.Unsubscribe{PacketID: 30, Filters: []string{"t/1"}}).Append(run, packet.V311)
		last := subscribe(nil, 31)
		synctest.Wait() // the writer of CONNACK would take the first responses with it
		writes.Store(0)
		p.write(append(run, last[:3]...))
		for id := range count {
			p.expect(fmt.Sprintf("suback %d 00", id+1))
		}
		p.expect("unsuback 30")
		if n := writes.Load(); n != 1 {
			t.Errorf("the responses took %d writes, want 1", n)
		}
		p.write(last[3:])
		p.expect("suback 31 00")
	})
}
