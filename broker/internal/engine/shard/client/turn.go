package client

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A message is in the memory of every node until it is committed, and a node cannot refuse what another one has admitted. So the large
// messages of a node take turns before they leave it. They wait outside of the node's requests to a shard, where small ones would
// wait behind them.

const (
	// turnsFraction is the part of the budget that the large messages of a node may have on their way.
	turnsFraction = 32
	// turnTimeout ends a turn that a shard without a leader, or a node without room, would otherwise keep from all other messages.
	// The loans of batches and the windows of streams then limit the memory.
	turnTimeout = 5 * time.Second
)

// AwaitTurn waits until messages of a size may leave the node. Only large messages in a cluster need a turn.
// The caller ends it when they have arrived.
func (st *Store) AwaitTurn(bytes int64) *syncs.Turn {
	if bytes < budget.Large || !st.Forwards() || !st.cluster.turns.AwaitTurn(bytes, st.Done()) {
		return nil
	}
	return syncs.BeginTurn(turnTimeout, func() { st.cluster.turns.Add(-bytes) })
}
