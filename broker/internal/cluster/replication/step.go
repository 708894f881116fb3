package replication

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// group is a group of the node, reached through its owner.
type group struct {
	do      Owner
	state   atomic.Pointer[groupState] // as of its last tick; nil before the first
	ticking atomic.Bool                // a tick waits for the owner

	// Guarded by Node.mu.
	late     int            // ticks that the owner has missed in a row
	caughtUp map[uint64]int // of a leader: for how many ticks each peer has kept up
}

type groupState struct {
	raftgroup.Status
	followers []uint64
	err       error
}

// step has the owner pass the message of a peer to the group.
func (g *group) step(m raftgroup.Message) { g.do(func(own *raftgroup.Group) { own.Step(m) }) }

// tick has the owner tick the group. Ticks do not pile up: after a pause they would end a leadership or begin an election at once.
func (g *group) tick() {
	if g.ticking.Swap(true) {
		g.late++
		return
	}
	g.late = 0
	g.do(func(own *raftgroup.Group) {
		own.Tick()
		g.state.Store(&groupState{own.Status(), own.Followers(), own.Err()})
		g.ticking.Store(false)
	})
}

// replica returns the group's part of a report.
func (g *group) replica(steadyTicks int) (r membership.Replica) {
	var followers []uint64
	if s := g.state.Load(); s != nil {
		r.Status, followers = s.Status, s.followers
	}
	r.Stalled = r.Stalled || g.late >= silentTicks
	if len(r.Lags) == 0 {
		g.caughtUp = nil
	} else if g.caughtUp == nil {
		g.caughtUp = make(map[uint64]int)
	}
	for _, l := range r.Lags {
		if l.Bytes > membership.MaxLag && !slices.Contains(followers, l.Member) {
			delete(g.caughtUp, l.Member)
		} else if g.caughtUp[l.Member]++; g.caughtUp[l.Member] >= steadyTicks {
			r.Steady = append(r.Steady, l.Member)
		}
	}
	return r
}

// unleasedTicks is for how long a node may be without a lease and still lead: all leases may lapse briefly during an election.
// In a cluster that has slowed down they lapse for longer, so there are more of the longer ticks.
const unleasedTicks = 5

// report returns the state of this node.
func (n *Node) report(roster membership.Roster) *membership.Report {
	groups := *n.groups.Load()
	r := &membership.Report{
		Member: n.identity.Member, Revision: roster.Revision, Supports: n.o.Supports, Full: n.o.Journal.CheckSpace() != nil,
		Replicas: make([]membership.Replica, len(groups)), Stuck: n.stuck.Load(),
		Writing: n.disk.writing(), Latency: n.disk.latency(), SlowDisk: n.disk.slow,
	}
	r.Busy = r.Writing && n.o.Journal.Stats().Waiting >= busyBytes
	if !n.unleased.Load() {
		n.leased = n.ticks
	}
	r.Unleased = n.ticks >= n.leased+uint64(unleasedTicks*n.Slowdown())
	r.Unfit = r.Full || r.Stuck || r.SlowDisk || r.Unleased || n.draining.Load()
	for i, g := range groups {
		own := g.replica(n.o.SteadyTicks)
		busy := r.Writing && g.late < silentTicks // its writes only wait for their turn, as they would on any successor
		r.Replicas[i], r.Unfit = own, r.Unfit || own.Stalled && !busy || own.Failed
		if own.Leads {
			n.verified.Store(true)
		}
	}
	if !r.Unfit && n.skewed() {
		r.Unfit, r.OnlySkewed = true, true
	}
	return r
}

func (n *Node) viewWith(roster membership.Roster, own *membership.Report) *membership.View {
	v := &membership.View{Roster: roster, Groups: len(own.Replicas), Reports: make([]*membership.Report, 0, len(n.peers)+1)}
	for _, p := range n.peers {
		if p.silent < silentTicks {
			v.Reports = append(v.Reports, p.report)
		}
	}
	v.Reports = append(v.Reports, own)
	slices.SortFunc(v.Reports, func(a, b *membership.Report) int { return cmp.Compare(a.Member, b.Member) })
	for _, a := range n.joiningNodes {
		v.JoiningNodes = append(v.JoiningNodes, a.JoiningNode)
	}
	return v
}

const (
	proposalTicks = 3  // between two rosters: the last one is then applied, or lost
	balanceTicks  = 10 // between two transfers for balance
)

// act takes the steps that are this node's.
func (n *Node) act(v *membership.View, own *membership.Report) {
	if v.Roster.Revision == 0 {
		return
	}
	if own.Replicas[0].Leads && n.ticks >= n.proposed+proposalTicks {
		if next, ok := v.NextRoster(); ok {
			n.proposed = n.ticks
			n.catalogue.ProposeRoster(next)
		}
	}
	for id := range own.Replicas {
		if own.Replicas[id].Leads {
			n.takeStep(v, id, own.Replicas[id].Members)
		}
	}
	for _, t := range v.Handovers(own.Member) {
		n.transfer(t.Group, t.To)
	}
	if n.ticks >= n.balanced+balanceTicks {
		n.balanced = n.ticks
		n.balance(v, own.Member)
	}
}

// balance makes this node's transfers for balance. A transfer costs much processor time, so a cluster that has slowed down makes them only
// for a slow member that leads far more than its share, and then all at once.
func (n *Node) balance(v *membership.View, self uint64) {
	switch {
	case n.OwnSlowdown() > 1:
		for _, t := range v.Relief(self) {
			n.transfer(t.Group, t.To)
		}
	case n.Slowdown() == 1:
		if t, ok := v.Balance(); ok && t.From == self {
			n.transfer(t.Group, t.To)
		}
	}
}

func (n *Node) takeStep(v *membership.View, id int, from raftgroup.Members) {
	if leader, _ := v.Leader(id); leader != n.identity.Member {
		return // it was deposed
	}
	switch step := v.NextStep(id); {
	case step.TransferTo != 0:
		n.transfer(id, step.TransferTo)
	case len(step.Members.Voters) > 0:
		(*n.groups.Load())[id].do(func(g *raftgroup.Group) {
			if g.ChangeMembers(from, step.Members) == nil { // otherwise a later tick plans again
				n.o.Logger.Info("changing the members of a group", "group", id, "voters", step.Members.Voters, "learners", step.Members.Learners)
			}
		})
	}
}

func (n *Node) transfer(id int, to uint64) {
	(*n.groups.Load())[id].do(func(g *raftgroup.Group) { g.TransferLeader(to) })
}

// handleFailures gives up the node when a replica is damaged and the other members can do without it. Until they can, its other
// replicas go on. A replica that has ended for another reason needs only a restart. The node joins again as a whole, because all
// groups share the journal and damage seldom stays in one group.
func (n *Node) handleFailures(v *membership.View, own *membership.Report) {
	for id, g := range *n.groups.Load() {
		s := g.state.Load()
		if s == nil || s.err == nil || errors.Is(s.err, raftgroup.ErrStopped) {
			continue
		}
		switch err := fmt.Errorf("the replica of group %d has ended: %w", id, s.err); {
		case !errors.Is(err, raftgroup.ErrDamaged):
			n.end(n.o.OnFatal, err)
		case v.QuorumWithout(own.Member):
			n.end(n.o.OnExpelled, err)
		}
	}
}
