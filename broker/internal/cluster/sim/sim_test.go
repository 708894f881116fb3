package sim_test

import (
	"flag"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sim"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	first   = flag.Uint64("sim.seed", seed.First(), "first seed")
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
	for began := time.Now(); failures < 10; seed++ {
		runs := seed - *first
		requested := *runTime == 0 && runs < *seeds || time.Since(began) < *runTime
		if !requested && (runs >= maxSeedsForEvents || len(missingEvents(total, runs)) == 0) {
			break
		}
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
	if missing := missingEvents(total, seed-*first); len(missing) > 0 {
		t.Errorf("the runs did too little: no %q", missing)
	}
}

// maxSeedsForEvents bounds the seeds that TestInvariants tries while an event is missing. Two hundred seeds in a row can lack a fenced request.
const maxSeedsForEvents = 2000

// missingEvents returns the events that a hundred or more runs must have, and that their report lacks.
func missingEvents(total sim.Report, runs uint64) []string {
	if runs < 100 || *routing {
		return nil
	}
	required := []string{"installed a snapshot", "dropped proposals", "rebuilt states", "expulsions", "raised levels", "reads", "passed barriers", "fenced requests"}
	return slices.DeleteFunc(required, func(event string) bool { return total[event] > 0 })
}

func TestSeedDecidesTheRun(t *testing.T) {
	for seed := range uint64(10) {
		one, _ := sim.Run(sim.Options{Seed: seed})
		if other, _ := sim.Run(sim.Options{Seed: seed}); !maps.Equal(one, other) {
			t.Errorf("seed %d gives\n%v, and\n%v", seed, one, other)
		}
	}
}
