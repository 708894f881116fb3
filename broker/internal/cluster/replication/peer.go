package replication

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

// peer is another member with the newest process that was accepted of it.
type peer struct {
	member   uint64
	address  string
	process  uint64
	sequence uint64
	report   *membership.Report
	silent   int  // ticks since its last heartbeat
	missed   int  // those of them in which this node heard a majority
	lost     bool // see Node.Lost
	// ahead has the last differences between its clock and this node's, in milliseconds. The largest had the shortest delay.
	ahead   [8]int64
	offset  *atomic.Int64 // see ClockAhead
	appends budget.Stage  // see route
}

// joiningNode is a process that has asked for a voter slot.
type joiningNode struct {
	membership.JoiningNode
	silent int
}

// silentTicks is how long a node may be silent before it counts as absent.
const silentTicks = 10

// maxJoiningNodes bounds the joining nodes that a node remembers.
const maxJoiningNodes = 16

func (n *Node) handleHeartbeat(process uint64, h *Heartbeat) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.ended:
		return
	case h.Report == nil:
		n.addJoiningNode(membership.JoiningNode{Address: h.Address, Process: process, Supports: h.Supports})
		return
	case h.Report.Member == n.identity.Member && h.Cluster == n.identity.Cluster: // a clone; the other members decide
		return
	}
	if reason := n.check(process, h); reason != 0 {
		n.dropPeers(func(p *peer) bool { return p.process == process })
		n.o.Send(h.Address, Message{Process: n.o.Process, Refusal: &Refusal{Process: process, By: n.o.Address, Reason: reason}})
		return
	}
	p := n.accept(process, h)
	if h.Sequence <= p.sequence {
		return
	}
	p.sequence, p.report, p.silent, p.missed, p.lost = h.Sequence, h.Report, 0, 0, false
	p.noteClock(h.Clock - n.o.Now())
	n.remember(DurablePosition{Member: p.member, Process: process, End: h.End})
	for _, m := range h.DurablePositions {
		n.remember(m)
	}
	if h.Accepted == n.o.Process {
		n.verified.Store(true)
	}
}

// check returns why a process is refused; zero accepts it.
//
// A member whose journal has lost its end has forgotten votes and entries that it acknowledged, and raft is not safe with it. That happens
// when a disk is restored from a copy or cloned, and when damage to the last commit looks like a torn write. So each node remembers how
// far the journals of its peers were durable, and a new process must have found at least that much. Nodes tell each other what they
// remember, for new members and across broken connections.
func (n *Node) check(process uint64, h *Heartbeat) Reason {
	roster, member := n.catalogue.Roster(), h.Report.Member
	known := n.identity.durablePosition(member)
	switch {
	case h.Cluster != n.identity.Cluster:
		return OtherCluster
	case roster.Removed(member):
		return Removed
	case h.Supports < roster.LeastSupport():
		return OldVersion
	case process != known.Process && h.StartEnd.Compare(known.End) < 0 && !bugs.AcceptOldDisks:
		return OldDisk
	}
	return 0
}

// accept returns the peer of a heartbeat, and lets the groups exchange messages with its process.
func (n *Node) accept(process uint64, h *Heartbeat) *peer {
	member := h.Report.Member
	i, known := slices.BinarySearchFunc(n.peers, member, func(p *peer, m uint64) int { return cmp.Compare(p.member, m) })
	if !known {
		n.peers = slices.Insert(n.peers, i, &peer{member: member})
	}
	p := n.peers[i]
	if p.process == process {
		return p
	}
	*p = peer{member: member, address: h.Address, process: process, report: h.Report, offset: new(atomic.Int64)}
	p.appends = n.o.Store.Budget().NewStage(appendsFraction)
	for k := range p.ahead {
		p.ahead[k] = h.Clock - n.o.Now()
	}
	n.updateRoutes()
	if known {
		n.forgetLeader(member)
	}
	return p
}

func (n *Node) dropPeers(drops func(*peer) bool) {
	before := len(n.peers)
	if n.peers = slices.DeleteFunc(n.peers, drops); len(n.peers) < before {
		n.updateRoutes()
	}
}

func (n *Node) updateRoutes() {
	routes := make(map[uint64]route, len(n.peers))
	for _, p := range n.peers {
		routes[p.member] = route{p.address, p.process, p.offset, p.appends}
	}
	n.routes.Store(&routes)
}

func (n *Node) handleRefusal(r *Refusal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case r.Process != n.o.Process:
	case r.Reason == OldDisk || r.Reason == Removed:
		n.end(n.o.OnExpelled, r)
	case r.Reason != n.warned:
		n.warned = r.Reason
		n.o.Logger.Error("cannot reach a peer", "error", r)
	}
}

func (n *Node) addJoiningNode(a membership.JoiningNode) {
	n.joiningNodes = slices.DeleteFunc(n.joiningNodes, func(o joiningNode) bool { return o.Address == a.Address })
	if len(n.joiningNodes) < maxJoiningNodes {
		n.joiningNodes = append(n.joiningNodes, joiningNode{JoiningNode: a})
	}
}

// agePeers counts a tick of silence, and forgets removed members and silent joining nodes.
func (n *Node) agePeers(roster membership.Roster) {
	connected := n.hearsMajority(roster)
	n.dropPeers(func(p *peer) bool {
		if p.silent++; connected {
			p.missed++
		}
		return roster.Removed(p.member)
	})
	for i := range n.joiningNodes {
		n.joiningNodes[i].silent++
	}
	n.joiningNodes = slices.DeleteFunc(n.joiningNodes, func(a joiningNode) bool { return a.silent >= silentTicks })
}

// sendHeartbeats sends one to each address that the node knows: a roster may lack newer members, and a new member has none.
func (n *Node) sendHeartbeats(roster membership.Roster, own *membership.Report) {
	sent, positions := append(make([]string, 0, 8), n.o.Address), slices.Clone(n.identity.positions)
	end := n.reportedEnd()
	send := func(address string) {
		if slices.Contains(sent, address) {
			return
		}
		sent = append(sent, address)
		h := &Heartbeat{
			Address: n.o.Address, Supports: n.o.Supports, Cluster: n.identity.Cluster, Sequence: n.ticks,
			StartEnd: n.startEnd, End: end, Clock: n.o.Now(), Report: own, DurablePositions: positions,
			Invitation: n.invitation(roster, address),
		}
		for _, p := range n.peers {
			if p.address == address && (h.Accepted == 0 || p.silent < silentTicks) {
				h.Accepted = p.process
			}
		}
		n.o.Send(address, Message{Process: n.o.Process, Heartbeat: h})
	}
	for _, p := range n.peers {
		send(p.address)
	}
	for _, m := range roster.Members {
		send(m.Address)
	}
	for _, s := range roster.Wanted {
		send(s.Address)
	}
}

// invitation returns the invitation for the joining node at an address, if the roster has a number for it.
func (n *Node) invitation(roster membership.Roster, address string) *Invitation {
	for _, a := range n.joiningNodes {
		for _, m := range roster.Members {
			if a.Address == address && m.Process == a.Process {
				return &Invitation{Process: m.Process, Member: m.Number, Groups: n.identity.Groups, Slots: n.identity.Slots}
			}
		}
	}
	return nil
}

// maxSkew is how many milliseconds a clock may differ from those of most nodes before its node leads nothing.
const maxSkew = 500

// skewed reports whether the node's clock differs from those of more than half of the nodes that respond.
func (n *Node) skewed() bool {
	nodes, differ := 1, 0
	for _, p := range n.peers {
		if p.silent < silentTicks {
			nodes++
			if ahead := slices.Max(p.ahead[:]); max(ahead, -ahead) > int64(maxSkew*n.Slowdown()) { // a late heartbeat looks like a late clock
				differ++
			}
		}
	}
	return differ > nodes/2
}
