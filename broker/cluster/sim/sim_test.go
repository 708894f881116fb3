package sim_test

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/cluster/sim"
	"github.com/turnstone-mq/turnstone/broker/internal/control"
)

var (
	first   = flag.Uint64("sim.seed", 1, "first seed")
	seeds   = flag.Uint64("sim.seeds", 100, "how many seeds")
	runTime = flag.Duration("sim.time", 0, "try seeds for this long instead")
	routing = flag.Bool("sim.routing", false, "run the workload Routing with every seed")
	trace   = flag.Bool("sim.trace", false, "print the faults and the log of every node")
	long    = flag.Bool("sim.three", false, "stay with three nodes for a long time")
)

// three are the sizes of a long run with three nodes.
var three = append([]int{1}, slices.Repeat([]int{3}, 30)...)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a run keeps little, and allocates much
	os.Exit(m.Run())
}

// TestInvariants takes clusters from one node to three, five, three and one.
func TestInvariants(t *testing.T) {
	total, seed, failures := sim.Report{}, *first, 0
	for began := time.Now(); failures < 10 && (*runTime == 0 && seed < *first+*seeds || time.Since(began) < *runTime); seed++ {
		o := sim.Options{Seed: seed}
		if *long {
			o.Sizes = three
		}
		if *routing {
			o.Workload = sim.Routing
		}
		if *trace {
			o.Trace = os.Stdout
		}
		r, err := sim.Run(o)
		if total.Add(r); err != nil {
			failures++
			t.Errorf("-sim.seed=%d -sim.seeds=1: %v", seed, err)
		}
	}
	t.Logf("seeds %d to %d", *first, seed-1)
	for _, event := range slices.Sorted(maps.Keys(total)) {
		t.Logf("%10d %s", total[event], event)
	}
	for _, event := range []string{"installed a snapshot", "dropped proposals", "rebuilt states", "expulsions", "raised levels", "reads", "passed barriers", "fenced requests"} {
		if total[event] == 0 && seed-*first >= 100 && !*routing {
			t.Errorf("the runs did too little: no %s", event)
		}
	}
}

func TestSeedDecidesTheRun(t *testing.T) {
	for seed := range uint64(10) {
		one, _ := sim.Run(sim.Options{Seed: seed})
		if other, _ := sim.Run(sim.Options{Seed: seed}); !maps.Equal(one, other) {
			t.Errorf("seed %d gives\n%v, and\n%v", seed, one, other)
		}
	}
}

var (
	cycle  = sim.Options{}
	stay   = sim.Options{Sizes: three}
	strand = sim.Options{Sizes: three, Favourite: "stranded leaders"}
	route  = sim.Options{Sizes: append([]int{1}, slices.Repeat([]int{5}, 80)...), Workload: sim.Routing}
)

// controls are mistakes in the core and below it, each with the violations that show it.
var controls = []struct {
	name  string
	in    sim.Controls
	run   sim.Options
	shows string
}{
	{"lying fsync", sim.Controls{LyingDisk: true}, cycle, "does not start|differs|expelled"},
	{"apply before durable", inCore(control.Faults{ApplyEarly: true}), cycle, "differs|out of range"},
	{"proposals matched by order alone", inCore(control.Faults{MatchByOrder: true}), strand, "confirms another proposal"},
	{"empty entries drop no proposals", inCore(control.Faults{KeepProposals: true}), strand, "a proposal of term .* waits"},
	{"leader acts before its first entry", inCore(control.Faults{LeadEarly: true}), cycle, "given twice"},
	{"membership commit index not written", inCore(control.Faults{ForgetMembers: true}), sim.Options{Sizes: []int{1, 3, 1, 3, 1, 3, 1}}, "does not reach 1|does not come to rest"},
	{"overwritten entries kept", inCore(control.Faults{KeepOverwritten: true}), strand, "behind one of term|is back|differs|other bytes"},
	{"commit index before its entries", inCore(control.Faults{CommitAhead: true}), strand, "differs|was refused|given twice|is back"},
	{"received pieces count at once", inCore(control.Faults{CountPiecesEarly: true}), stay, "without their checkpoint"},
	{"no compaction", inCore(control.Faults{NoCompaction: true}), stay, "keeps too much"},
	{"no repair", inCore(control.Faults{NoRepair: true}), stay, "not repaired"},
	{"old disks accepted", inCore(control.Faults{AcceptOldDisks: true}), stay, "out of range|differs|second leader"},
	{"id used again", sim.Controls{ReuseID: true, Faults: control.Faults{AcceptOldDisks: true}}, cycle, "out of range|differs|second leader"},
	{"deposed leader keeps its state", sim.Controls{KeepDeposed: true}, cycle, "the state after entry"},
	{"new kinds before their level", sim.Controls{IgnoreLevel: true}, cycle, "cannot read entry"},
	{"reads without a quorum", sim.Controls{NoQuorumReads: true}, stay, "a read on"},
	{"watermark without refusals", sim.Controls{ForgetRefusals: true}, route, "answered with the refusals"},
	{"no fence", sim.Controls{NoFence: true}, route, "a late request"},
	{"lease checked before routing", sim.Controls{CheckLeaseEarly: true}, route, "SUBACK"},
	{"lease number not compared", sim.Controls{IgnoreLeaseNumber: true}, route, "SUBACK"},
	{"routes outlive their lease", sim.Controls{KeepStaleRoutes: true}, route, "SUBACK"},
	{"removals without barrier", sim.Controls{RemoveAtOnce: true}, route, "after UNSUBACK"},
}

func inCore(f control.Faults) sim.Controls { return sim.Controls{Faults: f} }

// TestControls wants each mistake to show within 20 seeds, in a run that is clean without it.
func TestControls(t *testing.T) {
	for _, c := range controls {
		t.Run(c.name, func(t *testing.T) {
			for seed := *first; seed < *first+20; seed++ {
				o := c.run
				o.Seed, o.Controls, o.Workload = seed, c.in, cmp.Or(o.Workload, sim.Store)
				_, err := sim.Run(o)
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
