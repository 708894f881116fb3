package hub

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster the transient queues of clients are objects of the catalogue, and live in shards like durable ones. Those whose
// process is gone are deleted by the leader of the metadata (liveness.Keeper.Reap); the others by the node of their client.

// discardInterval is the time between two attempts to delete the queues of a client that has left.
const discardInterval = time.Second

// discard deletes queues of the catalogue in the background, and closes the channel when they are gone or the broker stops.
func (h editor) discard(queues ...*Queue) <-chan struct{} {
	done := make(chan struct{})
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed.Load() { // the end of the lease deletes exclusive queues
		close(done)
		return done
	}
	h.running.Go(func() { // ends as done says
		defer close(done)
		for some := range slices.Chunk(queues, portionSize) {
			for !h.tryToDiscard(some) {
				syncs.Sleep(discardInterval, h.closing)
			}
		}
	})
	return done
}

// tryToDiscard reports whether no further attempt is needed.
func (h editor) tryToDiscard(queues []*Queue) bool {
	changes := make([]object.Change, len(queues))
	for i, q := range queues {
		changes[i] = deletionOfQueue(q)
	}
	_, err := h.applyForClient(context.Background(), changes...)
	return err == nil || errors.Is(err, errcode.ErrClosed) || h.stopping()
}

// awaitCatalogue lets the node's catalogue advance, when a shard has deleted a queue that the node still lists.
func (qs *Queues) awaitCatalogue(q *Queue) {
	if progress := qs.hub.metadata.Progress(); qs.has(q) {
		select {
		case <-progress:
		case <-time.After(raftgroup.TickInterval):
		}
	}
}
