package membership

import (
	"cmp"
	"slices"
	"time"
)

// A Transfer moves the leadership of a group.
type Transfer struct {
	Group    int
	From, To uint64
}

// Handovers returns the transfers that take all leaderships from a member that is unfit, as far as others can lead.
func (v *View) Handovers(member uint64) (all []Transfer) {
	if r := v.report(member); r == nil || !r.Unfit {
		return nil
	}
	led := v.leaderships()
	for g := range v.Groups {
		if id, _ := v.Leader(g); id != member {
			continue
		}
		if to := cmp.Or(v.successor(g, led), v.relay(g)); to != 0 {
			all = append(all, Transfer{g, member, to})
			led[to]++
		}
	}
	return all
}

// firstMovable is the first group that moves for balance. Group 0 does not: each new leader of the metadata begins the timeouts of the leases
// anew. If a member that is unfit every other second got it back each time, a member that hangs would never lose its lease, and all
// barriers would wait for it. A member with a surplus always leads a shard that it can give away instead.
const firstMovable = 1

// Balance returns the next transfer towards leaderships that are spread evenly over the fit voters, if they are not.
func (v *View) Balance() (Transfer, bool) {
	led := v.leaderships()
	for g := firstMovable; g < v.Groups; g++ {
		from, leader := v.Leader(g)
		if leader == nil || !leader.Stable {
			continue
		}
		if to := v.successor(g, led); to != 0 && led[from] > led[to]+1 {
			return Transfer{g, from, to}, true
		}
	}
	return Transfer{}, false
}

// minSurplus is how many leaderships above an even share make a member worth relieving in a cluster that has slowed down.
const minSurplus = 4

// Relief returns the transfers that leave a member with an even share of the leaderships, if it has many more.
func (v *View) Relief(member uint64) (all []Transfer) {
	led, share := v.leaderships(), (v.Groups+len(v.Reports)-1)/len(v.Reports)
	if led[member] < share+minSurplus {
		return nil
	}
	for g := firstMovable; g < v.Groups; g++ {
		if id, leader := v.Leader(g); id != member || !leader.Stable || led[member] <= share {
			continue
		}
		if to := v.successor(g, led); to != 0 && led[to] < share {
			all = append(all, Transfer{g, member, to})
			led[member]--
			led[to]++
		}
	}
	return all
}

// leaderships returns how many groups each member leads.
func (v *View) leaderships() map[uint64]int {
	led := make(map[uint64]int, len(v.Reports))
	for g := range v.Groups {
		if id, leader := v.Leader(g); leader != nil {
			led[id]++
		}
	}
	return led
}

// successor returns the voter with the fewest leaderships among those that could lead a group in place of its leader; zero for none.
func (v *View) successor(group int, led map[uint64]int) (best uint64) {
	for _, r := range v.Reports {
		if m := r.Member; !r.Unfit && !v.isSwamped(r) && v.canSucceed(m, group) && (best == 0 || led[m] < led[best]) {
			best = m
		}
	}
	return best
}

// swampedLatency is from which latency on a busy disk keeps its member from taking a leadership.
const swampedLatency = 100 * time.Millisecond

// isSwamped reports whether a member's vote would wait behind many writes. A transfer to it would leave the group without a leader that long.
func (v *View) isSwamped(r *Report) bool {
	return v.Stalls(r.Member) || r.Busy && r.Latency >= swampedLatency
}

// relay returns a voter with a wrong clock that can pass a leadership on to a voter which the leader does not hear; zero for none.
// A relay is needed only if the leader has no lease: the group then cannot serve clients while the link is broken.
func (v *View) relay(group int) uint64 {
	id, leader := v.Leader(group)
	silent := func(m uint64) bool { return v.report(m) == nil }
	if !v.report(id).Unleased || !slices.ContainsFunc(leader.Members.Voters, silent) {
		return 0
	}
	for _, r := range v.Reports {
		if r.OnlySkewed && v.canSucceed(r.Member, group) {
			return r.Member
		}
	}
	return 0
}

// canSucceed reports whether a member is a voter that stays and has kept up with the leader of a group.
func (v *View) canSucceed(member uint64, group int) bool {
	id, leader := v.Leader(group)
	return member != id && v.Roster.hasSlot(member) && slices.Contains(leader.Members.Voters, member) && v.caughtUp(member, group)
}
