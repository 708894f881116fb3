package hub

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Peers of Options.
type Peers = node.Peers

// connect connects the groups, which have started, with their peers.
func (h *Hub) connect() error {
	owners := []replication.Owner{h.metadata.Post}
	for _, s := range h.store.Shards() {
		owners = append(owners, s.PostToGroup)
	}
	return h.store.Connect(h.metadata, owners, h.store.Slots())
}

// WantMembers sets which nodes should be the members, by name and address. It returns when the wish is durable; Members shows
// the progress.
func (h *Hub) WantMembers(ctx context.Context, seats []membership.Seat) error {
	if h.relay == nil {
		return errcode.Errorf(errcode.Precondition, "the node has no address for peers")
	}
	ctx, cancel := context.WithTimeout(ctx, liveness.Timeout)
	defer cancel()
	return h.relay.WantMembers(ctx, seats)
}

// Members returns the cluster as this node sees it; the zero View without Options.Peers.
func (h *Hub) Members() membership.View {
	if r := h.store.Replication(); r != nil {
		return r.View()
	}
	return membership.View{}
}

// HandOver sets whether the node hands its leaderships to other members, and takes none.
func (h *Hub) HandOver(on bool) {
	if r := h.store.Replication(); r != nil {
		r.Drain(on)
	}
}

// SetLeaving sets whether the node does without a lease, because it is being removed and has sent its clients away.
func (h *Hub) SetLeaving(is bool) {
	if h.keeper != nil {
		h.keeper.SetLeaving(is)
	}
}

// SetStuck tells the other members whether a component of this node makes no progress. They then take its leaderships.
func (h *Hub) SetStuck(is bool) {
	if r := h.store.Replication(); r != nil {
		r.SetStuck(is)
	}
}

// Slowdown is replication.Node.Slowdown. It is for members.
func (h *Hub) Slowdown() int { return h.store.Replication().Slowdown() }
