package watchdog

import (
	"slices"
	"time"
)

// A period is the time between two checks, as the process has experienced it.
type period struct {
	elapsed  time.Duration
	cpu      time.Duration // processor time of all threads
	busy     bool          // at its end, a goroutine beside the watchdog's was running or runnable
	diskLags bool          // one disk operation was outstanding all the time
}

// counted returns for how long the components could have worked.
//
// A process that wants a processor is charged only with the time that it got one. So an endless loop is found later when the process
// is throttled, and a deadlock in an idle process is found by the clock. A check that comes late shows that the process was stopped.
//
// Disk operations that end within the period excuse nothing: the journal of a busy broker nearly always has one outstanding, and would
// hide a stuck shard. A component that makes many of them shows that by its steps.
func (p period) counted(interval time.Duration) time.Duration {
	switch late := 2 * interval; {
	case p.diskLags:
		return 0
	case p.busy || p.elapsed > late:
		return min(p.elapsed, p.cpu, late)
	}
	return p.elapsed
}

// An observation is the state of a component at a check.
type observation struct {
	answered bool // its probe has returned
	steps    uint64
	excused  bool
}

// A judge turns observations into verdicts. It has no clock and no goroutine.
type judge struct {
	// By component.
	steps  []uint64
	waited []time.Duration // without progress
}

func newJudge(components int) judge {
	return judge{make([]uint64, components), make([]time.Duration, components)}
}

// decide returns the verdict after a period, without the name of its cause, and the index of that.
func (j *judge) decide(t Thresholds, p period, seen []observation) (v Verdict, cause int) {
	counted := p.counted(t.interval())
	for i, o := range seen {
		switch {
		case o.answered || o.steps != j.steps[i]:
			j.steps[i], j.waited[i] = o.steps, 0
		case !o.excused:
			j.waited[i] += counted
		}
		if j.waited[i] >= t.Stuck {
			v.Stuck++
		}
	}
	if v.Stuck == 0 {
		return Verdict{}, 0
	}
	v.For = slices.Max(j.waited)
	v.Restart = t.Restart > 0 && v.For >= t.Restart
	// The cause has stopped first, but its probe may have begun a few checks after those of the components that wait for it.
	return v, slices.IndexFunc(j.waited, func(d time.Duration) bool { return d >= v.For-t.Stuck/2 })
}
