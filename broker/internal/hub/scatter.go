package hub

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/scatter"
)

// connectManagement lets the management services of the members ask each other.
func (h *Hub) connectManagement() {
	peers := h.store.Replication()
	h.scatter = scatter.New(scatter.Options{
		Peers: h.livePeers,
		Send:  func(member uint64, data []byte) { peers.SendParcel(member, replication.Management, data) },
	})
	peers.Handle(replication.Management, func(from replication.Process, data []byte) { h.scatter.Handle(from.Member, data) })
}

// AskPeers sends a request to the ServePeers of the other members that may have clients, and returns their responses. The error
// names a member that has not responded.
func (h *Hub) AskPeers(ctx context.Context, request []byte) ([][]byte, error) {
	if h.scatter == nil {
		return nil, nil
	}
	responses, silent := h.scatter.Ask(ctx, request)
	if len(silent) > 0 {
		m, _ := h.Members().Roster.Member(silent[0])
		return responses, fmt.Errorf("member %q has not responded", m.Name)
	}
	return responses, nil
}

// ServePeers responds to AskPeers until ctx ends. On a single node it returns at once.
func (h *Hub) ServePeers(ctx context.Context, respond func(request []byte) []byte) {
	if h.scatter != nil {
		h.scatter.Serve(ctx, respond)
	}
}
