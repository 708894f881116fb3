// Command cluster tests clusters of real broker processes. Each round starts three or five brokers in namespaces of their own,
// runs clients on all of them, injects faults under a seed, and checks the history of the clients. It needs root.
//
//	go run -C test ./cluster -time 20m
//
// docs/development/test-suites.md describes the faults, the checks and the scenarios.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/test/cluster/network"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// roundTime is how long a round begins new faults.
const roundTime = 45 * time.Second

var (
	duration     = flag.Duration("time", 3*time.Minute, "how long to run rounds, or to try a control")
	firstSeed    = flag.Uint64("seed", 0, "seed of the first round, which decides its faults; the following rounds count up from it (default: random)")
	size         = flag.Int("nodes", 0, "members at the start of a round: 3, 5, or 1 that grows to 3 under load (default: the seed decides)")
	faultNames   = flag.String("faults", "", "kinds of faults, separated by commas (default: all of "+names(faults)+")")
	scenarioName = flag.String("scenario", "", "run one scenario instead of random faults: "+names(scenarios))
	bugName      = flag.String("control", "", "break a promise of the broker, and succeed only if the checker notices: "+names(injectedBugs))
	oldBinary    = flag.String("old-turnstone", "", "the broker from which the scenario rolling-upgrade starts (default: the present one at a lower feature level)")
	binary       = flag.String("turnstone", "", "a broker that was built with -tags faults (default: build one)")
)

func names[V any](m map[string]V) string { return strings.Join(slices.Sorted(maps.Keys(m)), ", ") }

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	p, err := planOfFlags()
	if err = errors.Join(err, network.Check()); err != nil {
		return err
	}
	if p.binary == "" {
		dir, err := os.MkdirTemp("", "turnstone-cluster-build-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
		if p.binary, err = loopback.Build(ctx, dir, "faults"); err != nil {
			return err
		}
	}
	raisePriority(os.Stderr)
	switch {
	case *bugName != "":
		return runInjectedBug(ctx, p, *bugName, *duration)
	case *scenarioName != "":
		return runScenario(ctx, p, *scenarioName)
	}
	return runRandom(ctx, p)
}

func planOfFlags() (plan, error) {
	p := plan{seed: *firstSeed, size: *size, binary: *binary, output: os.Stdout}
	if p.seed == 0 {
		p.seed = 1 + rand.Uint64N(1e9)
	}
	switch {
	case flag.NArg() > 0:
		return p, fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case !slices.Contains([]int{0, 1, 3, 5}, p.size):
		return p, fmt.Errorf("-nodes is %d: want 1, 3 or 5", p.size)
	}
	return p, nil
}

// runRandom runs rounds of random faults until the time is over or a round fails.
func runRandom(ctx context.Context, p plan) error {
	kinds, err := parseFaults(*faultNames)
	if err != nil {
		return err
	}
	var total summary
	defer total.print(p.output)
	for end := time.Now().Add(*duration); time.Now().Before(end); p.seed++ {
		p.large = p.seed%3 == 0
		p.script = func(r *round) error { return r.injectRandomly(kinds, min(roundTime, time.Until(end))) }
		result, err := p.run(ctx)
		if err != nil {
			return err
		}
		total.add(result)
		if err := result.report(p.output); err != nil {
			return err
		}
	}
	return nil
}
