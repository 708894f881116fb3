package main

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestTargetsNameExistingWorks(t *testing.T) {
	for _, goal := range targets {
		if !slices.ContainsFunc(slices.Concat(works(scale{}), fleetWorks(scale{}), activeMQWorks(scale{})), func(w work) bool { return w.name == goal.work }) {
			t.Errorf("no work is called %s", goal.work)
		}
	}
}

func TestTargetGetsRoundsUntilItIsClearlyMet(t *testing.T) {
	const maxRounds = 2 * maxSlowRounds
	one, three := oneMember.of(ours), threeNodes.of(ours)
	for name, c := range map[string]struct {
		contender string
		ratios    []float64 // repeated; the targets are 0.95 and 0.5
		rounds    int
	}{
		"by far":           {three, []float64{0.6, 0.7}, clearRounds},
		"narrowly":         {three, []float64{0.51, 0.53}, minRounds},
		"within the noise": {three, []float64{0.4, 0.62}, maxSlowRounds},
		"missed":           {three, []float64{0.3}, maxSlowRounds},
		"quick, by far":    {one, []float64{1.1, 1.2}, minQuickRounds},
		"quick, missed":    {one, []float64{0.9}, maxRounds},
	} {
		r, w, rounds := newResults(), work{name: "mqtt-churn"}, 0
		for ; rounds < maxRounds && r.neededForTargets(w.name, c.contender); rounds++ {
			r.add(w, c.contender, figures{cycles: c.ratios[rounds%len(c.ratios)], peak: 0.9})
			r.add(w, ours, figures{cycles: 1, peak: 1})
		}
		if rounds != c.rounds {
			t.Errorf("%s: %d rounds, want %d", name, rounds, c.rounds)
		}
	}
	if newResults().neededForTargets("mqtt-churn", baseline) {
		t.Error("a contender without a target is measured")
	}
}

func TestMissedAndUnmeasuredTargetsFail(t *testing.T) {
	r, cluster := newResults(), work{name: "cluster-1-queue-256B"}
	r.add(cluster, ours, figures{rate: 9, cpu: 2, written: 1000})
	r.add(cluster, "rabbitmq", figures{rate: 1, cpu: 10})
	r.add(work{name: "mqtt-qos1-sessions-256B"}, ours, figures{rate: 1})
	const want = "missed target: cluster-1-queue-256B, CPU s per million of turnstone: 0.200, want ≤ 0.1\n" +
		"missed target: mqtt-qos1-sessions-256B, messages/s of turnstone: not measured, want ≥ 1.6"
	if _, misses := r.judgeTargets(); len(misses) == 0 || errors.Join(misses...).Error() != want {
		t.Errorf("got %v, want %s", misses, want)
	}
}

func TestInterruptedMeasurementIsNotRecorded(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	b := &bench{ctx: ctx, results: newResults()}
	b.one(0, work{name: "cut-short"}, contender{ours, func(*site) (figures, error) {
		interrupt()
		return figures{rate: 1e9}, nil
	}})
	if len(b.results.Works) > 0 {
		t.Errorf("recorded %v", b.results.Works[0].Peers)
	}
}

func TestOnlyRoundsOfTheSingleModesAreShort(t *testing.T) {
	single := []contender{{name: ours}, {name: oneMember.of(ours)}}
	if !isShortRound(single) {
		t.Error("a round of the single modes is long")
	}
	for _, long := range [][]contender{{single[0]}, {single[0], {name: baseline}}, {single[0], single[1], {name: threeNodes.of(ours)}}} {
		if isShortRound(long) {
			t.Errorf("a round of %v is short", long)
		}
	}
}
