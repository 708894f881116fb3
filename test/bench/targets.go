package main

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// A target bounds a figure of Turnstone, usually as a multiple of another contender's figure in the same round.
type target struct {
	work    string
	figure  figure
	of, per string  // contenders; without per, the bound applies to the figure itself
	bound   float64 // a minimum for rates, and a maximum for costs
}

// targets are the project's goals for clusters, durable messages, rules, fleets, OpenWire and STOMP. The baseline is the commit cd1b7cc.
var targets = slices.Concat(
	modeTargets("mqtt-qos1-64B", rate, 0.95, 0.4),
	modeTargets("mqtt-qos2-64B", rate, 0.95, 0.35),
	modeTargets("amqp-transient-64B", rate, 0.95, 0.25),
	modeTargets("mqtt-qos1-2000-per-s", p50, 1.1, 3),
	modeTargets("mqtt-churn", cycles, 0.95, 0.5),
	modeTargets("amqp-churn", cycles, 0.95, 0.5),
	[]target{
		{"cluster-1-queue-256B", rate, ours, "rabbitmq", 8},
		{"cluster-1-queue-256B", cpu, ours, "rabbitmq", 0.1},
		{"cluster-1-queue-256B", written, ours, "", 1200},
		{"mqtt-qos1-sessions-256B", rate, ours, baseline, 1.6},
		{"amqp-quorum-64KB", rate, ours, diskPeer, 0.8},
		{"amqp-quorum-64KB", cpu, ours, "rabbitmq", 0.5},
		{"rule-256B", rate, ours, "", 200_000},
		{"rule-bystander-64B", rateBesideRules, ours, "", 0.95},
		{"fleet-registry", perDevice, ours, "", 200},
		{"fleet-shadows-1KB", rate, ours, "", 5000},
		{"fleet-reconnect", reconnected, ours, "", 10},
		{"openwire-16x4-256B", cpu, ours, activeMQPeer, 0.2},
		{"openwire-1x1-256B", cpu, ours, activeMQPeer, 0.2},
		{"openwire-tx-256B", cpu, ours, activeMQPeer, 0.2},
	},
	stompTargets(ours),
	stompTargets(ours+plainSuffix),
)

// stompTargets returns the targets of STOMP, which are the same with and without the dialect activemq.
func stompTargets(of string) []target {
	return []target{
		{"stomp-256B", cpu, of, activeMQPeer, 0.2},
		{"stomp-256B", cpu, of, "rabbitmq", 0.2},
		{"stomp-idle", perConnection, of, "", 6},
		{"stomp-idle-subscribed", perConnection, of, "", 6},
	}
}

// modeTargets returns the targets of a cluster of one and of three nodes beside a standalone node: for a figure, and for their memory.
func modeTargets(work string, f figure, one, three float64) []target {
	return []target{
		{work, f, oneMember.of(ours), ours, one},
		{work, f, threeNodes.of(ours), ours, three},
		{work, peak, oneMember.of(ours), ours, 1.1},
		{work, peak, threeNodes.of(ours), ours, 2},
	}
}

func (t target) isMinimum() bool { return slices.Contains(higherIsBetter, t.figure) }

// margin returns the factor by which a value is better than the bound. A value below 1 misses the target.
func (t target) margin(value float64) float64 {
	if t.isMinimum() {
		return value / t.bound
	}
	return t.bound / value
}

// rounds returns the target's value in each round so far, in ascending order.
func (t target) rounds(r *results) []float64 {
	w := r.byName[t.work]
	switch {
	case w == nil:
		return nil
	case t.per == "":
		return slices.Sorted(slices.Values(values(w.Peers[t.of], t.figure)))
	}
	return ratios(w.Peers[t.of], w.Peers[t.per], t.figure)
}

// A cluster takes ten times as long to start as to measure, so clearRounds suffice for a target that each of them meets by clearMargin.
const (
	clearRounds = 3
	clearMargin = 1.1
)

// Single nodes of Turnstone start at once, and their targets are close. They get at least minQuickRounds, and others at most maxSlowRounds.
const (
	minQuickRounds = 20
	maxSlowRounds  = 30
)

// isQuick reports whether the target compares two single nodes of Turnstone.
func (t target) isQuick() bool { return t.of == oneMember.of(ours) || t.per == baseline }

// shortRound is the warm-up and the length of a round that has only a cluster of one and a standalone node. The machine's speed changes
// within seconds, so many short rounds resolve more than a few long ones. Beside three nodes, which are warm when their start ends, a short
// round would be unfair to the standalone node.
const shortRound = 500 * time.Millisecond

func isShortRound(contenders []contender) bool {
	return len(contenders) == 2 && !slices.ContainsFunc(contenders, func(c contender) bool { return c.name != ours && c.name != oneMember.of(ours) })
}

// shortened returns the contender for a short round.
func (c contender) shortened() contender {
	return contender{c.name, func(s *site) (figures, error) {
		s.warmUp, s.length = min(s.warmUp, shortRound), min(s.length, shortRound)
		return c.measure(s)
	}}
}

// cleared reports whether the target is met so clearly that it needs no further rounds.
func (t target) cleared(r *results) bool {
	v := t.rounds(r)
	if len(v) < clearRounds || t.isQuick() && len(v) < minQuickRounds {
		return false
	}
	ratio := estimateRatio(v)
	return min(t.margin(v[0]), t.margin(v[len(v)-1])) >= clearMargin || min(t.margin(ratio.low), t.margin(ratio.high)) >= 1
}

// neededForTargets reports whether a target needs another round of a work from a contender. Once false, it stays false, because the
// contender's targets get no further values. The rounds of two contenders therefore stay paired.
func (r *results) neededForTargets(work, contender string) bool {
	return slices.ContainsFunc(targets, func(t target) bool {
		return t.work == work && (t.of == contender || t.per == contender) && !t.cleared(r) && (t.isQuick() || len(t.rounds(r)) < maxSlowRounds)
	})
}

// judgeTargets returns the table of the measured works' targets in Markdown, and an error for each target whose estimate misses its bound.
func (r *results) judgeTargets() (table string, misses []error) {
	rows := [][]string{{"workload", "figure", "of", "divided by", "target", "measured", "95 % interval", "rounds"}}
	for _, t := range targets {
		if r.byName[t.work] == nil {
			continue
		}
		bound := fmt.Sprintf("≤ %g", t.bound)
		if t.isMinimum() {
			bound = fmt.Sprintf("≥ %g", t.bound)
		}
		v := t.rounds(r)
		measured, confidence, met := "not measured", "", false
		if len(v) > 0 {
			ratio := estimateRatio(v)
			measured, met = threeDigits(ratio.estimate), t.margin(ratio.estimate) >= 1
			if !math.IsInf(ratio.high, 1) {
				confidence = threeDigits(ratio.low) + " to " + threeDigits(ratio.high)
			}
		}
		if !met {
			misses = append(misses, fmt.Errorf("missed target: %s, %s of %s: %s, want %s", t.work, t.figure, t.of, measured, bound))
			measured = "**" + measured + "**"
		}
		rows = append(rows, []string{t.work, string(t.figure), t.of, t.per, bound, measured, confidence, fmt.Sprint(len(v))})
	}
	return markdownTable(4, rows), misses
}

// threeDigits is show with three significant digits also for values below 1.
func threeDigits(v float64) string {
	if v < 1 {
		return fmt.Sprintf("%#.3g", v)
	}
	return show(v)
}
