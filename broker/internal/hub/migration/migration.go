// Package migration brings a data directory up to date at a start, before clients are admitted: after an older version wrote it,
// or shards were added.
package migration

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// MoveRetained moves retained messages to the shards of their topics. It is called before the shards serve: a will or a delayed message
// that clears a topic must find its message. The messages of orphaned virtual hosts stay, until Serve drops them.
func MoveRetained(store *client.Store) error {
	for _, s := range store.Shards() {
		byHost := make(map[*state.Host][]state.Topic)
		s.Ask(func(s *shard.Shard) {
			for t := range s.Replica.Retained.Misplaced() {
				if t.Host.Declared() {
					byHost[t.Host] = append(byHost[t.Host], t)
				}
			}
		})
		for host, topics := range byHost {
			for some := range slices.Chunk(topics, maxMoved) {
				if err := moveTopics(s, some); err != nil {
					return fmt.Errorf("move retained messages of vhost %q to their shards: %w", host.Name(), err)
				}
			}
			store.Logger().Info("retained messages were moved to the shards of their topics", "vhost", host.Name(), "from", s.Number(), "messages", len(topics))
		}
	}
	return nil
}

// moveTopics retains misplaced messages in the shards of their topics, unless those have newer messages, and then removes them
// from their shard. After a crash in between, the next start finds the copies. The copies ignore limits.retainedMessages.
func moveTopics(from *client.Shard, topics []state.Topic) error {
	retain := func(in *client.Shard, h *state.Host, m *message.Message) <-chan error {
		return in.Send(&shard.RecordOp{Host: h, Records: []record.Record{&record.Retain{VirtualHost: h.Name(), Message: m}}, Stores: len(m.Payload) > 0})
	}
	var copies, removals []<-chan error
	for _, t := range topics {
		if t.Host.Retained().Has(t.Name) {
			continue
		}
		stored, err := body.Stored{}, error(errcode.ErrClosed)
		from.Ask(func(s *shard.Shard) {
			stored, err = s.ReadStored(s.Replica.Retained.Misplaced()[t], func() string { return "misplaced retained message" })
		})
		if err != nil {
			return fmt.Errorf("topic %q: %w", t.Name, err)
		}
		copies = append(copies, retain(from.Store().ShardFor(t.Host.Name(), t.Name), t.Host, stored.Message))
	}
	if err := firstError(copies); err != nil {
		return err
	}
	for _, t := range topics {
		removals = append(removals, retain(from, t.Host, &message.Message{Encoding: message.MQTT, Key: t.Name, Durable: true, Retain: true}))
	}
	return firstError(removals)
}

// firstError waits for all outcomes, and returns the first error.
func firstError(outcomes []<-chan error) (err error) {
	for _, done := range outcomes {
		err = cmp.Or(err, <-done)
	}
	return err
}

// MoveQueued moves queued messages to the shards of their queues.
func MoveQueued(store *client.Store) error {
	for _, s := range store.Shards() {
		var homes map[*state.Queue]*state.Queue
		s.Ask(func(s *shard.Shard) { homes = s.Replica.Queues.Misplaced() })
		for misplaced, home := range homes {
			q, declared := client.QueueOf(shard.QueueOf(misplaced)), client.QueueOf(shard.QueueOf(home))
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
func moveMessages(store *client.Store, q, to *client.Queue) error {
	c, err := q.Join(client.ConsumerOptions{Passive: true, Sink: discardSink{}})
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
			put.Items = append(put.Items, shard.Enqueue{Message: d.Message, Queue: to.Unwrap(), QoS: d.QoS})
			settled.Settle = append(settled.Settle, client.Settlement{Consumer: c, Outcome: queue.Accept, Ranges: []client.Range{{From: d.Tag, To: d.Tag}}})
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

func (discardSink) Deliver(*client.Consumer, []queue.Delivery) bool { return true }

func (discardSink) Cancelled(*client.Consumer) {}
