package replica

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// State returns why the pods are not yet a cluster of some replicas that all serve with the current template. Force is the command
// that makes a pod, whose name follows it, the only member of a new cluster.
func (ps Pods) State(replicas int, force string) condition.State {
	view := ps.View()
	switch {
	case ps.hasLostQuorum():
		return condition.Stuck(condition.QuorumLost, ps.lossOfQuorum(force))
	case !ps.HasQuorum() && slices.ContainsFunc(ps, func(p Pod) bool { return p.Stuck }): // the network may be sound
		return ps.waiting(condition.BrokerUnavailable, "no clients are served until the stuck pods restart")
	case view == nil:
		return ps.waiting(condition.Pending, "no pod answers as a member")
	case !ps.HasQuorum():
		state := ps.waiting(condition.NoQuorum, fmt.Sprintf("no pod has a lease: no clients are served until %d pods reach each other and make progress", ps.Voters()/2+1))
		if slices.ContainsFunc(ps, func(p Pod) bool { return p.Outdated }) && !ps.hasFailingTemplate() {
			state.Message += "; a running pod is not restarted without a quorum: if the changed spec removes the cause, delete the pods that do not have it yet"
		}
		return state
	case !slices.ContainsFunc(ps, Pod.Serves):
		return ps.waiting(condition.Pending, "no pod serves clients")
	case len(ps) != replicas || !ps.areWanted() || slices.ContainsFunc(view.Members, ps.comesOrGoes):
		return ps.waiting(condition.Scaling, Change(replicas))
	}
	outdated := ps.count(func(p Pod) bool { return p.Outdated && !p.Deferred })
	switch {
	case outdated > 0:
		return ps.waiting(condition.Rolling, fmt.Sprintf(
			"%d of %d pods have the current template, and the next restarts when all others serve", replicas-outdated, replicas))
	case slices.ContainsFunc(ps, Pod.isDue):
		return ps.waiting(condition.Rolling, fmt.Sprintf(
			"%d of %d pods still have a volume of another storage class, and the next moves when all others serve", ps.count(Pod.isDue), replicas))
	case len(ps.obstacles()) > 0:
		return ps.waiting(condition.Degraded, fmt.Sprintf("%d of %d pods serve clients", ps.count(Pod.Serves), replicas))
	case !view.Settled:
		return ps.waiting(condition.Degraded, "all pods serve clients, but not all have stored the last change of the members or leaders")
	}
	return condition.OK(condition.Available, "")
}

// HasFailure reports whether a pod does not serve because of a known problem, and not because it is ending or starting.
func (ps Pods) HasFailure() bool {
	return slices.ContainsFunc(ps, func(p Pod) bool { return !p.Ready && !p.Terminating && len(p.Problems) > 0 })
}

// hasFailingTemplate reports whether a pod with the current template has a problem.
func (ps Pods) hasFailingTemplate() bool {
	return slices.ContainsFunc(ps, func(p Pod) bool { return !p.Outdated && len(p.Problems) > 0 })
}

// Voters returns the number of voters in the view, which must exist. A pod with a new volume counts once.
func (ps Pods) Voters() int {
	addresses := map[string]bool{}
	for _, m := range ps.View().Members {
		if m.State == admin.MemberVoter || m.State == admin.MemberLeaving {
			addresses[m.Address] = true
		}
	}
	return len(addresses)
}

// Remaining counts what the pods have yet to do: each start, restart and move. The count falls when a change or a recovery advances.
func (ps Pods) Remaining() (n int) {
	for i, p := range ps {
		done := ps.isSound(i) || len(ps) == 1 && p.Serves()
		if !done || p.Outdated && !p.Deferred {
			n++
		}
		if p.Misplaced && !p.Deferred {
			n++
		}
	}
	return n
}

// Change describes a change to a number of members.
func Change(members int) string {
	if members == 1 {
		return "the cluster changes to one member"
	}
	return fmt.Sprintf("the cluster changes to %d members", members)
}

// comesOrGoes reports whether a member is being added or removed. A pod with a new volume is two members for a while, and does neither.
func (ps Pods) comesOrGoes(m admin.Member) bool {
	sharesPod := func(o admin.Member) bool { return o.Address == m.Address && o.Number != m.Number }
	return m.State != admin.MemberVoter && !slices.ContainsFunc(ps.View().Members, sharesPod)
}

func (ps Pods) count(matches func(Pod) bool) (n int) {
	for _, p := range ps {
		if matches(p) {
			n++
		}
	}
	return n
}

func (ps Pods) waiting(reason, summary string) condition.State {
	return condition.Waiting(reason, strings.Join(append([]string{summary}, ps.obstacles()...), "; "))
}

func (ps Pods) obstacles() (all []string) {
	for i, p := range ps {
		if why := ps.Obstacle(i); why != "" {
			all = append(all, fmt.Sprintf("pod %s: %s", p.Name, why))
		}
	}
	return all
}

// isSound reports whether a pod serves as a voter.
func (ps Pods) isSound(ordinal int) bool {
	p, m := ps[ordinal], ps.Member(ordinal)
	return p.Serves() && !ps.isForeign(p) && m.State == admin.MemberVoter && m.Responds
}

// Obstacle returns why a pod does not serve as a voter; it is empty if it does.
func (ps Pods) Obstacle(ordinal int) string {
	p, m := ps[ordinal], ps.Member(ordinal)
	switch {
	case ps.isSound(ordinal):
		return ""
	case len(p.Problems) > 0:
		return strings.Join(p.Problems, ", ")
	case !p.Exists:
		return "it does not exist yet"
	case ps.isForeign(p):
		return "it has the data of another cluster: if they are not needed, delete its volume claim and then the pod"
	case m.State == admin.MemberLeaving:
		return "it is being removed"
	case m.DiskFull:
		return "its volume is full: raise storage.size"
	case p.Waiting && !ps.HasQuorum():
		return "it has no data, and can join when the other members have a quorum"
	case m.State == "" && (p.Waiting || ps.HasQuorum()):
		return "it is not a member"
	case p.Starting && !m.Responds:
		return "it is starting"
	}
	return cmp.Or(m.Obstacle, "it is not ready")
}

// hasLostQuorum reports whether so many members have lost their data that waiting cannot help.
func (ps Pods) hasLostQuorum() bool {
	if slices.ContainsFunc(ps, func(p Pod) bool { return p.Serves() && p.View == nil }) { // it may have been forced into a new cluster
		return false
	}
	if ps.View() == nil {
		return ps.count(func(p Pod) bool { return p.Waiting }) == len(ps)
	}
	voters, empty := 0, 0
	for i, p := range ps {
		if m := ps.Member(i); m.Number != 0 && m.State != admin.MemberCopying {
			if voters++; p.Waiting {
				empty++
			}
		}
	}
	return !ps.HasQuorum() && voters > 0 && voters-empty <= voters/2
}

func (ps Pods) lossOfQuorum(force string) string {
	var survivors []string
	unknown := ""
	for _, p := range ps {
		switch {
		case p.View != nil:
			survivors = append(survivors, p.Name)
		case !p.Waiting:
			unknown += fmt.Sprintf("pod %s has not answered, and may have newer data; ", p.Name)
		}
	}
	if len(survivors) == 0 {
		return "no pod has usable data, and none was deleted by the operator: put the volumes back, or set spec.replicas to 0, delete the volume claims, " +
			"and start again, with spec.restore if there is a backup"
	}
	return unknown + fmt.Sprintf("most members have lost their data, and only %s still has some: put the volumes back, or accept the loss of what had not reached that pod with: %s %s",
		strings.Join(survivors, " or "), force, survivors[0])
}
