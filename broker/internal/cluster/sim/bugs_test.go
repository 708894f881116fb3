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

// injectedBugs are mistakes in the core and below it, each with the violations that show it.
var injectedBugs = []struct {
	name  string
	core  *bool // a switch of package bugs, or nil
	in    sim.InjectedBugs
	run   sim.Options
	shows string
}{
	{"lying fsync", nil, sim.InjectedBugs{LyingDisk: true}, cycle, "does not start|differs|expelled"},
	{"apply before durable", &bugs.ApplyEarly, sim.InjectedBugs{}, cycle, "differs|out of range"},
	{"proposals matched by order alone", &bugs.MatchByOrder, sim.InjectedBugs{}, strand, "confirms another proposal"},
	{"empty entries drop no proposals", &bugs.KeepProposals, sim.InjectedBugs{}, strand, "a proposal of term .* waits"},
	{"leader acts before its first entry", &bugs.LeadEarly, sim.InjectedBugs{}, cycle, "given twice"},
	{"membership commit index not written", &bugs.ForgetMembers, sim.InjectedBugs{}, sim.Options{Sizes: []int{1, 3, 1, 3, 1, 3, 1}}, "does not reach 1|does not come to rest"},
	{"overwritten entries kept", &bugs.KeepOverwritten, sim.InjectedBugs{}, strand, "behind one of term|is back|differs|other bytes"},
	{"commit index before its entries", &bugs.CommitAhead, sim.InjectedBugs{}, strand, "differs|was refused|given twice|is back"},
	{"received pieces count at once", &bugs.CountPiecesEarly, sim.InjectedBugs{}, stay, "without their checkpoint"},
	{"no compaction", &bugs.NoCompaction, sim.InjectedBugs{}, stay, "keeps too much"},
	{"no repair", &bugs.NoRepair, sim.InjectedBugs{}, stay, "not repaired"},
	{"old disks accepted", &bugs.AcceptOldDisks, sim.InjectedBugs{}, stay, "out of range|differs|second leader"},
	{"id used again", &bugs.AcceptOldDisks, sim.InjectedBugs{ReuseID: true}, cycle, "out of range|differs|second leader"},
	{"deposed leader keeps its state", nil, sim.InjectedBugs{KeepDeposed: true}, cycle, "the state after entry"},
	{"new kinds before their level", nil, sim.InjectedBugs{IgnoreLevel: true}, cycle, "cannot read entry"},
	{"reads without a quorum", nil, sim.InjectedBugs{NoQuorumReads: true}, stay, "a read on"},
	{"watermark without refusals", nil, sim.InjectedBugs{ForgetRefusals: true}, route, "answered with the refusals"},
	{"no fence", nil, sim.InjectedBugs{NoFence: true}, route, "a late request"},
	{"lease checked before routing", nil, sim.InjectedBugs{CheckLeaseEarly: true}, route, "SUBACK"},
	{"lease number not compared", nil, sim.InjectedBugs{IgnoreLeaseNumber: true}, route, "SUBACK"},
	{"routes outlive their lease", nil, sim.InjectedBugs{KeepStaleRoutes: true}, route, "SUBACK"},
	{"removals without barrier", nil, sim.InjectedBugs{RemoveAtOnce: true}, route, "after UNSUBACK"},
	{"tenure ends with its lease", nil, sim.InjectedBugs{NoAbsence: true}, route, "loses its tenure"},
	{"no resumption", nil, sim.InjectedBugs{NoResumption: true}, route, "two owners|was seized"},
	{"requests outlive their claim", nil, sim.InjectedBugs{KeepLostRequests: true}, route, "was seized"},
}

// TestInjectedBugs wants each mistake to show within 20 seeds, in a run that is clean without it.
func TestInjectedBugs(t *testing.T) {
	for _, c := range injectedBugs {
		t.Run(c.name, func(t *testing.T) {
			for seed := uint64(1); seed <= 20; seed++ {
				o := c.run
				o.Seed, o.InjectedBugs, o.Workload = seed, c.in, cmp.Or(o.Workload, sim.Store)
				err := runBroken(o, c.core)
				if err == nil {
					continue
				}
				t.Logf("seed %d: %.150v", seed, err)
				if regexp.MustCompile(c.shows).MatchString(err.Error()) {
					o.InjectedBugs = sim.InjectedBugs{}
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
