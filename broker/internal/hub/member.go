package hub

import (
	"cmp"
	"os"
	"strings"
	"time"
)

// Member returns the node's member number; zero without Options.Peers.
func (h *Hub) Member() uint64 {
	if r := h.store.Replication(); r != nil {
		return r.Member()
	}
	return 0
}

// Alone reports whether the node is a single one, or the only member of its cluster: it needs no other node to make a change.
func (h *Hub) Alone() bool { return !h.store.HasPeers(h.metadata.Roster()) }

// HasLease reports whether the node is a member with a valid lease.
func (h *Hub) HasLease() bool { return h.keeper != nil && h.keeper.Lease() != 0 }

// ClockAhead returns how far the clock of another member is ahead of this node's.
func (h *Hub) ClockAhead(member uint64) time.Duration {
	return time.Duration(h.store.Replication().ClockAhead(member)) * time.Millisecond
}

// DiskFull reports whether this node's own disk is full. The disk alarm is also on while too few members have room.
func (h *Hub) DiskFull() bool { return h.store.Journal().CheckSpace() != nil }

// OthersHaveRoom reports whether this node's disk is full, and its cluster stores messages without it.
func (h *Hub) OthersHaveRoom() bool {
	return h.DiskFull() && !h.Alone() && !h.store.Groups().Shortage()
}

// IsMetadataLeader reports whether the node leads the group of the metadata, as a single node does.
func (h *Hub) IsMetadataLeader() bool {
	v := h.Members()
	leader, _ := v.Leader(0)
	return leader == h.Member()
}

// Leads reports whether the node leads the shard of a queue, as a single node does.
func (h *Hub) Leads(q *Queue) bool { return q.Shard() == nil || q.Shard().IsLeader() }

// LeaderOf returns the name of the member that leads a queue's shard; it is empty on a single node, and during an election.
func (h *Hub) LeaderOf(q *Queue) string {
	if h.Member() == 0 || q.Shard() == nil {
		return ""
	}
	v := h.Members()
	number, _ := v.Leader(q.Shard().Number() + 1)
	m, _ := v.Roster.Member(number)
	return m.Name
}

// NodeName returns the name of a member, or of a host, in the form of RabbitMQ's nodes.
func NodeName(name string) string { return "turnstone@" + name }

// NodeName returns the name by which clients know this node: they compare it with the leaders of queues.
func (h *Hub) NodeName() string {
	if own, listed := h.Members().Roster.Member(h.Member()); listed {
		return NodeName(own.Name)
	}
	host, _ := os.Hostname()
	return NodeName(cmp.Or(strings.ToValidUTF8(host, ""), "localhost"))
}

// MemberNodes returns the node names of the members, each of which has a replica of every queue, and of those that respond. A single
// node has none.
func (h *Hub) MemberNodes() (all, online []string) {
	v := h.Members()
	for _, p := range v.ProgressByName() {
		if all = append(all, NodeName(p.Name)); p.Responds {
			online = append(online, NodeName(p.Name))
		}
	}
	return all, online
}

// FullNodes returns the node names of the members whose disk is full.
func (h *Hub) FullNodes() (names []string) {
	v := h.Members()
	for _, p := range v.ProgressByName() {
		if p.Full {
			names = append(names, NodeName(p.Name))
		}
	}
	return names
}
