package main

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestTargetsNameExistingWorks(t *testing.T) {
	for _, goal := range targets {
		if !slices.ContainsFunc(works(scale{}), func(w work) bool { return w.name == goal.work }) {
			t.Errorf("no work is called %s", goal.work)
		}
	}
}

func TestTargetGetsRoundsUntilItIsClearlyMet(t *testing.T) {
	const maxRounds = 20
	for name, c := range map[string]struct {
		ratios []float64 // repeated; the target is 1.6
		rounds int
	}{
		"by far":           {[]float64{1.8, 2}, clearRounds},
		"narrowly":         {[]float64{1.62, 1.7}, minRounds},
		"within the noise": {[]float64{1.3, 2}, maxRounds},
		"missed":           {[]float64{1}, maxRounds},
	} {
		r, w, rounds := newResults(), work{name: "mqtt-qos1-sessions-256B"}, 0
		for ; rounds < maxRounds && r.neededForTargets(w.name, baseline); rounds++ {
			r.add(w, ours, figures{rate: c.ratios[rounds%len(c.ratios)]})
			r.add(w, baseline, figures{rate: 1})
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
