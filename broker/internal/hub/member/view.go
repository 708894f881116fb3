package member

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Member returns the node's member number; zero on a standalone node.
func (n *Node) Member() uint64 {
	if r := n.store.Replication(); r != nil {
		return r.Member()
	}
	return 0
}

// Alone reports whether the node is a single one, or the only member of its cluster: it needs no other node to make a change.
func (n *Node) Alone() bool { return !n.store.HasPeers(n.metadata.Roster()) }

// AwaitsLevel reports whether this is one of several members whose cluster has not risen to a feature level yet.
func (n *Node) AwaitsLevel(level feature.Level) bool {
	return !n.Alone() && n.metadata.FeatureLevel() < level
}

// Members returns the cluster as this node sees it; the zero View on a standalone node.
func (n *Node) Members() membership.View {
	if r := n.store.Replication(); r != nil {
		return r.View()
	}
	return membership.View{}
}

// ClockAhead returns how far the clock of another member is ahead of this node's.
func (n *Node) ClockAhead(member uint64) time.Duration {
	return time.Duration(n.store.Replication().ClockAhead(member)) * time.Millisecond
}

// MaxClockAhead returns how many milliseconds the fastest clock of the members is ahead of this node's.
func (n *Node) MaxClockAhead() int64 {
	if r := n.store.Replication(); r != nil {
		return r.MaxClockAhead()
	}
	return 0
}

// Slowdown is replication.Node.Slowdown. It is for members.
func (n *Node) Slowdown() int { return n.store.Replication().Slowdown() }

// OwnSlowdown returns the Slowdown that this node needs. It is for members.
func (n *Node) OwnSlowdown() int { return n.store.Replication().OwnSlowdown() }

// DiskFull reports whether this node's own disk is full. The disk alarm is also on while too few members have room.
func (n *Node) DiskFull() bool { return n.store.Journal().CheckSpace() != nil }

// OthersHaveRoom reports whether this node's disk is full, and its cluster stores messages without it.
func (n *Node) OthersHaveRoom() bool {
	return n.DiskFull() && !n.Alone() && !n.store.Groups().Shortage()
}

// IsMetadataLeader reports whether the node leads the group of the metadata, as a standalone node does.
func (n *Node) IsMetadataLeader() bool {
	v := n.Members()
	leader, _ := v.Leader(0)
	return leader == n.Member()
}

// Leads reports whether the node leads the shard of a queue, or has the queue in its memory.
func (n *Node) Leads(q *client.Queue) bool {
	if q.Shard() == nil {
		return !q.IsProxy()
	}
	return q.Shard().IsLeader()
}

// LeaderOf returns the name of the member that Leads a queue; it is empty on a standalone node, and during an election.
func (n *Node) LeaderOf(q *client.Queue) string {
	if n.Member() == 0 {
		return ""
	}
	v, number := n.Members(), n.Member()
	if q.Shard() != nil {
		number, _ = v.Leader(q.Shard().Number() + 1)
	} else if q.IsProxy() {
		number = q.Ephemeral().Home().Member()
	}
	m, _ := v.Roster.Member(number)
	return m.Name
}

// NodeName returns the name of a member, or of a host, in the form of RabbitMQ's nodes.
func NodeName(name string) string { return "turnstone@" + name }

// NodeName returns the name by which clients know this node: they compare it with the leaders of queues.
func (n *Node) NodeName() string {
	if own, listed := n.Members().Roster.Member(n.Member()); listed {
		return NodeName(own.Name)
	}
	host, _ := os.Hostname()
	return NodeName(cmp.Or(strings.ToValidUTF8(host, ""), "localhost"))
}

// MemberNodes returns the node names of the members, each of which has a replica of every queue, and of those that respond. A single
// node has none.
func (n *Node) MemberNodes() (all, online []string) {
	v := n.Members()
	for _, p := range v.ProgressByName() {
		if all = append(all, NodeName(p.Name)); p.Responds {
			online = append(online, NodeName(p.Name))
		}
	}
	return all, online
}

// FullNodes returns the node names of the members whose disk is full.
func (n *Node) FullNodes() (names []string) {
	v := n.Members()
	for _, p := range v.ProgressByName() {
		if p.Full {
			names = append(names, NodeName(p.Name))
		}
	}
	return names
}
