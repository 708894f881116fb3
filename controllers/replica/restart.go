package replica

import (
	"slices"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

// maxLagBytes is how far the other members may be behind when a pod restarts. Their clients wait until they have the rest.
const maxLagBytes = 16 << 20

// A Restart is the end of a pod, which the StatefulSet then makes again with the current template.
type Restart struct {
	Ordinal int
	// Direct means that no other pod depends on this pod, which is down or alone. No disruption budget need allow its end.
	Direct bool
}

// NextRestart returns the pod to end now, if there is one. An outdated pod that is down needs no other to serve: the new template
// may be its remedy. Any other goes only while the rest serve and have all data. Either way a template that fails stops at the first pod.
func (ps Pods) NextRestart() (Restart, bool) {
	if slices.ContainsFunc(ps, func(p Pod) bool { return p.Terminating }) {
		return Restart{}, false
	}
	for i, p := range slices.Backward(ps) {
		if p.Exists && p.Outdated && !p.LosesVolume && ps.isDown(i) && !ps.isUnneeded(i) && !ps.doubtsTemplate() {
			return Restart{Ordinal: i, Direct: true}, true
		}
	}
	if len(ps) == 1 {
		return Restart{Direct: true}, ps[0].Exists && ps[0].Outdated && !ps[0].Deferred && !ps[0].LosesVolume
	}
	for i, p := range slices.Backward(ps) {
		if p.Exists && (p.Outdated && !p.Deferred || p.LosesVolume) && ps.canSpare(i) {
			return Restart{Ordinal: i}, true
		}
	}
	return Restart{}, false
}

// NextMove returns the pod whose claim to delete now, so that NextRestart gives it a volume of another storage class. A claim cannot
// be taken back, so the other pods must serve with all data, and with a template that is known to work. A pod that does not serve goes
// first: its volume may be the cause.
func (ps Pods) NextMove() (ordinal int, due bool) {
	if slices.ContainsFunc(ps, func(p Pod) bool { return p.LosesVolume || p.Outdated || p.Terminating }) {
		return 0, false
	}
	for i, p := range slices.Backward(ps) {
		if p.Misplaced && (!p.Deferred || ps.isDown(i)) && ps.canSpare(i) {
			return i, true
		}
	}
	return 0, false
}

// Fallback returns a pod whose former template the others should get back. That is the case if a pod was lost while a failing
// template waited at its first pod, and has returned with that template, so that the cluster has no quorum.
func (ps Pods) Fallback() (ordinal int, needed bool) {
	failing := 0
	ordinal = -1
	for i, p := range ps {
		switch {
		case p.Outdated && !ps.isDown(i):
			ordinal = i
		case !p.Outdated && p.Exists && !p.Terminating && !p.Starting && len(p.Problems) > 0:
			failing++
		}
	}
	return ordinal, ordinal >= 0 && failing > 1 && !ps.HasQuorum() && ps.doubtsTemplate()
}

// isDown reports whether a pod is of no use to clients or to the cluster. Its process may run, as with a template that cuts it off.
func (ps Pods) isDown(ordinal int) bool {
	return !ps[ordinal].Ready && !ps[ordinal].hasLease() && !ps.Member(ordinal).Responds
}

// isUnneeded reports whether the cluster serves clients, and does not want a pod as a member.
func (ps Pods) isUnneeded(ordinal int) bool {
	state := ps.Member(ordinal).State
	return ps.HasQuorum() && slices.ContainsFunc(ps, Pod.Serves) && (state == "" || state == admin.MemberLeaving)
}

// doubtsTemplate reports whether the current template was tried, and works in no pod. An outdated pod that is down may return by
// itself then, and its successor would not.
func (ps Pods) doubtsTemplate() (tried bool) {
	for i, p := range ps {
		switch {
		case p.Outdated:
		case p.Waiting || p.Exists && !ps.isDown(i):
			return false
		default:
			tried = true
		}
	}
	return tried
}

// canSpare reports whether all pods but one serve and are voters that keep up.
func (ps Pods) canSpare(ordinal int) bool {
	if len(ps) == 1 || !ps.HasQuorum() || !ps.areWanted() {
		return false
	}
	if ps.Member(ordinal).Responds && !ps.View().Settled {
		return false
	}
	for i, p := range ps {
		if i != ordinal && (!ps.isSound(i) || !p.hasLease() || ps.Member(i).LagBytes > maxLagBytes) {
			return false
		}
	}
	return true
}
