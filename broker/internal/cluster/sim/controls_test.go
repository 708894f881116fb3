//go:build faults

package sim_test

import (
	"cmp"
	"regexp"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sim"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

var (
	cycle  = sim.Options{}
	stay   = sim.Options{Sizes: three}
	strand = sim.Options{Sizes: three, Favourite: "stranded leaders"}
	route  = sim.Options{Sizes: append([]int{1}, slices.Repeat([]int{5}, 80)...), Workload: sim.Routing}
)

// controls are mistakes in the core and below it, each with the violations that show it.
var controls = []struct {
	name  string
	core  *bool // a switch of package bugs, or nil
	in    sim.Controls
	run   sim.Options
	shows string
}{
	{"lying fsync", nil, sim.Controls{LyingDisk: true}, cycle, "does not start|differs|expelled"},
	{"apply before durable", &bugs.ApplyEarly, sim.Controls{}, cycle, "differs|out of range"},
	{"proposals matched by order alone", &bugs.MatchByOrder, sim.Controls{}, strand, "confirms another proposal"},
	{"empty entries drop no proposals", &bugs.KeepProposals, sim.Controls{}, strand, "a proposal of term .* waits"},
	{"leader acts before its first entry", &bugs.LeadEarly, sim.Controls{}, cycle, "given twice"},
	{"membership commit index not written", &bugs.ForgetMembers, sim.Controls{}, sim.Options{Sizes: []int{1, 3, 1, 3, 1, 3, 1}}, "does not reach 1|does not come to rest"},
	{"overwritten entries kept", &bugs.KeepOverwritten, sim.Controls{}, strand, "behind one of term|is back|differs|other bytes"},
	{"commit index before its entries", &bugs.CommitAhead, sim.Controls{}, strand, "differs|was refused|given twice|is back"},
	{"received pieces count at once", &bugs.CountPiecesEarly, sim.Controls{}, stay, "without their checkpoint"},
	{"no compaction", &bugs.NoCompaction, sim.Controls{}, stay, "keeps too much"},
	{"no repair", &bugs.NoRepair, sim.Controls{}, stay, "not repaired"},
	{"old disks accepted", &bugs.AcceptOldDisks, sim.Controls{}, stay, "out of range|differs|second leader"},
	{"id used again", &bugs.AcceptOldDisks, sim.Controls{ReuseID: true}, cycle, "out of range|differs|second leader"},
	{"deposed leader keeps its state", nil, sim.Controls{KeepDeposed: true}, cycle, "the state after entry"},
	{"new kinds before their level", nil, sim.Controls{IgnoreLevel: true}, cycle, "cannot read entry"},
	{"reads without a quorum", nil, sim.Controls{NoQuorumReads: true}, stay, "a read on"},
	{"watermark without refusals", nil, sim.Controls{ForgetRefusals: true}, route, "answered with the refusals"},
	{"no fence", nil, sim.Controls{NoFence: true}, route, "a late request"},
	{"lease checked before routing", nil, sim.Controls{CheckLeaseEarly: true}, route, "SUBACK"},
	{"lease number not compared", nil, sim.Controls{IgnoreLeaseNumber: true}, route, "SUBACK"},
	{"routes outlive their lease", nil, sim.Controls{KeepStaleRoutes: true}, route, "SUBACK"},
	{"removals without barrier", nil, sim.Controls{RemoveAtOnce: true}, route, "after UNSUBACK"},
}

// TestControls wants each mistake to show within 20 seeds, in a run that is clean without it.
func TestControls(t *testing.T) {
	for _, c := range controls {
		t.Run(c.name, func(t *testing.T) {
			for seed := uint64(1); seed <= 20; seed++ {
				o := c.run
				o.Seed, o.Controls, o.Workload = seed, c.in, cmp.Or(o.Workload, sim.Store)
				err := runBroken(o, c.core)
				if err == nil {
					continue
				}
				t.Logf("seed %d: %.150v", seed, err)
				if regexp.MustCompile(c.shows).MatchString(err.Error()) {
					o.Controls = sim.Controls{}
					if _, err := sim.Run(o); err != nil {
						t.Errorf("without the mistake: %v", err)
					}
					return
				}
			}
			t.Error("nothing was noticed")
		})
	}
}

// runBroken runs a simulation with a switch of package bugs turned on, if there is one.
func runBroken(o sim.Options, broken *bool) error {
	if broken != nil {
		*broken = true
		defer func() { *broken = false }()
	}
	_, err := sim.Run(o)
	return err
}
