package mqtt_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// Later messages reuse the memory in which a shard got the earlier ones. Those must stay whole for a session that is away, for
// one that has more than its window, and for one that gets them again.
func TestMessagesOutliveTheMemoryOfTheirBatch(t *testing.T) {
	const bursts, perBurst = 20, 5
	payload := func(n int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%03d", n), 1+n%3*1000) } // a third are too large for an arena
	b := newBroker(t)
	sessions := make(map[string]*peer)
	for _, name := range []string{"away", "also away", "silent", "busy"} {
		sessions[name] = b.connected(name, false)
		sessions[name].subscribe("t", 1)
	}
	b.drop(sessions["away"])
	b.drop(sessions["also away"])
	receive := func(s *peer, from, to int) {
		t.Helper()
		for n := from; n < to; n++ {
			q, err := s.read()
			m, ok := q.(*packet.Publish)
			if !ok || !bytes.Equal(m.Payload, payload(n)) {
				t.Fatalf("%s: got %.60s (%v), want message %d", s.name, describe(q), err, n)
			}
			s.send(&packet.Puback{PacketID: m.PacketID})
		}
	}
	p := b.connected("p", true)
	for first := 0; first < bursts*perBurst; first += perBurst {
		var burst []byte
		for n := first; n < first+perBurst; n++ {
			burst = (&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: uint16(n + 1), Payload: payload(n)}).Append(burst, packet.V311)
		}
		p.write(burst)
		for n := first; n < first+perBurst; n++ {
			p.expect(fmt.Sprintf("puback %d", n+1))
		}
		receive(sessions["busy"], first, first+perBurst)
	}
	b.drop(sessions["silent"])
	for _, name := range []string{"away", "also away", "silent"} {
		receive(b.connected(name, false), 0, bursts*perBurst)
	}
}
