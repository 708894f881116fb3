package batch

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// clone returns a copy of a message that outlives the batch. It is copied once, however many queues take it.
func (b *Batch) clone(i int32) *message.Message {
	for len(b.clones) < len(b.messages) {
		b.clones = append(b.clones, nil)
	}
	if b.clones[i] == nil {
		b.clones[i] = b.keeper.Clone(&b.messages[i], len(b.messages)-int(i))
	}
	return b.clones[i]
}

// keep returns copies of entries that outlive the batch.
func (b *Batch) keep(entries []entry) []shard.Enqueue {
	out := make([]shard.Enqueue, len(entries))
	for i := range entries {
		entries[i].copyTo(&out[i], b.clone(entries[i].message))
	}
	return out
}

// fillArena is keep with pooled memory for the items, and for the messages that suit it.
func (b *Batch) fillArena(entries []entry) shard.Arena {
	messages, bytes := 0, 0
	for i := range entries {
		if m := &b.messages[entries[i].message]; beginsMessage(entries, i) && shard.SuitsArena(m) {
			messages, bytes = messages+1, bytes+m.Size()
		}
	}
	arena := shard.NewArena(len(entries), messages, bytes)
	var copied *message.Message
	for i := range entries {
		switch m := &b.messages[entries[i].message]; {
		case !beginsMessage(entries, i):
		case shard.SuitsArena(m):
			copied = arena.Copy(m)
		default:
			copied = b.clone(entries[i].message)
		}
		entries[i].copyTo(arena.Add(), copied)
	}
	return arena
}

// beginsMessage reports whether an entry has another message than the entry before it.
func beginsMessage(entries []entry, i int) bool {
	return i == 0 || entries[i].message != entries[i-1].message
}

// copyTo fills in a shard's item, field by field: a literal would be built on the stack and copied.
func (e *entry) copyTo(to *shard.Enqueue, m *message.Message) {
	to.Message, to.Queue, to.QoS, to.Share = m, e.queue.Unwrap(), e.delivery(), e.shareID
	to.Dedup, to.Token, to.Delay = e.dedup.forShard(), e.token, e.delay
}
