package hub

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

const (
	// LargeFill is the alarm.Status.Fill from which a backlog is reported.
	LargeFill = 0.5
	// smallFill is the fill below which a reported backlog is no longer large, so that a backlog near LargeFill is logged once.
	smallFill = 0.4
	// maxLargeBacklogs is how many backlogs a node reports.
	maxLargeBacklogs = 20
	backlogInterval  = time.Second
)

// A LargeBacklog is a backlog that has used up much of its share.
type LargeBacklog struct {
	alarm.Status
	Queue *Queue
	// Consumer is this node's consumer with the most unsettled deliveries. Its Tag is empty if the node has no consumer of the queue.
	Consumer client.ConsumerInfo

	wasFull bool // since it has become large; a backlog that its consumers drain slowly is full again and again
}

// ConsumerName returns the name of the backlog's consumer for an operator; empty for none.
func (b *LargeBacklog) ConsumerName() string {
	if c := &b.Consumer; c.Origin != 0 {
		return fmt.Sprintf("%s of connection %d", c.Tag, c.Origin)
	}
	return b.Consumer.Tag
}

// LargeBacklogs returns the fullest backlogs of this node in the last second, the fullest first. The caller must not change them.
func (h *Hub) LargeBacklogs() []LargeBacklog {
	if all := h.largeBacklogs.Load(); all != nil {
		return *all
	}
	return nil
}

// followBacklogs finds the large backlogs, and logs their changes, until the store stops.
func (h *Hub) followBacklogs() {
	for syncs.Sleep(backlogInterval, h.store.Done()) {
		before := h.LargeBacklogs()
		large := h.findLargeBacklogs(before)
		h.logBacklogs(before, large)
		h.largeBacklogs.Store(&large)
	}
}

func (h *Hub) findLargeBacklogs(before []LargeBacklog) (large []LargeBacklog) {
	for _, b := range h.store.Pressure().Memory.Backlogs() {
		s, q := b.Status(), client.QueueOf(shard.BacklogQueue(b))
		if s.Fill >= LargeFill || s.Fill >= smallFill && findBacklog(before, q) != nil {
			large = append(large, LargeBacklog{Status: s, Queue: q})
		}
	}
	slices.SortFunc(large, func(a, b LargeBacklog) int {
		return cmp.Or(cmp.Compare(b.Fill, a.Fill), cmp.Compare(b.Stored, a.Stored), cmp.Compare(a.Queue.Name(), b.Queue.Name()))
	})
	large = slices.Clone(large[:min(len(large), maxLargeBacklogs)])
	for i := range large {
		if all := large[i].Queue.Consumers(); len(all) > 0 {
			large[i].Consumer = slices.MaxFunc(all, func(a, b client.ConsumerInfo) int { return cmp.Compare(a.Unsettled, b.Unsettled) })
		}
	}
	return large
}

func findBacklog(all []LargeBacklog, q *Queue) *LargeBacklog {
	if i := slices.IndexFunc(all, func(b LargeBacklog) bool { return b.Queue == q }); i >= 0 {
		return &all[i]
	}
	return nil
}

// logBacklogs warns of each backlog that has become large, and once more when it is full.
func (h *Hub) logBacklogs(before, large []LargeBacklog) {
	for i := range large {
		b := &large[i]
		old := findBacklog(before, b.Queue)
		wasFull := old != nil && old.wasFull
		b.wasFull = b.Full || wasFull
		text := "a backlog has used up half of its share: its publishers will wait unless its consumers catch up"
		switch {
		case b.Full && !wasFull:
			text = "a backlog has used up its share: its publishers wait until it is consumed or purged"
		case old != nil:
			continue
		}
		stats := b.Queue.Stats()
		h.store.Logger().Warn(text, "vhost", b.Queue.VirtualHost(), "queue", b.Queue.Name(), "bytes", b.Stored+b.Transient,
			"ready", stats.Ready, "unacked", stats.Unacked, "consumers", stats.Consumers, "consumer", b.ConsumerName())
	}
}
