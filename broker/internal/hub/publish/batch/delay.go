package batch

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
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

// BeginMove names the next message, which has waited in a shard, for Move.
func (b *Batch) BeginMove(from *client.Shard, d *shard.DueMessage) {
	if b.host.Store().Ephemerals() != nil {
		b.once.move = b.once.newTag(dedup.Message{DedupKey: d.Key(from.Number())})
	}
}

// moveEphemeral gives due messages to clean sessions and exclusive queues, and returns their names. That comes before the transaction,
// so that none is lost with this node. The homes drop the messages if the next attempt, or the next leader, sends them again.
func (b *Batch) moveEphemeral() (sent []record.MessageID, err error) {
	b.once.move = nil
	note := func(it *entry) {
		if it.token = 1; len(sent) == 0 || sent[len(sent)-1] != it.dedup.MessageID {
			sent = append(sent, it.dedup.MessageID)
		}
	}
	for _, tag := range b.once.offered {
		sent = append(sent, tag.MessageID)
	}
	b.markTaken()
	for _, l := range b.local {
		named := slices.DeleteFunc(slices.Clone(l.items), func(it entry) bool { return it.dedup == nil })
		if l.items = slices.DeleteFunc(l.items, func(it entry) bool { return it.dedup != nil }); len(named) > 0 {
			b.enqueueTransient(b.host.Store().Now(), l.queue, named)
		}
	}
	for _, h := range b.homes {
		for i := range h.items {
			note(&h.items[i])
		}
	}
	for _, r := range b.sendRemote(ephemeral.Offer) {
		if !errors.As(r.Err, new(queue.FullError)) {
			return nil, r.Err
		}
	}
	return sent, nil
}

// Move moves due messages from their shard to the durable queues that they go to, as one transaction. Submit handles
// the rest of the batch.
func (b *Batch) Move(from *client.Shard, run []shard.DueMessage) error {
	if err := b.RetainAll(); err != nil {
		return err
	}
	sent, err := b.moveEphemeral()
	if err != nil {
		return err
	}
	var t transaction.Transaction
	for _, s := range b.shard {
		part := t.Part(s.shard)
		part.Items, part.IsMove = b.keep(s.items), true
		s.items = s.items[:0]
	}
	own := t.Part(from)
	own.IsMove, own.Due = true, run
	if err := t.Commit(); err != nil {
		return err
	}
	if b.shard = b.shard[:0]; len(sent) > 0 {
		b.host.Store().Ephemerals().Forget(0, sent, func(error) {}) // otherwise a sweep removes the names
	}
	return nil
}
