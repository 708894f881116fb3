// Package exhaustion lets clients of all protocols request as much as they can from a broker with a memory limit. The broker must stay
// within the limit, serve a bystander throughout, and start again under the same limit.
//
// A behaviour is one way to be greedy within the documented limits. An episode is a behaviour of one user in one virtual host, for some
// seconds. The seed decides the episodes, but not the kernel's scheduling.
package exhaustion

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

var (
	duration = flag.Duration("exhaustion.for", time.Minute, "how long the clients are greedy")
	runSeed  = flag.Uint64("exhaustion.seed", seed.First(), "selects the episodes")
	limitMiB = flag.Int64("exhaustion.limit", 512, "the broker's memory limit in MiB")
	only     = flag.String("exhaustion.only", "", "behaviours that take part, or beginnings of their names, separated by commas; empty means all")
	alone    = flag.Bool("exhaustion.alone", false, "run each behaviour against a broker of its own, by all users at once")
	patience = flag.Duration("exhaustion.patience", 5*time.Second, "how long the bystander waits for a response")
	program  = flag.String("exhaustion.program", "", "the broker's program, in place of one that is built")
	keep     = flag.String("exhaustion.keep", "", "a directory that gets the logs and profiles, also of runs that pass")
)

const (
	kib = 1 << 10
	mib = 1 << 20

	// tenants is the number of greedy users, and of their virtual hosts. Each user has all permissions in each of them.
	tenants = 3

	// An episode begins in each interval, so about six run at once.
	episodeInterval = 2 * time.Second
	minEpisode      = 4 * time.Second
	maxEpisode      = 20 * time.Second

	// resetInterval is how often a virtual host is deleted and created again. What is stored would otherwise fill the broker's memory
	// for good, and all later episodes would be refused at once.
	resetInterval = 20 * time.Second

	// ordinaryRun is the length from which all behaviours together must be refused something.
	ordinaryRun = 30 * time.Second
)

// A behaviour is one way to be greedy.
type behaviour struct {
	name string
	// disk is how many bytes it may send until their virtual hosts are reset, if the broker stores them; otherwise 0.
	disk int64
	// start starts the clients, which go on until the episode ends.
	start func(e *episode)
}

// selected returns the behaviours that take part.
func selected(t *testing.T) (chosen []behaviour) {
	all := slices.Concat(mqttBehaviours, amqp091Behaviours, amqp10Behaviours, jmsBehaviours, serviceBusBehaviours, fleetBehaviours, ruleBehaviours, httpBehaviours)
	for prefix := range strings.SplitSeq(*only, ",") {
		before := len(chosen)
		for _, b := range all {
			if strings.HasPrefix(b.name, prefix) {
				chosen = append(chosen, b)
			}
		}
		if len(chosen) == before {
			t.Fatalf("-exhaustion.only: no behaviour begins with %q", prefix)
		}
	}
	return chosen
}

// A cue is an episode in a schedule.
type cue struct {
	behaviour
	user, host int
	at, length time.Duration
}

// mix returns a schedule in which every behaviour has its turn before any has another.
func mix(rng *rand.Rand, behaviours []behaviour) (schedule []cue) {
	var deck []int
	for at := time.Duration(0); at < *duration; at += episodeInterval {
		if len(deck) == 0 {
			deck = rng.Perm(len(behaviours))
		}
		length := minEpisode + time.Duration(rng.Int64N(int64(maxEpisode-minEpisode)))
		schedule = append(schedule, cue{behaviours[deck[0]], rng.IntN(tenants), rng.IntN(tenants), at, length})
		deck = deck[1:]
	}
	return schedule
}

// unison returns a schedule in which all users have one behaviour for the whole time.
func unison(b behaviour) (schedule []cue) {
	for i := range tenants {
		schedule = append(schedule, cue{behaviour: b, user: i, host: i, length: maxEpisode + *duration})
	}
	return schedule
}

// buildProgram builds the broker for a test, unless a flag names it.
func buildProgram(t *testing.T) {
	if *program != "" {
		return
	}
	*program = loopback.Program(t, "")
	t.Cleanup(func() { *program = "" })
}

func TestExhaustion(t *testing.T) {
	panics.Watch(t)
	behaviours := selected(t)
	buildProgram(t)
	if *alone {
		for _, b := range behaviours {
			t.Run(b.name, func(t *testing.T) { run(t, unison(b)) })
		}
		return
	}
	t.Logf("-exhaustion.seed=%d", *runSeed)
	refusals := run(t, mix(rand.New(rand.NewPCG(*runSeed, 0)), behaviours))
	if refusals == 0 && *only == "" && *duration >= ordinaryRun && !t.Failed() {
		t.Error("no client was refused or blocked: the behaviours do not reach the limit")
	}
}

// run plays a schedule against a new broker, kills the broker at its end, and starts it again. It returns how often clients were refused.
func run(t *testing.T, schedule []cue) (refusals int) {
	b := startBroker(t)
	c := newCrowd(b)
	by := &bystander{broker: b}
	if err := by.leaveMessage(); err != nil {
		t.Fatalf("the bystander, before the greedy clients: %v", err)
	}

	greed, endGreed := context.WithCancel(t.Context())
	defer endGreed()
	visits, endVisits := context.WithTimeout(b.life, *duration)
	defer endVisits()
	var greedy, visitors sync.WaitGroup
	for i, q := range schedule {
		greedy.Go(func() { c.play(greed, i, q) })
	}
	visitors.Go(func() { c.resetHosts(visits) })
	visitors.Go(func() { by.visit(visits) })
	visitors.Wait()
	b.kill() // under load, so that the next start finds all that the clients hold
	endGreed()
	greedy.Wait()
	t.Logf("the bystander: %v", by)
	refusals = c.tally.report(t)
	if b.exceeded {
		return refusals
	}

	b.restart()
	if err := by.fetchMessage(); err != nil {
		b.fail("the bystander's message after the restart: %v", err)
	}
	visits, endVisits = context.WithTimeout(b.life, min(*duration/10, 10*time.Second))
	defer endVisits()
	by.visit(visits)
	b.kill()
	return refusals
}

// sleep waits, and reports whether the context still lasts.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func userName(i int) string { return fmt.Sprint("user", i) }
func hostName(i int) string { return fmt.Sprint("host", i) }
