package sim_test

import (
	"flag"
	"maps"
	"os"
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
	trace   = flag.Bool("sim.trace", false, "print the faults and the log of every node")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(2000) // a run keeps little, and allocates much
	os.Exit(m.Run())
}

// TestInvariants takes clusters from one node to three, five, three and one.
func TestInvariants(t *testing.T) {
	total, seed, failures := sim.Report{}, *first, 0
	for began := time.Now(); failures < 10 && (*runTime == 0 && seed < *first+*seeds || time.Since(began) < *runTime); seed++ {
		o := sim.Options{Seed: seed}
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
	for _, event := range []string{"installed a snapshot", "dropped proposals", "rebuilt states", "expulsions", "raised levels", "reads"} {
		if total[event] == 0 && seed-*first >= 100 {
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

// TestControls builds mistakes into the core and below it. The simulator must find each within 20 seeds.
func TestControls(t *testing.T) {
	inCore := func(f control.Faults) sim.Controls { return sim.Controls{Faults: f} }
	three := []int{1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3}
	for name, o := range map[string]sim.Options{
		"lying fsync":                         {Controls: sim.Controls{LyingDisk: true}},
		"apply before durable":                {Controls: inCore(control.Faults{ApplyEarly: true})},
		"proposals matched by order alone":    {Controls: inCore(control.Faults{MatchByOrder: true})},
		"empty entries drop no proposals":     {Controls: inCore(control.Faults{KeepProposals: true})},
		"leader acts before its first entry":  {Controls: inCore(control.Faults{LeadEarly: true})},
		"membership commit index not written": {Controls: inCore(control.Faults{ForgetMembers: true})},
		"overwritten entries kept":            {Controls: inCore(control.Faults{KeepOverwritten: true}), Sizes: three},
		"commit index before its entries":     {Controls: inCore(control.Faults{CommitAhead: true}), Sizes: three},
		"received pieces count at once":       {Controls: inCore(control.Faults{CountPiecesEarly: true})},
		"no compaction":                       {Controls: inCore(control.Faults{NoCompaction: true}), Sizes: three},
		"no repair":                           {Controls: inCore(control.Faults{NoRepair: true}), Sizes: three},
		"old disks accepted":                  {Controls: inCore(control.Faults{AcceptOldDisks: true}), Sizes: three},
		"id used again":                       {Controls: sim.Controls{ReuseID: true, Faults: control.Faults{AcceptOldDisks: true}}},
		"deposed leader keeps its state":      {Controls: sim.Controls{KeepDeposed: true}},
		"new kinds before their level":        {Controls: sim.Controls{IgnoreLevel: true}},
		"reads without a quorum":              {Controls: sim.Controls{NoQuorumReads: true}, Sizes: three},
	} {
		t.Run(name, func(t *testing.T) {
			for o.Seed = 1; o.Seed <= 20; o.Seed++ {
				if _, err := sim.Run(o); err != nil {
					t.Logf("seed %d: %.200v", o.Seed, err)
					return
				}
			}
			t.Error("nothing was noticed")
		})
	}
}
