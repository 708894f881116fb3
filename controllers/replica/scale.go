package replica

import (
	"slices"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

// Wish returns the members to send to the Speaker, so that the first pods become the only ones; nil if there is nothing to send.
func (ps Pods) Wish(replicas int) []admin.WantedMember {
	if !ps.HasQuorum() || replicas > len(ps) || ps.needsSurplus(replicas) {
		return nil
	}
	if !ps.hasVoterBelow(replicas) || ps.losesLastVolume(replicas) { // the others can leave when the first pods have the data for good
		replicas = len(ps)
	}
	if voterSlots := ps.voterSlots(replicas); !slices.Equal(voterSlots, ps.View().Wanted()) {
		return voterSlots
	}
	return nil
}

// needsSurplus reports whether a shrink would give up sound members while a pod that should stay is missing or copies the data.
// Waiting costs no time: the surplus pods end only when the others are voters with a lease.
func (ps Pods) needsSurplus(replicas int) (needed bool) {
	for i, p := range ps {
		if i >= replicas && !ps.isSound(i) {
			return false
		}
		needed = needed || i < replicas && (!p.hasLease() || ps.Member(i).State != admin.MemberVoter)
	}
	return needed && ps.areWanted()
}

func (ps Pods) hasVoterBelow(replicas int) bool {
	for i := range replicas {
		if m := ps.Member(i); m.State == admin.MemberVoter || m.State == admin.MemberLeaving {
			return true
		}
	}
	return false
}

// losesLastVolume reports whether the only pod that should stay has a deleted claim. It needs the others to get a new volume.
func (ps Pods) losesLastVolume(replicas int) bool { return replicas == 1 && ps[0].LosesVolume }

// areWanted reports whether the cluster, of which there is a view, wants exactly these pods as its members.
func (ps Pods) areWanted() bool { return slices.Equal(ps.View().Wanted(), ps.voterSlots(len(ps))) }

func (ps Pods) voterSlots(replicas int) (voterSlots []admin.WantedMember) {
	for _, p := range ps[:replicas] {
		voterSlots = append(voterSlots, admin.WantedMember{Name: p.Name, Address: p.Address})
	}
	return voterSlots
}

// SettledAt reports whether the first pods are the only members, so that the others and their volumes may go. Each of those that
// stay must say so under a lease: one that is cut off could have missed a later change.
func (ps Pods) SettledAt(replicas int) bool {
	if replicas > len(ps) || ps.losesLastVolume(replicas) || slices.ContainsFunc(ps, ps.isForeign) {
		return false
	}
	voterSlots := ps.voterSlots(replicas)
	return !slices.ContainsFunc(ps[:replicas], func(p Pod) bool {
		return !p.hasLease() || !p.View.Settled || !slices.Equal(p.View.Wanted(), voterSlots)
	})
}
