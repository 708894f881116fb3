package main

import (
	"fmt"
	"math"
	"slices"
)

// An interval is an estimate of a ratio, with the range in which the true ratio lies with a confidence of 95 %.
type interval struct{ estimate, low, high float64 }

// minRounds is the fewest rounds that give such a confidence.
const minRounds = 6

// estimateRatio returns the Hodges-Lehmann estimate for the ratios of some rounds, with the interval of Wilcoxon's signed-rank test.
// Unlike a mean, both withstand the few rounds that a noisy machine spoils. With less than minRounds the interval has no bounds.
func estimateRatio(ratios []float64) interval {
	var means []float64 // the geometric ones of all pairs
	for i, a := range ratios {
		for _, b := range ratios[i:] {
			means = append(means, math.Sqrt(a*b))
		}
	}
	slices.Sort(means)
	v := interval{estimate: middle(means), high: math.Inf(1)}
	if n := float64(len(ratios)); n >= minRounds {
		outside := int(n*(n+1)/4 - 1.96*math.Sqrt(n*(n+1)*(2*n+1)/24)) // the normal approximation of the test's critical value
		v.low, v.high = means[outside], means[len(means)-1-outside]
	}
	return v
}

// middle returns the median of sorted values.
func middle(sorted []float64) float64 {
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// inverse returns the interval of the inverse ratio.
func (v interval) inverse() interval { return interval{1 / v.estimate, 1 / v.high, 1 / v.low} }

// String writes the interval as changes in percent.
func (v interval) String() string {
	percent := func(ratio float64) string { return fmt.Sprintf("%+.1f", 100*(ratio-1)) }
	if math.IsInf(v.high, 1) {
		return percent(v.estimate) + " % (too few rounds for an interval)"
	}
	return fmt.Sprintf("%s %% (%s to %s)", percent(v.estimate), percent(v.low), percent(v.high))
}
