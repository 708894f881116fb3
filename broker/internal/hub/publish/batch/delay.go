package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Delay makes a message wait until due. A message that is logged waits in the shard of its key. So does a transient message while memory is
// short, because a delayed message is in no queue that could be evicted.
func (b *Batch) Delay(m *message.Message, key string, due int64, extraKeys []string, token uint64) error {
	if err := b.host.AdmitDelayed(1); err != nil {
		return err
	}
	b.SetToken(token)
	b.delay(m, key, due, extraKeys, token)
	return nil
}

// DelayAgain is Delay for a due message, which has been admitted before.
func (b *Batch) DelayAgain(m *message.Message, due int64, extraKeys []string) {
	b.host.State().CountDelayed(1)
	b.delay(m, m.Key, due, extraKeys, 0)
}

func (b *Batch) delay(m *message.Message, key string, due int64, extraKeys []string, token uint64) {
	b.delayInLog(m, key, due, extraKeys, token)
}

// DelayInLog is DelayAgain for a message that must leave memory.
func (b *Batch) DelayInLog(m *message.Message, due int64, extraKeys []string) {
	b.host.State().CountDelayed(1)
	b.delayInLog(m, m.Key, due, extraKeys, 0)
}

func (b *Batch) delayInLog(m *message.Message, key string, due int64, extraKeys []string, token uint64) {
	b.host.Memory().NoteGrowth(int64(m.Size()))
	*b.addTo(b.shardEntries(b.delayShard(key))) = entry{
		message: b.Add(m), dedup: b.once.tag, token: token, delay: &shard.Delay{Host: b.host.State(), Due: due, ExtraKeys: slices.Clone(extraKeys)},
	}
}

// delayShard returns the shard in which the current message waits. A repetition goes to the shard that has the deduplication
// entry of its first copy, even if shards were added since.
func (b *Batch) delayShard(key string) *client.Shard {
	store := b.host.Store()
	if b.IsRepeated() {
		for s := range store.ShardsEverFor(b.host.Name(), key) {
			if slices.Contains(b.once.by.Shards(b.once.tag.MessageID), s.Replica) {
				return s
			}
		}
	}
	return store.ShardFor(b.host.Name(), key)
}

// Move moves due messages from their shard to the durable queues that they go to, as one transaction. From is nil for messages that have
// waited in memory. Submit handles the rest of the batch.
func (b *Batch) Move(from *client.Shard, run []shard.DueMessage) error {
	var t transaction.Transaction
	if from != nil {
		own := t.Part(from) // the first part is the coordinator, which thus knows of its moves until all parts are resolved
		own.IsMove, own.Due = true, run
	}
	for _, s := range b.shard {
		part := t.Part(s.shard)
		part.IsMove = true
		part.Add(b.keep(s.items))
		s.items = s.items[:0]
	}
	b.shard = b.shard[:0]
	forget := b.ForgetMoved()
	if err := b.beginMove(from); err != nil {
		for _, part := range t {
			shard.UncountDelays(part.Delays)
		}
		return err
	}
	if err := t.Commit(); err != nil {
		return err
	}
	forget()
	return nil
}

// beginMove does what cannot be part of the transaction of Move, and may be repeated.
func (b *Batch) beginMove(from *client.Shard) error {
	if from == nil {
		return nil
	}
	b.SendAsLeader(from.WatchLeadership())
	if err := from.CheckLeader(); err != nil { // a successor may have moved them while this node waited for its lease
		return err
	}
	if err := b.RetainAll(); err != nil {
		return err
	}
	if err := from.CheckLeader(); err != nil { // or for the retained messages
		return err
	}
	return b.moveEphemeral(dropsRefused)
}
