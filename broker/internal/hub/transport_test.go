package hub_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// connectedOptions returns the options of a node that has real connections on loopback.
func connectedOptions(t *testing.T, certificates, name string, join bool) (hub.Options, *transport.Transport) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	c, address := small(), listener.Addr().String()
	transport, err := transport.New(transport.Options{Listener: listener, Address: address, Certificates: certificates, SegmentBytes: int64(c.Storage.SegmentBytes)})
	check(t, err)
	t.Cleanup(func() { check(t, transport.Close()) })
	fail := func(err error) { t.Errorf("%s: %v", name, err) }
	return hub.Options{
		Config: c, FS: vfstest.NewCrash(), Dir: "data", Incarnation: name, Logger: digests.Logger(t, certificates, nil), Fatal: fail,
		Peers: &hub.Peers{Name: name, Address: address, Transport: transport, Join: join, Cancel: t.Context().Done(), OnExpelled: fail},
	}, transport
}

// TestThreeNodesOverTLS grows a cluster over real connections, and ends the connections of its first node.
func TestThreeNodesOverTLS(t *testing.T) {
	panics.Watch(t)
	certificates := t.TempDir()
	check(t, transport.CreateCertificates(certificates))
	var (
		hubs       [3]*hub.Hub
		transports [3]*transport.Transport
		voterSlots []membership.VoterSlot
		joining    sync.WaitGroup
	)
	t.Cleanup(func() { closeTogether(t, &joining, &hubs) })
	for i, name := range []string{"a", "b", "c"} {
		var o hub.Options
		o, transports[i] = connectedOptions(t, certificates, name, i > 0)
		voterSlots = append(voterSlots, membership.VoterSlot{Name: name, Address: o.Peers.Address})
		joining.Go(func() {
			var err error
			if hubs[i], err = hub.Open(o); err != nil {
				t.Error(err)
			}
		})
		if i == 0 {
			joining.Wait()
		}
	}
	first := &failoverNode{bench: &bench{T: t, hub: hubs[0]}, user: "guest"}
	first.enter()
	first.queue("before", object.QueueSpec{Durable: true})
	hubtest.Patience.Until(t, "the members are wanted", func() bool { return hubs[0].Node().WantMembers(t.Context(), voterSlots) == nil })
	hubtest.Patience.Until(t, "the cluster has three members", func() bool {
		v := hubs[0].Node().Members()
		return len(v.Roster.Members) == 3 && v.Settled()
	})
	joining.Wait()
	for _, h := range hubs[1:] {
		hubtest.Patience.Until(t, "a new member has the queue", func() bool { return strings.Contains(h.Installed(), "before") })
	}

	check(t, transports[0].Close())
	began := time.Now()
	hubtest.Patience.Until(t, "the others lead all groups", func() bool {
		b, c := hubs[1].Groups(), hubs[2].Groups()
		for g := range b {
			if !b[g].Leads && !c[g].Leads {
				return false
			}
		}
		return true
	})
	t.Log("failover took at most", time.Since(began))
}

func closeTogether(t *testing.T, opening *sync.WaitGroup, hubs *[3]*hub.Hub) {
	opening.Wait()
	var closing sync.WaitGroup
	for _, h := range hubs {
		if h != nil {
			closing.Go(func() {
				if err := h.Close(context.Background()); err != nil {
					t.Error(err)
				}
			})
		}
	}
	closing.Wait()
}
