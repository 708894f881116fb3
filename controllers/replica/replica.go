// Package replica decides how the pods of a broker change: which members the cluster should have, when
// pods may go, and which pod restarts next. It has pure functions of what package broker has observed, so every change can be
// resumed from the pods alone.
//
// The operator evicts pods itself, and the StatefulSet has the strategy OnDelete. The alternative, a partitioned rolling update,
// cannot replace a broken pod below healthy pods, and does not see a drain that runs at the same time.
package replica

import (
	"slices"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

// A Pod is what the operator has seen of one replica.
type Pod struct {
	Name string
	// Address is that of its peer listener, by which the cluster knows it.
	Address string

	Exists, Ready, Terminating bool
	// Node is empty until it is scheduled.
	Node string
	// Outdated means that it does not have the current template.
	Outdated bool
	// Misplaced means that its volume must be replaced by a volume of another storage class.
	Misplaced bool
	// Deferred means that it may be restarted for its template or its storage class only while it is down.
	Deferred bool
	// Starting means that it was created a moment ago, so that the others may not find its name yet.
	Starting bool
	// LosesVolume means that its claim is being deleted: its data end with it.
	LosesVolume bool
	// Problems say why it does not run.
	Problems []string

	// Waiting means that its process has no data that it may use, and waits until the cluster adds it.
	Waiting bool
	// Stuck means that a component of its process makes no progress. Problems names the component.
	Stuck bool
	// View is the cluster as its process sees it; nil if it has not answered as a member.
	View *admin.Members
}

// Serves reports whether the pod takes clients.
func (p Pod) Serves() bool { return p.Ready && !p.Terminating }

// isDue reports whether the pod should restart now for a change of the spec.
func (p Pod) isDue() bool { return (p.Outdated || p.Misplaced) && !p.Deferred }

// hasLease reports whether the pod is in contact with a majority, so that its view is current.
func (p Pod) hasLease() bool {
	m, _ := memberAt(p.View, p.Address)
	return m.Lease
}

// memberAt returns the member with an address. Of one that is being replaced, it returns the successor.
func memberAt(v *admin.Members, address string) (admin.Member, bool) {
	if v == nil {
		return admin.Member{}, false
	}
	i := slices.IndexFunc(v.Members, func(m admin.Member) bool { return m.Address == address })
	if i < 0 {
		return admin.Member{}, false
	}
	return v.Members[i], true
}

// Pods are the replicas of a broker, by ordinal.
type Pods []Pod

// Speaker returns the ordinal of the pod whose view counts; -1 if none has one. A lease counts most, and then the larger cluster: a
// pod on a foreign volume may be a cluster of its own.
func (ps Pods) Speaker() int {
	best, highest := -1, 0
	for i, p := range ps {
		if p.View == nil {
			continue
		}
		rank := len(p.View.Members)
		if p.hasLease() {
			rank += 1 << 8
		}
		if rank > highest {
			best, highest = i, rank
		}
	}
	return best
}

// View returns that of the Speaker; nil if there is none.
func (ps Pods) View() *admin.Members {
	if i := ps.Speaker(); i >= 0 {
		return ps[i].View
	}
	return nil
}

// Member returns the member that a pod is or should become; the zero value if the cluster does not list it.
func (ps Pods) Member(ordinal int) admin.Member {
	m, _ := memberAt(ps.View(), ps[ordinal].Address)
	return m
}

// HasQuorum reports whether a pod is in contact with a majority.
func (ps Pods) HasQuorum() bool { return slices.ContainsFunc(ps, Pod.hasLease) }

// isForeign reports whether a pod has the data of another cluster.
func (ps Pods) isForeign(p Pod) bool { return p.View != nil && p.View.Cluster != ps.View().Cluster }

// SharedNode returns a node that runs several of the pods; empty if there is none.
func (ps Pods) SharedNode() (node string, pods []string) {
	byNode := map[string][]string{}
	for _, p := range ps {
		if p.Node == "" {
			continue
		}
		if byNode[p.Node] = append(byNode[p.Node], p.Name); len(byNode[p.Node]) > len(pods) {
			node, pods = p.Node, byNode[p.Node]
		}
	}
	if len(pods) < 2 {
		return "", nil
	}
	return node, pods
}
