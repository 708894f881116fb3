package liveness

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A lease is lost when it ends although its holder has not released it. Every node reports that when its own shards have the fence, since
// only then are the consequences known. The holder may never return, and the leader that has ended the lease may be deposed meanwhile.

// LostLeases returns how many leases of this process were lost, and how many of other members since it has had its first.
func (k *Keeper) LostLeases() (own, others uint64) { return k.lostOwn.Load(), k.lostOthers.Load() }

// noteEnds remembers the leases that have ended between two lists. A process that has had no lease yet is reading the log of the past.
func (l *loop) noteEnds(before, now visibility.Leases) {
	for _, lease := range before {
		listed, _ := now.Of(lease.Process)
		held := listed.Number == lease.Number && listed.State == visibility.Held
		if lease.State == visibility.Held && !held && l.validAt.Load() != 0 {
			l.ended = append(l.ended, lease)
		}
	}
}

// reportLosses logs and counts the lost leases that are fenced.
func (l *loop) reportLosses() {
	if len(l.inbox) > 0 { // a release or a surrender may wait there, although the log has its fence already
		return
	}
	l.ended = slices.DeleteFunc(l.ended, func(lease visibility.Lease) bool {
		if !l.o.Shards.Fenced(lease) {
			return false
		}
		p := l.peers[lease.Member]
		if lease.Process == l.self && !l.released && l.surrendered != lease.Number || p != nil && p.released != lease.ID && p.surrendered != lease.Number {
			l.reportLoss(lease)
		}
		return true
	})
}

func (l *loop) reportLoss(lease visibility.Lease) {
	text, count := "a member has lost its lease: it was down, cut off or overloaded for 2 seconds or more", &l.lostOthers
	if lease.Process == l.self {
		text, count = "this node has lost its lease: it was paused, cut off or overloaded for 2 seconds or more", &l.lostOwn
	}
	count.Add(1)
	member, _ := l.o.Metadata.Roster().Member(lease.Member)
	loss := l.o.Shards.LossOf(lease)
	l.o.Logger.Warn(text, "member", member.Name, "lease", lease.Number,
		"clientsDisconnected", loss.Clients, "wills", loss.Wills, "exclusiveQueuesDeleted", loss.Queues)
}
