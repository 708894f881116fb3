package mqtt

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
)

// replayOrder keeps the replays of a connection behind its live messages, in a cluster; see retain.Superseded.
type replayOrder struct {
	paging     sync.Mutex        // held while a page is read and sent, and while a replay begins; before outgoing.mu
	superseded retain.Superseded // guarded by outgoing.mu
}

// prepare waits until this node has the retained messages of new subscriptions, which are in force on all nodes, and returns those
// that have some. Only the reader calls it, and start follows. On a standalone node a session sees them at once.
func (r *replay) prepare(subs []hub.Subscription) ([]hub.Subscription, error) {
	if len(subs) == 0 || !r.conn.session.InCluster() {
		return subs, nil
	}
	err := r.conn.session.CatchUpRetained(context.Background(), filtersOf(subs))
	subs = slices.DeleteFunc(subs, func(s hub.Subscription) bool { return !r.conn.session.MayHaveRetained(s.Filter) })
	if err == nil && len(subs) > 0 {
		err = r.beginOrder(filtersOf(subs))
	}
	if err != nil {
		return nil, fmt.Errorf("read retained messages: %w", err)
	}
	return subs, nil
}

func filtersOf(subs []hub.Subscription) []string {
	filters := make([]string, len(subs))
	for i, s := range subs {
		filters[i] = s.Filter
	}
	return filters
}

// beginOrder takes steps 2 and 3 of retain.Superseded.
func (r *replay) beginOrder(filters []string) error {
	if r.order == nil {
		r.conn.outgoing.mu.Lock()
		r.order = new(replayOrder)
		r.conn.outgoing.mu.Unlock()
	}
	r.order.paging.Lock()
	defer r.order.paging.Unlock()
	nextID, err := r.conn.session.NextID()
	if err != nil {
		return err
	}
	r.withSuperseded(func(s *retain.Superseded) { s.Begin(nextID) })
	return r.conn.session.AwaitStaged(context.Background(), filters)
}

// withSuperseded calls a function with outgoing locked, unless the node is a single one.
func (r *replay) withSuperseded(do func(*retain.Superseded)) {
	if order := r.order; order != nil {
		r.conn.outgoing.mu.Lock()
		defer r.conn.outgoing.mu.Unlock()
		do(&order.superseded)
	}
}

// skips notes a delivery, and reports whether it is a replayed message that a live one has superseded; outgoing is locked.
func (o *replayOrder) skips(d *queue.Delivery) bool {
	id := d.ID
	if d.Tag == 0 {
		id = 0
	}
	if d.Has(queue.Retained) {
		return o.superseded.Replayed(d.Message.Topic(), id)
	}
	if d.Message.Retain && !d.Has(queue.Shared) {
		o.superseded.Live(d.Message.Topic(), id)
	}
	return false
}
