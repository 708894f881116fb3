// Package watchdog notices when a component of the broker makes no progress: a loop that never returns, or a lock that is never
// released. Package hub lists the components, and package server acts on the verdict.
//
// At each check, every component without an outstanding probe gets one: a call that passes through the component's real lock or
// loop. A component is stuck when its probe has waited for a threshold, and it has finished no other work meanwhile. Only time in
// which it could have worked counts; judge.go has these rules. Messages pay nothing for this.
package watchdog

import (
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Component is a lock or a loop without which the broker cannot serve. Only Probe may block.
type Component struct {
	// Name returns the name for operators, such as "shard 3".
	Name func() string
	// Probe passes through the lock or loop. It returns at once when the component has ended.
	Probe func()
	// Steps returns a number that changes when the component finishes a piece of work. Nil: only probes show progress.
	Steps func() uint64
	// Excused reports whether the component may be waiting for a quorum or for disk space. Nil: it never waits for these.
	Excused func() bool
	// Mark is in the stacks of the goroutines that may hold the lock or run the loop: a part of a function's name, or a LabelMark.
	Mark string
}

// Thresholds are for how long a component may make no progress.
type Thresholds struct {
	Stuck   time.Duration
	Restart time.Duration // zero for never
}

// interval returns the time between two checks.
func (t Thresholds) interval() time.Duration { return min(t.Stuck/10, time.Second) }

// Options of New.
type Options struct {
	// Components are in the order of suspicion: each may wait for those before it.
	Components []Component
	Thresholds func() Thresholds
	// DiskLags reports whether a disk operation has been outstanding since the previous call.
	DiskLags func() bool
	Logger   *slog.Logger
	// OnVerdict is called after every check.
	OnVerdict func(Verdict)
}

// A Verdict is the result of a check. The zero value means that nothing is stuck.
type Verdict struct {
	Cause   string        // the component behind which the others most likely wait
	Stuck   int           // how many components are stuck, Cause included
	For     time.Duration // the time without progress that counts
	Restart bool          // it has reached Thresholds.Restart
}

// Problem describes a verdict with a Cause for operators and clients. The text stays the same while the cause does.
func (v Verdict) Problem() string {
	return v.Cause + " is stuck: the node's log has the stack; restart the node, and please report it"
}

// A Watchdog watches the components of one broker.
type Watchdog struct {
	o       Options
	verdict atomic.Pointer[Verdict]
	probing []atomic.Bool // by component: a probe is outstanding
	probes  crash.Group

	// Owned by Run.
	judge  judge
	meter  meter
	logged string // the cause that the log has; empty for none
}

// New returns a watchdog that finds nothing stuck until it runs.
func New(o Options) *Watchdog {
	w := &Watchdog{o: o, probing: make([]atomic.Bool, len(o.Components)), judge: newJudge(len(o.Components))}
	w.verdict.Store(new(Verdict))
	return w
}

// Verdict returns the result of the last check. Any goroutine may call it, and it takes no lock.
func (w *Watchdog) Verdict() Verdict { return *w.verdict.Load() }

// Run checks the components until stop is closed and all probes have returned. While one is stuck, it goes on checking.
func (w *Watchdog) Run(stop <-chan struct{}) {
	w.meter.read()
	w.checkUntil(stop, w.probe)
	returned := make(chan struct{})
	crash.Go(func() { // ends with the last probe
		w.probes.Wait()
		close(returned)
	})
	w.checkUntil(returned, func() {})
}

func (w *Watchdog) checkUntil(end <-chan struct{}, probe func()) {
	for {
		t := w.o.Thresholds()
		probe()
		select {
		case <-time.After(t.interval()*3/4 + rand.N(t.interval()/2)): // in step with a ticker, each check would find the process busy
			w.check(t)
			w.o.OnVerdict(w.Verdict())
		case <-end:
			return
		}
	}
}

// probe gives each component without an outstanding probe a new one.
func (w *Watchdog) probe() {
	for i, c := range w.o.Components {
		if !w.probing[i].Swap(true) {
			w.probes.Go(func() { // ends when the component responds or ends
				c.Probe()
				w.probing[i].Store(false)
			})
		}
	}
}

// check observes the period since the last check, and publishes the verdict.
func (w *Watchdog) check(t Thresholds) {
	p := w.meter.read()
	p.diskLags = w.o.DiskLags()
	seen := make([]observation, len(w.o.Components))
	for i, c := range w.o.Components {
		seen[i].answered = !w.probing[i].Load()
		if c.Steps != nil {
			seen[i].steps = c.Steps()
		}
		seen[i].excused = !seen[i].answered && c.Excused != nil && c.Excused()
	}
	v, cause := w.judge.decide(t, p, seen)
	if v.Stuck == 0 {
		w.verdict.Store(&v)
		if w.logged != "" {
			w.o.Logger.Info("the broker is no longer stuck", "component", w.logged)
			w.logged = ""
		}
		return
	}
	c := w.o.Components[cause]
	v.Cause = c.Name()
	w.verdict.Store(&v)
	if v.Cause != w.logged {
		w.logged = v.Cause
		w.o.Logger.Error("the broker is stuck: a component makes no progress; please report it",
			"component", v.Cause, "for", v.For.Round(100*time.Millisecond), "stuckComponents", v.Stuck, "stack", stacks(c.Mark))
	}
}
