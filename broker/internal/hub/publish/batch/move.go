package batch

import (
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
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
// messages up. Otherwise a sweep removes the keys when their producer has ended. From is that shard.
//
// A former leader that has paused for less than its lease may still send the same messages, so a new leader's keys stay for a while.
func (b *Batch) ForgetMoved(from *client.Shard) (forget func()) {
	keys := slices.Clone(b.once.offered)
	for _, h := range b.homes {
		for i := range h.items {
			if key := h.items[i].dedup; key != nil && (len(keys) == 0 || keys[len(keys)-1] != key) {
				keys = append(keys, key)
			}
		}
	}
	if len(keys) == 0 {
		return func() {}
	}
	homes := b.host.Store().Ephemerals()
	return func() {
		ids := make([]record.MessageID, len(keys))
		for i, key := range keys {
			ids[i] = key.MessageID
		}
		producer := keys[0].Producer
		from.AfterSuccession(len(ids), func() { homes.Forget(nil, producer, ids, func(error) {}) }) // under no claim: no later message has these keys
	}
}

// errMoveRefused is the error of a move that needs a queue which is full.
var errMoveRefused = errcode.Errorf(errcode.Precondition, "an exclusive queue is full")

// ErrHomeAway is the error of a move that needs a clean session or an exclusive queue whose node is away.
var ErrHomeAway = errcode.Errorf(errcode.Unavailable, "the node of a clean session or an exclusive queue is away")

// withTokens has each of some entries report its refusal.
func withTokens(items []entry) []entry {
	for i := range items {
		items[i].token = 1
	}
	return items
}

// moveLocal takes the messages for this node's clean sessions and exclusive queues out of the batch, and gives them to these. Had reports
// whether they have got a message in an earlier attempt. The result has the refusals of full queues.
func (b *Batch) moveLocal(had func(entry) bool) []Refusal {
	b.once.move = nil
	b.markTaken()
	before := len(b.refused)
	for _, l := range b.local {
		keyed := slices.DeleteFunc(slices.Clone(l.items), func(it entry) bool { return it.dedup == nil || had(it) })
		if l.items = slices.DeleteFunc(l.items, func(it entry) bool { return it.dedup != nil }); len(keyed) > 0 {
			b.enqueueTransient(b.host.Store().Now(), l.queue, withTokens(keyed))
		}
	}
	refused := slices.Clone(b.refused[before:])
	b.refused = b.refused[:before]
	return refused
}

// moveRemote sends some homes their messages, and returns the refusals of each. It waits until a home has the messages or is away.
func (b *Batch) moveRemote(homes []*shardEntries) [][]Refusal {
	if len(homes) == 0 {
		return nil
	}
	b.OutlastHomes()
	outcomes := make([]<-chan []Refusal, len(homes))
	for i, h := range homes {
		var f *submission
		f, outcomes[i] = beginAwaited()
		withTokens(h.items)
		b.submitTo(h, f, ephemeral.AtOnce)
		f.Done()
	}
	refused, deadline := make([][]Refusal, len(homes)), time.Now().Add(shardrpc.Timeout)
	for i, h := range homes {
		refused[i] = awaitOutcome(h.home, outcomes[i], deadline)
	}
	return refused
}

func awaitOutcome(home *ephemeral.Peer, outcome <-chan []Refusal, deadline time.Time) []Refusal {
	select {
	case refused := <-outcome:
		return refused
	case <-time.After(time.Until(deadline)): // a node that is cut off does not learn that its lease has ended
		return []Refusal{{Token: 1, Err: ephemeral.ErrLeaseLost}}
	case <-home.Departure():
	}
	if syncs.Closed(home.Closed()) {
		return <-outcome
	}
	return []Refusal{{Token: 1, Err: ErrHomeAway}}
}

// dropHomes takes the messages for proxies out of the batch.
func (b *Batch) dropHomes() {
	for _, h := range b.homes {
		h.items = h.items[:0]
	}
	b.homes = b.homes[:0]
}

func isFull(r Refusal) bool { return errors.As(r.Err, new(queue.FullError)) }

// offerDead gives the batch's dead letters to the clean sessions and exclusive queues, and takes these entries out of the batch.
func (b *Batch) offerDead() error {
	refused := b.moveLocal(func(entry) bool { return false })
	refused = append(refused, slices.Concat(b.moveRemote(b.homes)...)...)
	b.dropHomes()
	switch {
	case len(refused) == 0:
		return nil
	case isFull(refused[0]):
		return errMoveRefused
	}
	return refused[0].Err
}

// MoveDead puts the batch's dead letters into their queues, and has their own shard decide the transaction. A full queue
// fails the move. After an error the batch is void; otherwise Submit handles its rest. Deposed reports whether another leader may have had them.
func (b *Batch) MoveDead(from *client.Shard, deposed func() bool, decide transaction.Decision) error {
	if deposed() {
		return shard.ErrNotMoving
	}
	b.SendAsLeader(deposed)
	forget := b.ForgetMoved(from)
	keyed := len(b.once.offered)+len(b.homes) > 0
	if err := b.offerDead(); err != nil || len(b.shard) == 0 && !keyed {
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
