package sim

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// In the workload routing each shard also has one client id, for which clients on all nodes contend. Its holder sends requests under its
// claim, as a connection does. This file checks the rules of a tenure (package visibility): a pause takes nothing from a process but
// what another one has seized, and no id has two owners.

// holder is one acquisition of a client id. The zero value is none.
type holder struct{ member, tenure, token uint64 }

// claim is what a process knows about its own acquisition.
type claim struct {
	holder
	index    uint64 // of the entry with the acquisition; zero before its outcome
	held     bool
	lost     bool
	released bool // its requests may still wait
}

// A claimStep is what a request does with its claim.
type claimStep uint8

const (
	acquires claimStep = iota
	works
	releases
)

// useClaim takes the next step of the client that wants the id of a shard.
func (a *router) useClaim(group int) {
	switch c := a.claims[group]; {
	case a.lease() == 0:
	case (c == nil || c.lost) && a.w.now/1000%4 != 0: // clients contend in every fourth second, so that some claims outlast an absence
	case c == nil || c.lost:
		a.claims[group] = &claim{holder: holder{a.self.Member, a.tenure, a.event()}}
		a.submit(group, &request{claim: a.claims[group], step: acquires})
	case c.held && a.w.chance(3):
		a.claims[group], c.released = nil, true
		a.submit(group, &request{claim: c, step: releases})
	case c.held:
		a.submit(group, &request{claim: c, step: works})
	}
}

// followClaims ends the acquisitions that the replicas have, and checks that the process serves only the ids that it owns.
func (a *router) followClaims() {
	for group, c := range a.claims {
		if c == nil || c.lost {
			continue
		}
		if s := a.shards[group]; !c.held && c.index != 0 && s.group().Applied() >= c.index {
			c.held = s.holder == c.holder
			c.lost = !c.held
		}
		if c.held && a.lease() > a.suspended && a.holders[group] != c.holder {
			a.w.violated("%s serves the client id of group %d, which has two owners: %+v", a.process.address, group, a.holders[group])
		}
	}
}

// isAway reports whether a replica shows that the claims of the process can be seized.
func (a *router) isAway() bool {
	away := func(s *shard) bool { return s.watermarks.Away(a.self.Member) }
	return slices.ContainsFunc(a.shards, away) && !a.w.o.InjectedBugs.NoResumption
}

// judgeClaims finds the lost claims, before the process uses a new lease.
func (a *router) judgeClaims() {
	listed, _ := a.shards[0].leases.Of(a.self)
	a.tenure = listed.Tenure()
	for group, c := range a.claims {
		switch {
		case c == nil || c.lost:
		case c.tenure != a.tenure || c.held && a.shards[group].holder != c.holder:
			c.lost = true
		case c.held:
			a.w.note("claims kept through a pause", a.process.node)
		}
	}
}

// isVoid reports whether a request to a shard belongs to a claim that was seized.
func (a *router) isVoid(group int, q *request) bool {
	c := q.claim
	return c != nil && (c.lost || c.released && a.shards[group].holder != c.holder) && !a.w.o.InjectedBugs.KeepLostRequests
}

// applyClaim applies a request that the leader has not refused.
func (s *shard) applyClaim(q *request, first bool) {
	c, w := q.claim.holder, s.router.w
	switch {
	case q.step == works && first && s.holder != c:
		w.violated("a request of member %d takes effect in group %d after its claim was seized", c.member, s.id)
	case q.step == releases && s.holder == c:
		s.holder = holder{}
	case q.step == acquires && s.holder == holder{}:
		s.holder = c
	case q.step == acquires && s.watermarks.Away(s.holder.member):
		s.holder = c
		if first {
			w.note("seized claims", nil)
		}
	}
}

// absenceOf returns for how long the process of a lease may be away. Every fourth seed stands for a cluster below feature.Fates.
func (r *routing) absenceOf(l visibility.Lease) time.Duration {
	succeeds := func(n *node) bool { return n.process != nil && n.process.member == l.Member && n.process.id != l.ID }
	if r.w.o.Seed%4 == 0 || slices.ContainsFunc(r.w.nodes, succeeds) {
		delete(r.served, l.Process)
		r.hurried[l.Process] = true
		return 0
	}
	if r.w.o.InjectedBugs.NoAbsence {
		return 0
	}
	return visibility.AbsenceTimeout
}

// noteService records that the process has a valid lease.
func (a *router) noteService() {
	if a.lease() > a.suspended && !a.hurried[a.self] {
		a.served[a.self] = a.w.now
	}
}

// checkAbsence checks the end of a tenure. The leader's clock may be fast by a twentieth.
func (r *routing) checkAbsence(l visibility.Lease) {
	if at, ok := r.served[l.Process]; ok && r.w.now-at < visibility.AbsenceTimeout.Milliseconds()*19/20 {
		r.w.violated("member %d loses its tenure after an absence of %d ms", l.Member, r.w.now-at)
	}
}
