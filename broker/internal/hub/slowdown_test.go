package hub_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

// TestSlowClusterKeepsLeadersAndLeases: one node waits for its processor, and then no message arrives for three seconds.
func TestSlowClusterKeepsLeadersAndLeases(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		terms := func() (sum uint64) {
			for _, g := range f.nodes[1].hub.Groups() {
				sum += g.Term
			}
			return sum
		}
		before := terms()
		for range 3 {
			f.nodes[2].hub.NoteDelay(time.Second)
		}
		time.Sleep(2 * time.Second)
		f.loses.Store(new(func(replication.Message) bool { return true }))
		time.Sleep(3 * time.Second)
		f.loses.Store(nil)
		f.awaitLeases()
		f.isolate(2)
		time.Sleep(4 * time.Second)
		f.heal()
		f.awaitLeases()
		if _, lost := f.nodes[0].hub.Node().LostLeases(); lost > 0 || terms() != before || f.nodes[0].hub.Node().Slowdown() != replication.MaxSlowdown {
			f.Errorf("%d lost leases and %d elections with a slowdown of %d", lost, terms()-before, f.nodes[0].hub.Node().Slowdown())
		}
	})
}
