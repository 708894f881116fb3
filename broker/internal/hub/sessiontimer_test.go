package hub_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// openShortLived opens a session with a will for the topic w, whose body is the client id.
func (n *failoverNode) openShortLived(client string, expiry uint32) *hub.Session {
	n.Helper()
	p := n.publisher(message.MQTT)
	r, err := p.Route([]byte("amq.topic"), []byte("w"))
	check(n.T, err)
	m := durable(client)
	m.Exchange, m.Key, m.Encoding, m.Owned, m.Publisher = r.Exchange, r.Key, message.MQTT, true, client
	will, err := p.NewWill(r, &m, 0, 0, 0)
	check(n.T, err)
	s, _, err := n.host.OpenSession(n.Context(), hub.SessionOptions{
		ClientID: client, Expiry: expiry, Access: n.access, Sink: newSink(), Origin: n.hub.NewOrigin(), Limit: 10, Will: will,
		Yield: func(bool) { n.Errorf("the connection of %s is ended", client) },
	})
	check(n.T, err)
	s.Resume()
	return s
}

// TestConnectedSessionsOutlastTransfers: no replica expires a session or publishes its will while its client is connected to any
// node. Both happen once the connection has ended.
func TestConnectedSessionsOutlastTransfers(t *testing.T) {
	lasts := time.Minute
	if testing.Short() {
		lasts = 6 * time.Second
	}
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(3 * time.Millisecond)
		observer := f.nodes[0]
		observer.declareWillQueue()
		sessions := map[*hub.Session]*failoverNode{}
		for _, n := range f.nodes {
			for i, expiry := range []uint32{0, 2, 2} {
				sessions[n.openShortLived(fmt.Sprintf("client-%d-%d", n.number, i), expiry)] = n
			}
		}
		expect := func(sessions, wills int) {
			f.Helper()
			time.Sleep(5 * time.Second)
			for _, n := range f.nodes {
				if got := n.host.Sessions().Count(); got != sessions {
					f.Errorf("node %d has %d sessions, want %d", n.number, got, sessions)
				}
			}
			if got := observer.ready("heirs"); got != wills {
				f.Errorf("%d wills were published, want %d", got, wills)
			}
		}
		newTraffic(f).transferAll(lasts)
		expect(len(sessions), 0)
		for s, n := range sessions {
			n.breaks(s)
		}
		newTraffic(f).transferAll(3 * time.Second)
		expect(0, len(sessions))
	})
}

// A session whose end could not be awaited is ended again, and does not stay until its client returns.
func TestFailedEndOfASessionIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStalling()
		b := open(t, disk, small())
		s, _ := b.session("s", false, newSink())
		check(t, s.SetExpiry(t.Context(), 0))
		disk.stall()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if s.Close(ctx) == nil {
			t.Error("the session has ended without the disk")
		}
		disk.goOn()
		if time.Sleep(time.Minute); b.host.Sessions().Count() != 0 {
			t.Error("the session stays")
		}
	})
}
