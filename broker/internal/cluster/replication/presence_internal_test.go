package replication

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
)

func TestSilenceCountsOnlyWithAMajority(t *testing.T) {
	roster := membership.Roster{Members: []membership.Member{{Number: 1}, {Number: 2}, {Number: 3}}, Next: 4}
	for _, cutOff := range []bool{false, true} {
		silent, other := &peer{member: 2, process: 20}, &peer{member: 3, process: 30}
		n := &Node{identity: Identity{Member: 1}, peers: []*peer{silent, other}}
		for range 2 * goneTicks {
			if n.agePeers(roster); !cutOff {
				other.silent = 0
			}
		}
		if gone := n.Gone(Process{Member: 2, ID: 20}); gone == cutOff {
			t.Errorf("cut off %v: the silent peer is gone: %v", cutOff, gone)
		}
	}
}
