package main

import (
	"fmt"
	"slices"
	"strings"
)

// The figures that a comparison with the baseline judges. Latencies under full load follow from the rates, and are left out.
var (
	higherIsBetter = []figure{rate, rateBesideRules, cycles, registered, declared, filled, drained, connected, subscribes, unsubscribes, stored, replayed, examined}
	lowerIsBetter  = []figure{
		cpu, examinedCPU, fillCPU, drainCPU, routedNowhere, routedAmong, peak, perQueue, perLink, perConnection, perSubscription, perRetained,
		perDevice, restarted, medianPause,
	}
)

// A verdict says how a figure compares with the baseline's, given a tolerance.
type verdict string

const (
	notWorse   verdict = "not worse"  // the whole interval is within the tolerance, or better
	worse      verdict = "worse"      // the estimate is beyond the tolerance, and the interval excludes equality
	unresolved verdict = "unresolved" // more rounds are needed
)

// A comparison is one figure of a work beside the baseline's.
type comparison struct {
	work   string // with its mode
	figure figure
	rounds int
	ratio  interval
	verdict
}

// compare returns the comparisons of a work in all its modes. The tolerance is in percent.
func (w *workResults) compare(tolerance float64) (all []comparison) {
	for _, m := range []mode{standalone, oneMember, threeNodes} {
		for _, f := range order {
			v := ratios(w.Peers[m.of(ours)], w.Peers[m.of(baseline)], f)
			if len(v) == 0 || v[0] <= 0 || !slices.Contains(higherIsBetter, f) && !slices.Contains(lowerIsBetter, f) {
				continue
			}
			c := comparison{work: m.of(w.Work), figure: f, rounds: len(v), ratio: estimateRatio(v)}
			c.verdict = judge(c.ratio, slices.Contains(higherIsBetter, f), tolerance)
			all = append(all, c)
		}
	}
	return all
}

func judge(ratio interval, higherIsBetter bool, tolerance float64) verdict {
	cost, limit := ratio, 1+tolerance/100
	if higherIsBetter {
		cost = ratio.inverse()
	}
	switch {
	case cost.high <= limit:
		return notWorse
	case cost.estimate > limit && cost.low > 1:
		return worse
	}
	return unresolved
}

// cleared reports whether a work needs no further rounds, since no figure is worse than the baseline's. A figure that seems worse gets all
// rounds: stopping at the first sign would raise false alarms.
func (r *results) cleared(work string, tolerance float64) bool {
	w := r.byName[work]
	if w == nil {
		return false
	}
	all := w.compare(tolerance)
	return len(all) > 0 && !slices.ContainsFunc(all, func(c comparison) bool { return c.verdict != notWorse })
}

// comparisons returns the table of all comparisons in Markdown, and an error for each figure that is worse.
func (r *results) comparisons(tolerance float64) (table string, regressions []error) {
	rows := [][]string{{"work", "figure", "verdict", "rounds", "change, with its 95 % confidence interval"}}
	for _, w := range r.Works {
		for _, c := range w.compare(tolerance) {
			rows = append(rows, []string{c.work, string(c.figure), string(c.verdict), fmt.Sprint(c.rounds), c.ratio.String()})
			if c.verdict == worse {
				regressions = append(regressions, fmt.Errorf("regression: %s, %s: %v", c.work, c.figure, c.ratio))
			}
		}
	}
	return strings.TrimSpace(markdownTable(3, rows)), regressions
}
