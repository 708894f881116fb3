package hub_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// withMembers runs a test on a cluster without objects, whose nodes have leases. The first node leads all groups.
func withMembers(t *testing.T, size int, test func(*failover)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // ends the calls of a test that fails
		f := newCluster(t, 1, func(text string) { t.Error(text) })
		f.config.Storage.SegmentBytes = 128 << 10
		f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds)}
		f.nodes[0].enter()
		if size > 1 {
			f.resizeInOrder(size, func() {})
			f.lead(f.nodes[0])
			f.awaitLeases()
		}
		test(f)
	})
}

func (n *failoverNode) serves() bool {
	_, err := n.hub.Node().Outage()
	return err == nil
}

func (f *failover) awaitLeases() {
	f.Helper()
	for _, n := range f.nodes {
		hubtest.Patience.Until(f.T, "all nodes have a lease", n.serves)
	}
}

// takes fails if a function needs more than some time.
func (f *failover) takes(most time.Duration, what string, do func()) {
	f.Helper()
	start := time.Now()
	if do(); time.Since(start) > most {
		f.Errorf("%s took %v, want %v at most", what, time.Since(start), most)
	}
}

func TestSoleMemberHasALeaseAtOnce(t *testing.T) {
	withMembers(t, 1, func(f *failover) {
		n := f.nodes[0]
		if !n.serves() || !n.hub.Founds() || n.hub.Catalog().FeatureLevel() != feature.Supported {
			f.Fatalf("serves: %t, founds: %t, level %d", n.serves(), n.hub.Founds(), n.hub.Catalog().FeatureLevel())
		}
		origin := n.hub.NewOrigin()
		disk := f.powerOff(n)
		f.takes(50*time.Millisecond, "a start after a crash", func() { n = f.replace(n, disk) })
		if !n.serves() || n.hub.Founds() || n.hub.NewOrigin() == origin {
			f.Errorf("serves: %t, founds: %t, or an origin repeats", n.serves(), n.hub.Founds())
		}
	})
}

func TestMembersShareTheIncarnation(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		origins := make(map[uint64]bool)
		for _, n := range f.nodes {
			origin := n.hub.NewOrigin()
			if n.hub.Incarnation() != hubtest.Address(0) || origins[origin] || origin >= 1<<53 || len(n.hub.Node().LeaseHolders()) != 3 {
				f.Errorf("node %d: incarnation %q, origin %d, leases of %v", n.number, n.hub.Incarnation(), origin, n.hub.Node().LeaseHolders())
			}
			origins[origin] = true
		}
	})
}

func TestLeaseEndsUnderACut(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.isolate(2)
		time.Sleep(5 * time.Second)
		lasts, err := f.nodes[2].hub.Node().Outage()
		if lasts < 2*time.Second || errcode.CodeOf(err) != errcode.Unavailable || !strings.Contains(err.Error(), "majority") {
			f.Errorf("outage of %v: %v", lasts, err)
		}
		if holders := f.nodes[0].hub.Node().LeaseHolders(); len(holders) != 2 || !f.nodes[1].serves() {
			f.Errorf("leases of %v", holders)
		}
		f.heal()
		f.takes(time.Second, "a new lease", f.awaitLeases)
	})
}

func TestOrderlyStopReleasesTheLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		f.takes(200*time.Millisecond, "a stop", n.close)
		if holders := f.nodes[0].hub.Node().LeaseHolders(); len(holders) != 2 {
			f.Errorf("leases of %v", holders)
		}
		f.replace(n, n.disk)
		f.takes(time.Second, "a new lease", f.awaitLeases)
	})
}

// TestLeasesOutliveTheLeader: the transport reports the end of the leader's process, as it does after kill -9.
func TestLeasesOutliveTheLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		time.Sleep(450 * time.Millisecond)
		f.kill(f.nodes[0])
		for range 500 {
			time.Sleep(10 * time.Millisecond)
			for _, n := range f.nodes[1:] {
				if _, err := n.hub.Node().Outage(); err != nil {
					f.Fatalf("node %d: %v", n.number, err)
				}
			}
		}
	})
}

// kill takes a node away, and tells the others that its process has ended.
func (f *failover) kill(dead *failoverNode) {
	f.isolate(dead.number)
	for _, n := range f.nodes {
		n.hub.Lost(hubtest.Address(dead.number))
	}
}
