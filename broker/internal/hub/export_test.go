package hub

import (
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Audit compares the hub's counters with its contents. No operation may be in flight.
func (h *Hub) Audit() error {
	var queues []*client.Queue
	for _, v := range h.hosts {
		queues = append(queues, v.Queues.All()...)
	}
	return h.store.Audit(queues)
}

// StateOf returns the shards' state of a virtual host.
func StateOf(v *VirtualHost) *client.Host { return v.state }

// Review reviews the subscriptions of all sessions, as after a change of permissions.
func Review(v *VirtualHost) { v.sessions.Review() }

// Groups returns the status of the node's replicas: that of the metadata, and then those of the shards.
func (h *Hub) Groups() []raftgroup.Status {
	all := make([]raftgroup.Status, 1+len(h.store.Shards()))
	h.metadata.Ask(func(g *raftgroup.Group) { all[0] = g.Status() })
	for i, s := range h.store.Shards() {
		s.Ask(func(s *shard.Shard) { all[i+1] = s.Group().Status() })
	}
	return all
}

// ShardLevels returns the feature level of each shard.
func (h *Hub) ShardLevels() (levels []feature.Level) {
	for _, s := range h.store.Shards() {
		s.Ask(func(s *shard.Shard) { levels = append(levels, s.Level()) })
	}
	return levels
}

// Process returns the number that the node's messages have as their sender.
func (h *Hub) Process() uint64 { return h.store.Replication().Self().ID }

// FeignLease lets a node that has lost its lease take leaderships, as it may for a moment after the loss.
func (h *Hub) FeignLease() { h.store.Replication().SetLeased(true) }

// NoteDelay is replication.Node.NoteDelay.
func (h *Hub) NoteDelay(d time.Duration) { h.store.Replication().NoteDelay(d) }

// GroupFor returns the index in Groups of the shard of a name.
func (h *Hub) GroupFor(vhost, name string) int { return h.store.ShardFor(vhost, name).Number() + 1 }

// OpenTransactions returns how many parts and outcomes of transactions the shards have.
func (h *Hub) OpenTransactions() (n int) {
	for _, s := range h.store.Shards() {
		t := s.Transactions()
		n += len(t.Prepared) + len(t.Decided) + len(t.Aborted)
	}
	return n
}

// Contents returns the numbers of the sessions, retained messages and delayed messages in a virtual host.
func (v *VirtualHost) Contents() string {
	return fmt.Sprint(v.sessions.Count(), v.state.RetainedCount(), v.state.Delayed())
}

// LeadsAll reports whether the node takes requests for the metadata and for every shard.
func (h *Hub) LeadsAll() bool {
	return h.metadata.IsLeader() && !slices.ContainsFunc(h.store.Shards(), func(s *client.Shard) bool { return s.CheckLeader() != nil })
}

// Lost tells the node that the process at an address has ended.
func (h *Hub) Lost(address string) { h.store.Replication().Lost(address) }

// DeleteAfter begins a change on the leader of the metadata, calls a function, and then plans a deletion.
func (h *Hub) DeleteAfter(meanwhile func(), deletion object.Change) (err error) {
	h.metadata.Exclusively(func() {
		meanwhile()
		err = h.metadata.ApplyHeld([]object.Change{deletion})
	})
	return err
}

// Transfer has the node hand the leadership of a group to a member.
func (h *Hub) Transfer(group int, to uint64) {
	post := h.metadata.Post
	if group > 0 {
		post = h.store.Shards()[group-1].PostToGroup
	}
	post(func(g *raftgroup.Group) { g.TransferLeader(to) })
}

// Founds reports whether the data directory was not that of a member before this start: it is a single node's, or has just founded a cluster.
func (h *Hub) Founds() bool { return h.store.Founds() }

// DedupEntries returns how many deduplication entries the node's shards have.
func (h *Hub) DedupEntries() (n int) {
	for _, s := range h.store.Shards() {
		s.Ask(func(s *shard.Shard) { n += s.Replica.Dedup.Table.Len() })
	}
	return n
}

// ReplicaQueues returns how many queues the node's shards have.
func (h *Hub) ReplicaQueues() (n int) {
	for _, s := range h.store.Shards() {
		s.Ask(func(s *shard.Shard) {
			for range s.Queues {
				n++
			}
		})
	}
	return n
}

// AddTransientBytes counts memory for the messages of the virtual host that no eviction frees.
func (v *VirtualHost) AddTransientBytes(n int64) { v.state.Memory().AddTransient(n) }
