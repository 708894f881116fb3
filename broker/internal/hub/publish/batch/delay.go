package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Delay makes a message wait until due. A message that is logged waits in the shard of its key.
func (b *Batch) Delay(m *message.Message, key string, due int64, extraKeys []string, token uint64) error {
	if err := b.host.AdmitDelayed(1); err != nil {
		return err
	}
	b.SetToken(token)
	if !b.host.Store().Logs(m.Durable) {
		d := delay.Message[*shard.Host]{Host: b.host.Host, Message: m.Clone()}
		if len(extraKeys) > 0 {
			d.ExtraKeys = &extraKeys
		}
		b.transientDelays = append(b.transientDelays, shard.TransientDelay{Due: due, Value: d})
		return nil
	}
	*b.addTo(b.shardEntries(b.delayShard(key))) = entry{
		message: b.Add(m), dedup: b.once.tag, token: token, delay: &shard.Delay{Host: b.host.State(), Due: due, ExtraKeys: slices.Clone(extraKeys)},
	}
	return nil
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

// Move moves due messages from their shard to the durable queues that they go to, as one transaction. Submit handles
// the rest of the batch.
func (b *Batch) Move(from *client.Shard, run []shard.DueMessage) error {
	if err := from.CheckLeader(); err != nil { // a successor may have moved them while this node waited for its lease
		return err
	}
	if err := b.RetainAll(); err != nil {
		return err
	}
	if err := from.CheckLeader(); err != nil { // or for the retained messages
		return err
	}
	forget := b.ForgetMoved()
	if err := b.moveEphemeral(dropsRefused); err != nil {
		return err
	}
	var t transaction.Transaction
	own := t.Part(from) // the first part is the coordinator, which thus knows of its moves until all parts are resolved
	own.IsMove, own.Due = true, run
	for _, s := range b.shard {
		part := t.Part(s.shard)
		part.Items, part.IsMove = b.keep(s.items), true
		s.items = s.items[:0]
	}
	if err := t.Commit(); err != nil {
		return err
	}
	b.shard = b.shard[:0]
	forget()
	return nil
}
