package batch

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Delay makes a message wait in the shard of its key until due. The log gets a transient message too, because a delayed message is in no
// queue that could be evicted.
func (b *Batch) Delay(m *message.Message, key string, due int64, extraKeys []string, token uint64) error {
	switch err := b.host.AdmitDelayed(1); {
	case err == nil:
	case b.IsRepeated() && errcode.CodeOf(err) == errcode.TooMany: // its first copy may be what has reached the limit
		b.host.State().CountDelayed(1)
	default:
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

// Move moves due messages from their shard to the durable queues that they go to, as one transaction. OfferDue precedes it, and
// Submit handles the rest of the batch.
func (b *Batch) Move(from *client.Shard, run []shard.DueMessage) error {
	var t transaction.Transaction
	own := t.Part(from) // the first part is the coordinator, which thus knows of its moves until all parts are resolved
	own.IsMove, own.Due = true, run
	for _, s := range b.shard {
		part := t.Part(s.shard)
		part.IsMove = true
		part.Add(b.keep(s.items))
		s.items = s.items[:0]
	}
	b.shard = b.shard[:0]
	return t.Commit()
}

// OfferDue does what cannot be part of the transaction of Move: it retains the due messages of a shard, and gives them to the clean sessions
// and exclusive queues. It sets each message's Offer, and leaves out what an earlier offer has done. A full queue that cannot set a message
// aside does without it.
//
// The result has the messages that must wait, by their indexes: a home is away or has no memory, or they are behind such a message.
func (b *Batch) OfferDue(run []shard.DueMessage, series Series, stalls *Stalls) (map[int]Stall, error) {
	deposed := run[0].Deposed()
	if deposed() { // a successor may have moved them while this node waited for its lease
		return nil, shard.ErrNotMoving
	}
	b.SendAsLeader(deposed)
	earlier := func(message int32) *state.Offer { return run[series.of(message)].Offer }
	b.unstageIf(func(message int32) bool { return earlier(message) != nil }) // a later message may have replaced it
	if err := b.RetainAll(); err != nil {
		return nil, err
	}
	if deposed() { // or for the retained messages
		return nil, shard.ErrNotMoving
	}
	offers, waits := make([]state.Offer, len(run)), make(map[int]Stall)
	toObjects := func(message int32) *state.Offer { // the earlier offer that an object of the message has to follow
		offers[series.of(message)].HasObjects = true
		if o := earlier(message); o != nil && o.HasObjects {
			return o
		}
		return nil
	}
	b.moveLocal(func(it entry) bool { return toObjects(it.message) != nil })
	if err := b.offerRemote(toObjects, stalls); err != nil {
		return nil, err
	}
	for _, h := range b.homes {
		why, isStalled := stalls.homes[h.home]
		for k := 0; isStalled && k < len(h.items); k++ {
			i := series.of(h.items[k].message)
			waits[i], offers[i].Lacking = why, h.home.AddTo(offers[i].Lacking)
		}
	}
	for i := range run {
		if o := run[i].Offer; o != nil && o.HasObjects {
			offers[i].HasObjects = true
		}
		run[i].Offer = &offers[i]
	}
	b.dropHomes()
	b.spreadStalls(series, stalls, waits)
	return waits, nil
}

// offerRemote sends the homes the due messages that they lack, and leaves only these entries in the batch. It stalls a home that is away
// or has no memory for them.
func (b *Batch) offerRemote(earlier func(message int32) *state.Offer, stalls *Stalls) error {
	var present []*shardEntries
	for _, h := range b.homes {
		h.items = slices.DeleteFunc(h.items, func(it entry) bool {
			o := earlier(it.message)
			return o != nil && !h.home.IsAmong(o.Lacking)
		})
		if _, isStalled := stalls.ofHome(h.home); !isStalled && len(h.items) > 0 {
			present = append(present, h)
		}
	}
	for i, refused := range b.moveRemote(present) {
		home := present[i].home
		switch refused = slices.DeleteFunc(refused, isFull); {
		case len(refused) == 0:
		case errors.Is(refused[0].Err, errHomeFull):
			stalls.stallHome(home, home.Full(ephemeral.Alarm{VirtualHost: b.host.Name()}))
		case errors.Is(refused[0].Err, ErrHomeAway), errors.Is(refused[0].Err, ephemeral.ErrNoRoom):
			stalls.stallHome(home, home.Return())
		default:
			return refused[0].Err
		}
	}
	return nil
}
