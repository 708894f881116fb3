package hub

import "github.com/turnstone-mq/turnstone/broker/shard"

// Audit compares the hub's counters with its contents. No operation may be in flight.
func (h *Hub) Audit() error {
	var queues []*shard.Queue
	for _, v := range h.hosts {
		queues = append(queues, v.Queues()...)
	}
	return h.store.Audit(queues)
}

// StateOf returns the shards' state of a virtual host.
func StateOf(v *VirtualHost) *shard.Host { return v.state }

// Review reviews the subscriptions of all sessions, as after a change of permissions.
func Review(v *VirtualHost) { v.hub.review() }

// Checkpoint makes a checkpoint of every group, whatever is on its way.
func (h *Hub) Checkpoint() { h.store.Checkpoint() }
