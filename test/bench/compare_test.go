package main

import (
	"maps"
	"math"
	"strings"
	"testing"
)

func TestIntervalIsWilcoxons(t *testing.T) {
	// With ten rounds the test's critical value is 8, so the bounds are the ninth of the 55 means from either end.
	var v []float64
	for exponent := range 10 {
		v = append(v, math.Pow(4, float64(exponent)))
	}
	if got, want := estimateRatio(v), (interval{estimate: 1 << 9, low: 1 << 4, high: 1 << 14}); got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
	if got := estimateRatio(v[:minRounds-1]); got.low != 0 || !math.IsInf(got.high, 1) {
		t.Errorf("five rounds give the bounds %#v", got)
	}
}

func TestMedianOfEvenRoundsIsBetweenTheMiddleOnes(t *testing.T) {
	rounds := []figures{{rate: 8}, {rate: 1}, {rate: 4}, {rate: 2}}
	if got := median(rounds, rate, show); got != "3.00" {
		t.Errorf("the median of 1, 2, 4 and 8 is %s, want 3.00", got)
	}
	if got, want := showRatios([]float64{1, 2, 4, 8}), "3 (1 to 8)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestComparisonResolvesFivePercentDespiteOutliers(t *testing.T) {
	r, w := newResults(), work{name: "pairs"}
	for round := range 20 {
		noise := 1 + float64(round%5-2)/100
		if round == 7 {
			noise = 2
		}
		r.add(w, oneMember.of(ours), figures{rate: 93 * noise, cpu: noise, peak: 100 + float64(round%2*60-26), p50: 900})
		r.add(w, oneMember.of(baseline), figures{rate: 100, cpu: 1, peak: 100, p50: 1})
	}
	r.add(work{name: "new"}, ours, figures{rate: 1})
	verdicts := make(map[figure]verdict)
	for _, c := range r.byName[w.name].compare(5) {
		verdicts[c.figure] = c.verdict
	}
	if want := (map[figure]verdict{rate: worse, cpu: notWorse, peak: unresolved}); !maps.Equal(verdicts, want) {
		t.Errorf("got %v, want %v", verdicts, want)
	}
	const want = "regression: pairs-1, messages/s: -7.0 % (-7.5 to -6.1)"
	if _, regressions := r.comparisons(5); len(regressions) != 1 || regressions[0].Error() != want {
		t.Errorf("got %v, want %s", regressions, want)
	}
	if r.cleared(w.name, 5) || r.cleared("new", 5) || !r.cleared(w.name, 40) {
		t.Error("a work must be cleared when it has comparisons, and none can be worse")
	}
}

func TestTableHasCPUAsMultipleOfTheFloor(t *testing.T) {
	r := newResults()
	r.add(work{name: floorWork}, floorPeer, figures{cpu: 0.1})
	r.add(work{name: "other"}, ours, figures{cpu: 0.7})
	if table := strings.Join(strings.Fields(r.table()), " "); !strings.HasSuffix(table, "| other | CPU s per million | 0.70 | | | | 7 (7 to 7) |") {
		t.Error(table)
	}
}
