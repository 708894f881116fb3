package hub_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

// TestLeavingMemberSurrendersItsLease: no barrier waits for the lease to run out, and the member gets another lease if it stays after all.
func TestLeavingMemberSurrendersItsLease(t *testing.T) {
	for name, leaver := range map[string]int{"leader": 0, "follower": 2, "slow": 2} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				n, other := f.nodes[leaver], f.nodes[1]
				patience := 300 * time.Millisecond // of the fake clock; a lease runs out after 2 s
				if name == "slow" {
					for range 3 {
						f.nodes[0].hub.NoteDelay(time.Second)
					}
					patience *= replication.MaxSlowdown
				}
				for range 2 {
					n.hub.Node().SetLeaving(true)
					if synctest.Wait(); n.hub.Node().HasLease() {
						f.Fatal("a leaving member uses its lease")
					}
					time.Sleep(patience)
					if holders := other.hub.Node().LeaseHolders(); slices.Contains(holders, n.hub.Node().Member()) {
						f.Fatalf("members %v hold leases", holders)
					}
					n.hub.Node().SetLeaving(false)
					f.awaitLeases()
				}
				for _, n := range f.nodes {
					if own, others := n.hub.Node().LostLeases(); own+others != 0 {
						f.Errorf("node %d counts %d and %d lost leases", n.number, own, others)
					}
				}
			})
		})
	}
}
