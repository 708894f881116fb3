package hub

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster the transient queues of clients are objects of the catalogue, and live in shards like durable ones. Those whose
// process is gone are deleted by the leader of the metadata (liveness.Keeper.Reap); the others by the node of their client.

// discardInterval is the time between two attempts to delete the queues of a client that has left.
const discardInterval = time.Second

// makeSharedQueue is makeQueue in a cluster, for a queue of any kind.
func (v *VirtualHost) makeSharedQueue(ctx context.Context, d QueueDeclaration) (*client.Queue, error) {
	o, err := object.New(object.KindQueue, v.Name(), d.Name, d.Spec)
	if err != nil {
		return nil, err
	}
	r := v.hub.clientRequest(object.Change{Object: o})
	if d.Exclusive {
		r.Origin = d.Origin
		v.mu.Lock()
		v.owners[d.Origin] = struct{}{}
		v.mu.Unlock()
	}
	results, err := v.hub.submit(ctx, r)
	switch {
	case err != nil:
		return nil, err
	case results[0].Outcome == object.Created:
		return v.created(d, results[0].Revision), nil
	case results[0].Reason == object.ReasonInequivalent: // another client has declared it meanwhile
		return nil, nil
	}
	return nil, outcome(results, nil)
}

// created returns the queue with an id, which a declaration has made. If another client has deleted it already, it returns one
// that has ended: making it again would let one declaration take effect twice.
func (v *VirtualHost) created(d QueueDeclaration, id uint64) *client.Queue {
	v.mu.Lock()
	q := v.queues[d.Name]
	exists := q != nil && q.Identity() == id
	if exists && d.Gone != nil {
		v.watchLocked(q, d.Gone)
	}
	v.mu.Unlock()
	if !exists {
		q = v.state.NewQueue(d.Name, d.Spec, shard.Identity{OnRemoved: d.Gone})
		q.End()
	}
	return q
}

// discardIfAbandoned deletes a new exclusive queue of this process whose connection has ended: its declaration took effect late.
func (v *VirtualHost) discardIfAbandoned(q *client.Queue, life *catalog.Lifetime) {
	if v.hub.keeper == nil || life == nil || life.Origin == 0 || !slices.Contains(life.Processes, v.hub.store.Replication().Self().ID) {
		return
	}
	v.mu.RLock()
	_, connected := v.owners[life.Origin]
	v.mu.RUnlock()
	if !connected {
		v.hub.discard(q)
	}
}

// discard deletes queues of the catalogue in the background, and closes the channel when they are gone or the broker stops.
func (h *Hub) discard(queues ...*client.Queue) <-chan struct{} {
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
				select {
				case <-time.After(discardInterval):
				case <-h.closing:
				}
			}
		}
	})
	return done
}

// tryToDiscard reports whether no further attempt is needed.
func (h *Hub) tryToDiscard(queues []*client.Queue) bool {
	changes := make([]object.Change, len(queues))
	for i, q := range queues {
		changes[i] = deletionOfQueue(q)
	}
	_, err := h.applyForClient(context.Background(), changes...)
	return err == nil || errors.Is(err, errcode.ErrClosed) || h.stopping()
}

// awaitDiscard waits for the result of discard, but not while the node lacks a lease: then it may take long, and would delay a stop.
func (h *Hub) awaitDiscard(done <-chan struct{}) {
	timeout := time.NewTimer(liveness.Timeout)
	defer timeout.Stop()
	for changed := h.keeper.Changed(); h.keeper.Lease() != 0; changed = h.keeper.Changed() {
		select {
		case <-changed:
		case <-done:
			return
		case <-timeout.C:
			return
		}
	}
}

// awaitCatalogue lets a member's catalogue advance, when a shard has deleted a queue that the node still lists.
func (v *VirtualHost) awaitCatalogue(q *client.Queue) {
	if progress := v.hub.metadata.Progress(); v.has(q) {
		select {
		case <-progress:
		case <-time.After(raftgroup.TickInterval):
		}
	}
}

// deleteTransient deletes the transient objects that a cluster has left in the catalogue of a single node.
func (h *Hub) deleteTransient() error {
	return h.metadata.DeleteEnded(func(*catalog.Lifetime, visibility.Leases) bool { return true })
}
