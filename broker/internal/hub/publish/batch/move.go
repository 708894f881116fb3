package batch

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Due messages and dead letters move from a shard to their queues in a transaction, in which clean sessions and exclusive queues cannot
// take part. Those get the messages before the transaction, so that none is lost with this node. Each message has a key, by which
// the homes drop it if the next attempt, or the next leader, sends it again.

// BeginMove gives the next message its key, which is the same for every leader of its shard. All keys of a batch have one producer.
func (b *Batch) BeginMove(key record.DedupKey) {
	if b.host.Store().Ephemerals() != nil {
		b.once.move = b.once.newTag(dedup.Message{DedupKey: key})
	}
}

// SendAsLeader follows the routing of a move. An absence then voids the batch's parcels if deposed returns true, because the next leader
// may have moved the messages, and had the homes forget their keys. A node learns of that leader before it uses a new lease.
func (b *Batch) SendAsLeader(deposed func() bool) {
	if b.remote != nil {
		b.remote.deposed = deposed
	}
}

// ForgetMoved returns a function that has the homes forget the keys of the batch. The caller calls it when the shard has given the
// messages up. Otherwise a sweep removes the keys when their producer has ended.
func (b *Batch) ForgetMoved() (forget func()) {
	keys := slices.Clone(b.once.offered)
	for _, h := range b.homes {
		for i := range h.items {
			if key := h.items[i].dedup; key != nil && (len(keys) == 0 || keys[len(keys)-1] != key) {
				keys = append(keys, key)
			}
		}
	}
	return func() {
		if len(keys) == 0 {
			return
		}
		ids := make([]record.MessageID, len(keys))
		for i, key := range keys {
			ids[i] = key.MessageID
		}
		homes := b.host.Store().Ephemerals()
		homes.Forget(nil, keys[0].Producer, ids, func(error) {}) // under no claim: no later message has these keys
	}
}

// dropsRefused is the argument of moveEphemeral by which a full queue that cannot set a message aside does without it.
const dropsRefused = true

// errMoveRefused is the error of a move that needs a queue which is full.
var errMoveRefused = errcode.Errorf(errcode.Precondition, "an exclusive queue is full")

// moveEphemeral takes the messages for clean sessions and exclusive queues out of the batch, and waits until those have them.
func (b *Batch) moveEphemeral(lossy bool) error {
	b.once.move = nil
	b.markTaken()
	await := func(items []entry) []entry {
		for i := range items {
			items[i].token = 1
		}
		return items
	}
	before := len(b.refused)
	for _, l := range b.local {
		keyed := slices.DeleteFunc(slices.Clone(l.items), func(it entry) bool { return it.dedup == nil })
		if l.items = slices.DeleteFunc(l.items, func(it entry) bool { return it.dedup != nil }); len(keyed) > 0 {
			b.enqueueTransient(b.host.Store().Now(), l.queue, await(keyed))
		}
	}
	for _, h := range b.homes {
		await(h.items)
	}
	refused := slices.Concat(b.refused[before:], b.sendRemote(ephemeral.AtOnce))
	b.refused = b.refused[:before]
	for _, r := range refused {
		if !errors.As(r.Err, new(queue.FullError)) {
			return r.Err
		} else if !lossy {
			return errMoveRefused
		}
	}
	return nil
}

// MoveDead puts the batch's dead letters into their queues, and has their own shard decide the transaction. A full queue
// fails the move. After an error the batch is void; otherwise Submit handles its rest.
func (b *Batch) MoveDead(from *client.Shard, decide transaction.Decision) error {
	b.SendAsLeader(from.WatchLeadership())
	if err := from.CheckLeader(); err != nil {
		return err
	}
	forget := b.ForgetMoved()
	keyed := len(b.once.offered)+len(b.homes) > 0
	if err := b.moveEphemeral(!dropsRefused); err != nil || len(b.shard) == 0 && !keyed {
		return err
	}
	var t transaction.Transaction
	for _, s := range b.shard {
		t.Part(s.shard).Add(b.keep(s.items))
		s.items = s.items[:0]
	}
	b.shard = b.shard[:0]
	if err := t.CommitBy(from, decide); err != nil {
		return err
	}
	forget()
	return nil
}

// HandOver puts the batch's messages into their queues, and in the same transaction settles the items with some IDs, which wait in a
// queue that this node leads. No message may have QoS 0. After an error the batch is void; otherwise Submit handles its rest.
func (b *Batch) HandOver(from *client.Queue, ids []uint64) error {
	h := heldMessages{local: b.takeLocal()}
	if len(ids) > 0 {
		h.parts.Part(from.Shard()).PassOn = []shard.Settlement{{Queue: from.Unwrap(), Outcome: queue.AcceptPassedOn, Ready: ids}}
	}
	for _, s := range b.shard {
		h.parts.Part(s.shard).Add(b.keep(s.items))
		s.items = s.items[:0]
	}
	b.shard = b.shard[:0]
	return b.commitHere(&h)
}
