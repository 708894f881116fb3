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

// prepareReplay waits until this node has the retained messages of new subscriptions, which are in force on all nodes, and returns those
// that have some. Only the reader calls it, and startReplay follows. It returns at once on a single node.
func (c *connection) prepareReplay(subs []hub.Subscription) ([]hub.Subscription, error) {
	if len(subs) == 0 || c.endpoint.Hub.Member() == 0 {
		return subs, nil
	}
	err := c.session.CatchUpRetained(context.Background(), filtersOf(subs))
	subs = slices.DeleteFunc(subs, func(s hub.Subscription) bool { return !c.session.MayHaveRetained(s.Filter) })
	if err == nil && len(subs) > 0 {
		err = c.orderReplay(filtersOf(subs))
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

// orderReplay takes steps 2 and 3 of retain.Superseded.
func (c *connection) orderReplay(filters []string) error {
	if c.replay.order == nil {
		c.outgoing.mu.Lock()
		c.replay.order = new(replayOrder)
		c.outgoing.mu.Unlock()
	}
	c.replay.order.paging.Lock()
	defer c.replay.order.paging.Unlock()
	nextID, err := c.session.NextID()
	if err != nil {
		return err
	}
	c.withSuperseded(func(s *retain.Superseded) { s.Begin(nextID) })
	return c.session.AwaitStaged(context.Background(), filters)
}

// withSuperseded calls a function with outgoing locked, unless the node is a single one.
func (c *connection) withSuperseded(do func(*retain.Superseded)) {
	if order := c.replay.order; order != nil {
		c.outgoing.mu.Lock()
		defer c.outgoing.mu.Unlock()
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
