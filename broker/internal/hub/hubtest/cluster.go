package hubtest

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/memnet"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// Patience waits for a state of a cluster, and checks once in each tick of Raft.
var Patience = poll.Within(2 * time.Minute).Every(raftgroup.TickInterval)

// Address returns the name and address of the node with a number.
func Address(node int) string { return fmt.Sprint("node-", node) }

// Slots returns the membership that consists of the nodes with some numbers.
func Slots(nodes ...int) (slots []membership.VoterSlot) {
	for _, node := range nodes {
		slots = append(slots, membership.VoterSlot{Name: Address(node), Address: Address(node)})
	}
	return slots
}

// A Network connects numbered nodes in memory. The zero Network is ready for use.
type Network struct {
	memnet.Network
	Loses atomic.Pointer[func(to string, m replication.Message) bool] // selects the messages that are lost; nil for none
}

type lossy struct {
	*memnet.Transport
	network *Network
}

func (l lossy) Send(to string, m replication.Message) {
	if loses := l.network.Loses.Load(); loses == nil || !(*loses)(to, m) {
		l.Transport.Send(to, m)
	}
}

// Peers returns the options that connect a node. Node 0 founds the cluster, and the others join it. An expulsion fails the test.
func (n *Network) Peers(t testing.TB, node int) *hub.Peers {
	name := Address(node)
	return &hub.Peers{
		Name: name, Address: name, Transport: lossy{n.Transport(name), n}, Join: node > 0, Cancel: t.Context().Done(),
		OnExpelled: func(err error) { t.Errorf("%s was expelled: %v", name, err) },
	}
}

// LoseFor loses the peer messages of a service for some time from now.
func (n *Network) LoseFor(d time.Duration, service replication.Service) {
	n.Loses.Store(new(func(_ string, m replication.Message) bool {
		return m.PeerMessage != nil && m.PeerMessage.Service == service
	}))
	time.AfterFunc(d, func() { n.Loses.Store(nil) })
}

// Form grows a cluster from node 0 to three nodes, and waits until its membership is settled. It calls open for the nodes 1 and 2 at the
// same time.
func Form(t testing.TB, open func(node int) *hub.Hub) (hubs [3]*hub.Hub) {
	t.Helper()
	hubs[0] = open(0)
	var joining sync.WaitGroup
	joining.Go(func() { hubs[1] = open(1) })
	joining.Go(func() { hubs[2] = open(2) })
	Patience.Succeeds(t, func() error { return hubs[0].Node().WantMembers(t.Context(), Slots(0, 1, 2)) })
	joining.Wait()
	Patience.Until(t, "the cluster has three members", func() bool {
		v := hubs[0].Node().Members()
		return len(v.Roster.Members) == len(hubs) && v.Settled()
	})
	return hubs
}

// A Cluster is three hubs with a Client each.
type Cluster struct {
	Network
	Nodes [3]*Client
}

// WithCluster runs a test in a bubble of package synctest, on a cluster whose node 0 leads all groups.
func WithCluster(t *testing.T, test func(*testing.T, *Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c, small := new(Cluster), config.Default()
		small.Storage.Shards, small.Storage.SegmentBytes, small.Limits.MessageBytes = 4, 1<<20, 256<<10
		hubs := Form(t, func(node int) *hub.Hub {
			return Open(t, hub.Options{Config: small, Incarnation: Address(node), Logger: digests.Logger(t, c, nil), Peers: c.Peers(t, node)})
		})
		for i, h := range hubs {
			Patience.Until(t, "the node has a lease", h.Node().HasLease)
			c.Nodes[i] = NewClient(t, h)
		}
		c.Lead(0)
		test(t, c)
	})
}

// Lead hands all leaderships to a node, and lets ten seconds pass for the transfers.
func (c *Cluster) Lead(node int) {
	for i, n := range c.Nodes {
		n.Hub.Node().HandOver(i != node)
	}
	time.Sleep(10 * time.Second)
	leader := c.Nodes[node]
	for _, q := range leader.Host.Queues.All() {
		if !leader.Hub.Node().Leads(q) {
			leader.t.Fatalf("node %d does not lead all queues", node)
		}
	}
}
