// Package sim runs the core of a cluster under one seed, in one goroutine: packages journal, raftgroup, compaction, membership and
// replication as the broker has them, on virtual disks, a virtual network and virtual clocks. A run that finds a violation is
// repeated by its seed.
//
// An operator (operator.go) takes the cluster through its sizes while a workload runs on it, and storms of faults (fault.go,
// disk.go) alternate with calm. docs/development/simulator.md lists the invariants and the injected bugs.
package sim

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"slices"
)

// Options of Run.
type Options struct {
	Seed  uint64
	Sizes []int // through which the cluster goes, the first being 1; 1, 3, 5, 3, 1, and for some seeds 3 again
	// Favourite names the fault that is as likely as all others together; empty lets the seed decide.
	Favourite string
	// Workload is the use of the cluster; by default the seed decides.
	Workload Workload
	// Trace, if set, gets the faults, the steps of the operator and the log of every node.
	Trace io.Writer
	// InjectedBugs break promises on which the core relies: a run must then find a violation sooner or later.
	InjectedBugs InjectedBugs
}

// InjectedBugs are mistakes around the core that can be built into a run. Package bugs has the mistakes in the core.
type InjectedBugs struct {
	LyingDisk     bool // fsync does nothing
	ReuseID       bool // a node that has lost its disk returns as the same member
	KeepDeposed   bool // a deposed leader keeps the changes that it made ahead of the log
	IgnoreLevel   bool // a new version writes its record kinds before the feature level allows it
	NoQuorumReads bool // a leader answers reads from its own state

	// These concern the workload Routing.
	ForgetRefusals    bool // only the leader that refused a message knows it
	NoFence           bool // a lease that has ended is not fenced
	CheckLeaseEarly   bool // a publisher checks its lease only before it routes a batch
	IgnoreLeaseNumber bool // after routing, any valid lease will do
	KeepStaleRoutes   bool // routes that were found under one lease are used under the next
	RemoveAtOnce      bool // UNSUBACK does not wait for the barrier
	NoAbsence         bool // a tenure ends with its lease
	NoResumption      bool // a process that returns serves while its claims can still be seized
	KeepLostRequests  bool // it repeats the requests of seized claims
}

// A Report counts the events of runs by their names.
type Report map[string]int

// Violation is a promise that was broken.
type Violation struct {
	Time int64 // milliseconds since the run began
	What string
}

func (v *Violation) Error() string { return fmt.Sprintf("at %d ms: %s", v.Time, v.What) }

// Virtual time passes in slices. In each, every node takes a turn.
const (
	sliceMillis = 25
	tickMillis  = 100
	maxNodes    = 5
)

// world is one run.
type world struct {
	o      Options
	rng    *rand.Rand
	now    int64 // milliseconds
	report Report

	settings settings
	nodes    []*node // the last one is for clones
	network  network
	weather  weather
	operator operator
	history  history
	workload workload
}

// settings differ from seed to seed, so that rare combinations are common in some runs.
type settings struct {
	groups       int
	segmentBytes int64
	maxLagBytes  int64
	snapshotRate int64
	load         int // percent of slices in which a leader proposes
	favourite    int // index in faults
	lazy         int // percent of turns in which an owner or a journal leaves work for later
}

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

// chance returns true n times in a hundred.
func (w *world) chance(n int) bool { return w.rng.IntN(100) < n }

// between returns a number from low to high.
func (w *world) between(low, high int64) int64 { return low + w.rng.Int64N(high-low+1) }

// Run runs a simulation. The error is a *Violation.
func Run(o Options) (r Report, err error) {
	w := newWorld(o)
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *Violation:
			err = p
		default:
			err = &Violation{Time: w.now, What: fmt.Sprintf("panic: %v\n%s", p, debug.Stack())}
		}
		for _, n := range w.nodes {
			n.end()
		}
		r = w.report
	}()
	w.run()
	return w.report, nil
}

func newWorld(o Options) *world {
	rng := rand.New(rand.NewPCG(o.Seed, 1))
	if len(o.Sizes) == 0 {
		o.Sizes = []int{1, 3, 5, 3, 1, 3}[:pick(rng, 5, 5, 5, 5, 5, 5, 5, 6)]
	}
	w := &world{o: o, rng: rng, report: make(Report), settings: settings{
		groups: pick(rng, 1, 2, 2, 3), segmentBytes: pick[int64](rng, 8<<10, 8<<10, 16<<10), maxLagBytes: pick[int64](rng, 1, 32<<10, 1<<30),
		snapshotRate: pick[int64](rng, 20<<10, 1<<30), load: pick(rng, 3, 10, 25), lazy: pick(rng, 0, 10, 40),
	}}
	w.settings.favourite = slices.IndexFunc(faults, func(f fault) bool { return f.name == o.Favourite })
	if o.Favourite == "" {
		w.settings.favourite = rng.IntN(len(faults))
	}
	w.history = newHistory(w.settings.groups)
	w.workload = newWorkload(w)
	for i := range maxNodes + 1 {
		w.nodes = append(w.nodes, newNode(w, i))
	}
	return w
}

// run takes the cluster through its sizes, ends all faults, and verifies the result.
func (w *world) run() {
	w.operator.begin(w)
	for !w.operator.done {
		w.pass()
	}
	w.weather.end(w)
	w.await("the cluster does not come to rest", w.unrest)
	w.await("the journal keeps too much", w.excess)
	w.workload.verify()
	w.report["milliseconds"] += int(w.now)
}

// pass lets a slice of time pass.
func (w *world) pass() {
	if w.now += sliceMillis; w.now%tickMillis == 0 {
		w.weather.tick(w)
		w.operator.tick(w)
	}
	first := w.rng.IntN(len(w.nodes))
	for i := range w.nodes {
		w.nodes[(first+i)%len(w.nodes)].turn()
	}
}

// patience is how long anything may take once the faults have ended, in milliseconds.
const patience = 90_000

// await lets time pass until obstacle returns nothing.
func (w *world) await(what string, obstacle func() string) {
	for deadline := w.now + patience; ; {
		for range tickMillis / sliceMillis {
			w.pass()
		}
		why := obstacle()
		if why == "" {
			return
		}
		if w.now > deadline {
			w.violated("%s: %s", what, why)
		}
	}
}

func (w *world) violated(format string, args ...any) {
	panic(&Violation{Time: w.now, What: fmt.Sprintf(format, args...)})
}

// note counts an event, and traces it.
func (w *world) note(event string, n *node) {
	w.report[event]++
	if w.o.Trace != nil {
		fmt.Fprintf(w.o.Trace, "%6d %s * %s\n", w.now, cmp.Or(n, &node{address: "--"}).address, event)
	}
}
