package replication

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A process counts as gone after so many ticks: when its connection was closed, and when it is only silent.
const (
	lostTicks = 5
	goneTicks = 20
)

// AbsenceTimeout is for how long a silent process may return with its clients. It disconnects them after ten seconds without a lease,
// and again after ten seconds without an answer of a shard.
const AbsenceTimeout = 30 * time.Second

// Gone reports whether a process has ended, or has been out of reach for so long that its clients must be given up.
func (n *Node) Gone(p Process) bool { return n.absent(p, goneTicks) }

// Ended reports whether a process has ended, or has been out of reach for AbsenceTimeout. The id zero stands for any process of the member.
func (n *Node) Ended(p Process) bool { return n.absent(p, int(AbsenceTimeout/raftgroup.TickInterval)) }

func (n *Node) absent(p Process, ticks int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.Member == n.identity.Member {
		return p.ID != 0 && p.ID != n.o.Process
	}
	i := slices.IndexFunc(n.peers, func(o *peer) bool { return o.member == p.Member })
	if i < 0 {
		return n.ticks >= uint64(ticks)
	}
	known := n.peers[i]
	return p.ID != 0 && known.process != p.ID || known.missed >= ticks || known.lost && known.silent >= silentTicks+lostTicks
}

// hearsMajority reports whether this node gets heartbeats from a majority. A node that is cut off gets none, and may
// still lead when it returns: it must not have given up the consumers of the others.
func (n *Node) hearsMajority(roster membership.Roster) bool {
	heard := 1
	for _, p := range n.peers {
		if p.silent < silentTicks {
			heard++
		}
	}
	return heard > len(roster.Members)/2
}

// minOffset is how many milliseconds clocks must differ before times are converted: heartbeats cannot tell less from their delay.
const minOffset = 100

// ClockAhead returns by how many milliseconds the clock of a member is ahead of this node's. It takes no lock.
func (n *Node) ClockAhead(member uint64) int64 {
	if r, ok := (*n.routes.Load())[member]; ok {
		return r.ahead.Load()
	}
	return 0
}

// MaxClockAhead returns the highest ClockAhead of all members, this node included.
func (n *Node) MaxClockAhead() (ahead int64) {
	for _, r := range *n.routes.Load() {
		ahead = max(ahead, r.ahead.Load())
	}
	return ahead
}

// noteClock takes the clock of a heartbeat. The offset changes only by large steps, so that converted times keep their order.
func (p *peer) noteClock(ahead int64) {
	copy(p.ahead[1:], p.ahead[:])
	p.ahead[0] = ahead
	switch best := slices.Max(p.ahead[:]); {
	case max(best, -best) < minOffset:
		p.offset.Store(0)
	case max(best-p.offset.Load(), p.offset.Load()-best) >= minOffset/2:
		p.offset.Store(best)
	}
}
