package liveness

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A member that is being removed stops getting the entries of its groups, so every barrier would wait until its lease runs out. It
// therefore surrenders the lease, and so does a member with a slow disk.
// Unlike a release, a surrender concerns one lease and not the process, because a removal can be
// taken back.
//
// The holder stops using the lease before it tells the others, never uses that number again, and asks for nothing while that lease
// is held. So under a leader that ignores the message, the lease just runs out.

// SetLeaving sets whether the process does without a lease.
func (k *Keeper) SetLeaving(is bool) {
	if k.leaving.Swap(is) != is {
		syncs.Offer(k.leavingChanged, struct{}{})
	}
}

// followLeaving surrenders the lease of a leaving process, and reports whether it has done so just now.
func (l *loop) followLeaving() bool {
	held := l.heldLease()
	if !l.leaving.Load() || held <= l.surrendered {
		return false
	}
	l.surrendered = held
	return true
}

// rests reports whether the process must not ask for a lease.
func (l *loop) rests() bool { return l.leaving.Load() || l.holdsSurrendered() }

func (l *loop) holdsSurrendered() bool { return l.surrendered != 0 && l.heldLease() == l.surrendered }

// announceSurrender tells all members, until the lease has ended.
func (l *loop) announceSurrender() {
	if l.holdsSurrendered() {
		m := message{kind: surrender, number: l.surrendered}
		l.o.Peers.Broadcast(replication.Leases, m.encode())
		l.send(l.self.Member, m)
	}
}

func (l *loop) receiveSurrender(m message) {
	if p := l.peers[m.from.Member]; p != nil {
		p.surrendered = m.number
	}
	if l.office != nil {
		l.office.surrendered[m.from.Member] = m.number
	}
}
