package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// shortcutEntries are the batch's messages for a queue past which they may take a shortcut.
type shortcutEntries struct {
	client.Shortcut
	messages []*message.Message
	mixed    bool // the batch also has a message for the queue that must be logged
}

// maxShortcuts bounds the shortcuts of one publisher.
const maxShortcuts = 16

// atMostOnce reports whether an entry for a shard is promised at most once, and needs nothing of its queue but the consumer.
func (b *Batch) atMostOnce(it *entry) bool {
	return it.token == 0 && it.dedup == nil && it.share == nil && !b.messages[it.message].Durable
}

// shortcutFor returns the shortcut for the queue of an entry; nil if it has none, and needs none.
func (b *Batch) shortcutFor(it *entry) *shortcutEntries {
	for _, c := range b.shortcuts {
		if c.Queue() == it.queue {
			return c
		}
	}
	if it.queue == nil || len(b.shortcuts) == maxShortcuts || !b.atMostOnce(it) || !it.queue.MayHaveShortcut() {
		return nil
	}
	b.shortcuts = append(b.shortcuts, &shortcutEntries{Shortcut: it.queue.NewShortcut()})
	return b.shortcuts[len(b.shortcuts)-1]
}

// submitShortcuts takes the entries out of the batch that take a shortcut. countLogged follows when the others are submitted.
func (b *Batch) submitShortcuts() {
	if len(b.shard) == 0 || b.host.Store().Ephemerals() == nil {
		return
	}
	for _, s := range b.shard {
		for i := range s.items {
			it := &s.items[i]
			if c := b.shortcutFor(it); c != nil {
				c.messages, c.mixed = append(c.messages, &b.messages[it.message]), c.mixed || !b.atMostOnce(it)
			}
		}
	}
	for _, c := range b.shortcuts {
		switch {
		case c.mixed:
			c.Close()
		case len(c.messages) > 0 && b.takeShortcut(c):
			b.removeEntries(c.Queue(), len(c.messages))
		default:
			continue
		}
		c.reset()
	}
}

// takeShortcut reports whether the messages have taken their shortcut.
func (b *Batch) takeShortcut(c *shortcutEntries) bool {
	defer b.awaitTurn().End()
	return c.Take(c.messages)
}

// removeEntries removes the n entries of a queue from its shard's part.
func (b *Batch) removeEntries(q *client.Queue, n int) {
	s := b.parts[q.Shard().Number()]
	if n < len(s.items) {
		s.items = slices.DeleteFunc(s.items, func(it entry) bool { return it.queue == q })
		return
	}
	s.items = s.items[:0]
	b.shard = slices.DeleteFunc(b.shard, func(other *shardEntries) bool { return other == s })
}

// countLogged counts the messages that have gone to their queues, and drops the shortcuts of deleted queues.
func (b *Batch) countLogged() {
	for _, c := range b.shortcuts {
		if len(c.messages) > 0 {
			c.Logged(len(c.messages))
			c.reset()
		}
	}
	b.shortcuts = slices.DeleteFunc(b.shortcuts, func(c *shortcutEntries) bool { return c.Queue().Ended() })
}

func (c *shortcutEntries) reset() {
	clear(c.messages)
	c.messages, c.mixed = c.messages[:0], false
}
