// Package migration brings a data directory up to date at a start, before clients are admitted: after an older version wrote it,
// or shards were added.
package migration

import (
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// MoveRetained moves retained messages to the shards of their topics; see shard.Misplaced. It is called before the shards
// serve: a will or a delayed message that clears a topic must find its message.
func MoveRetained(store *shard.Store) error {
	for _, s := range store.Shards() {
		for host, topics := range s.Misplaced().Retained {
			for some := range slices.Chunk(topics, maxMoved) {
				if err := s.MoveRetained(host, some); err != nil {
					return fmt.Errorf("move retained messages of vhost %q to their shards: %w", host.Name(), err)
				}
			}
			store.Logger().Info("retained messages were moved to the shards of their topics", "vhost", host.Name(), "from", s.Number(), "messages", len(topics))
		}
	}
	return nil
}

// MoveQueued moves queued messages to the shards of their queues; see shard.Misplaced.
func MoveQueued(store *shard.Store) error {
	for _, s := range store.Shards() {
		for q, declared := range s.Misplaced().Queues {
			if q.Stats().Ready > 0 {
				// Messages in the declared queue are newer: they are first moved behind the others.
				if err := errors.Join(moveMessages(store, declared, q), moveMessages(store, q, declared)); err != nil {
					return fmt.Errorf("move messages of queue %q in vhost %q to their shard: %w", q.Name(), q.VirtualHost(), err)
				}
				store.Logger().Info("messages were moved to the shard of their queue", "vhost", q.VirtualHost(), "queue", q.Name())
			}
			q.End()
		}
	}
	return nil
}

// maxMoved is the largest number of messages that are moved together.
const maxMoved = 256

// moveMessages moves all messages of a queue to the end of another one, in their order.
func moveMessages(store *shard.Store, q, to *shard.Queue) error {
	c, err := q.Join(shard.ConsumerOptions{Passive: true, Sink: discardSink{}})
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		var t transaction.Transaction
		settled := t.Part(q.Shard())
		put := t.Part(to.Shard())
		put.IgnoreLimits = true
		for bytes := 0; len(put.Items) < maxMoved && bytes < store.Journal().MaxAppend(); {
			d, _, ok := c.Get()
			if !ok {
				break
			}
			bytes += d.Message.Size()
			put.Items = append(put.Items, shard.Enqueue{Message: d.Message, Queue: to, QoS: d.QoS})
			settled.Settle = append(settled.Settle, shard.Settlement{Consumer: c, Outcome: queue.Accept, Ranges: []shard.Range{{From: d.Tag, To: d.Tag}}})
		}
		if len(put.Items) == 0 {
			return nil
		}
		if err := t.Commit(); err != nil {
			return err
		}
	}
}

// discardSink is the sink of consumers that take messages by Get only.
type discardSink struct{}

func (discardSink) Deliver(*shard.Consumer, []queue.Delivery) bool { return true }

func (discardSink) Cancelled(*shard.Consumer) {}
