package everything

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

var (
	seeds    = flag.Uint64("everything.seeds", 2, "how many seeds run, from TEST_SEED on")
	program  = flag.String("everything.program", "", "the broker's program; it is built if this is empty")
	only     = flag.String("everything.only", "", "names of flows and settings, with commas, in place of those that a seed chooses")
	patience = flag.Duration("everything.patience", 2*time.Minute, "how long a flow waits for a state of the broker")
)

func build(t *testing.T, tags string) string {
	if *program != "" {
		return *program
	}
	return loopback.Program(t, tags)
}

func TestEverything(t *testing.T) {
	path := build(t, "")
	for n := range *seeds {
		p := newPlan(seed.First() + n)
		if *only != "" {
			p.keepOnly(t, strings.Split(*only, ",")...)
		}
		t.Run(fmt.Sprint("seed-", p.seed), func(t *testing.T) {
			t.Parallel()
			t.Logf("%s=%d -everything.seeds=1 repeats this run: %v", seed.Variable, p.seed, p)
			for _, failure := range p.play(t, path, *patience) {
				t.Error(failure)
			}
		})
	}
}

// TestInjectedBugs puts faults back that the broker once had, and expects the account to miss messages.
func TestInjectedBugs(t *testing.T) {
	if testing.Short() {
		t.Skip("each bug uses up the patience of a flow")
	}
	path := build(t, "faults")
	missing := regexp.MustCompile(`confirmed messages are missing|nobody has asked for`)
	for bug, flow := range map[string]string{"limit-deletes": "crashes", "drop-dead-letters": "deadletters", "settle-unrouted": "link"} {
		t.Run(bug, func(t *testing.T) {
			t.Setenv("INJECT", "control "+bug)
			p := newPlan(1)
			p.keepOnly(t, flow)
			p.variant = "local" // of the link
			failures := p.play(t, path, *patience/6)
			t.Log(failures)
			if !slices.ContainsFunc(failures, missing.MatchString) {
				t.Error("the test misses no message")
			}
		})
	}
}
