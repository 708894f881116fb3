package liveness

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A lease or a tenure is lost when it ends although its process has not released it. Every node reports that when its own shards have the
// fence, since only then are the consequences known. The holder may never return, and the leader that has ended the lease may be deposed meanwhile.

// LostLeases returns how many leases of this process were lost, and how many of other members since it has had its first.
func (k *Keeper) LostLeases() (own, others uint64) { return k.lostOwn.Load(), k.lostOthers.Load() }

// noteEnds remembers the leases and the tenures that have ended between two lists. A process that has had no lease yet is reading the log
// of the past.
func (l *loop) noteEnds(before, now visibility.Leases) {
	if l.validAt.Load() == 0 {
		return
	}
	for _, lease := range before {
		listed, _ := now.Of(lease.Process)
		if lease.State == visibility.Held && (listed.Number != lease.Number || listed.State != visibility.Held) {
			l.lost = append(l.lost, lease)
		}
		if lease.Lasts() && (listed.Tenure() != lease.Tenure() || !listed.Lasts()) {
			l.ended = append(l.ended, lease)
		}
	}
}

// reportLosses logs and counts the lost leases and tenures that are fenced.
func (l *loop) reportLosses() {
	if len(l.inbox) > 0 { // a release or a surrender may wait there, although the log has its fence already
		return
	}
	l.lost = l.reportFenced(l.lost, l.o.Shards.Fenced, l.reportLease)
	l.ended = l.reportFenced(l.ended, l.o.Shards.Ended, l.reportTenure)
}

// reportFenced reports the fenced ones among some leases, unless their holders have given them up. It returns the others.
func (l *loop) reportFenced(leases visibility.Leases, fenced func(visibility.Lease) bool, report func(visibility.Lease)) visibility.Leases {
	return slices.DeleteFunc(leases, func(lease visibility.Lease) bool {
		if !fenced(lease) {
			return false
		}
		p := l.peers[lease.Member]
		if lease.Process == l.self && !l.released && l.surrendered != lease.Number || p != nil && p.released != lease.ID && p.surrendered != lease.Number {
			report(lease)
		}
		return true
	})
}

func (l *loop) reportLease(lease visibility.Lease) {
	text, count := "a member is away: it is down, cut off or overloaded, and keeps its clients if it returns within 10 seconds", &l.lostOthers
	if lease.Process == l.self {
		text, count = "this node was away: it was paused, cut off or overloaded for 2 seconds or more", &l.lostOwn
	}
	count.Add(1)
	if !l.o.Shards.Ended(lease) {
		member, _ := l.o.Metadata.Roster().Member(lease.Member)
		l.o.Logger.Warn(text, "member", member.Name, "lease", lease.Number)
	}
}

func (l *loop) reportTenure(lease visibility.Lease) {
	text := "a member has lost its lease: it was down, cut off or overloaded for too long"
	if lease.Process == l.self {
		text = "this node has lost its lease: it was paused, cut off or overloaded for too long"
	}
	member, _ := l.o.Metadata.Roster().Member(lease.Member)
	loss := l.o.Shards.LossOf(lease)
	l.o.Logger.Warn(text, "member", member.Name, "lease", lease.Number,
		"clientsDisconnected", loss.Clients, "wills", loss.Wills, "exclusiveQueuesDeleted", loss.Queues)
}
