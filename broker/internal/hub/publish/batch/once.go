package batch

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

// onceMessage is the state of a message that is published once, while it is added to a batch: see package dedup.
type onceMessage struct {
	tag *onceTag     // nil for messages without deduplication
	by  client.Dedup // its Shard has the deduplication entry of a message that no other shard takes

	unkeyed bool // a changed copy has gone to another node without the tag

	move *onceTag // nil unless it is a due message or a dead letter; only ephemeral objects deduplicate it

	offered []*onceTag // of the batch's messages for ephemeral objects on this node
	spare   []onceTag  // for the next messages, allocated together
}

// A onceTag is the deduplication entry of a message, with its state for the ephemeral objects on this node.
type onceTag struct {
	dedup.Message
	known   bool     // they have taken it before
	lacking []uint64 // except for these, which have refused it
	offers  int32    // how many of them get it, and have not refused it
}

// forShard returns the entry; nil for nil.
func (t *onceTag) forShard() *dedup.Message {
	if t == nil {
		return nil
	}
	return &t.Message
}

func (o *onceMessage) newTag(m dedup.Message) *onceTag {
	if len(o.spare) == 0 {
		o.spare = make([]onceTag, 16)
	}
	tag := &o.spare[0]
	*tag, o.spare = onceTag{Message: m}, o.spare[1:]
	return tag
}

// any reports whether the message has an ephemeralTag.
func (o *onceMessage) any() bool { return o.tag != nil || o.move != nil }

// ephemeralTag returns the entry by which ephemeral objects deduplicate the message; nil for none.
func (o *onceMessage) ephemeralTag() *onceTag { return cmp.Or(o.tag, o.move) }

// offer counts an ephemeral object on this node that gets the message, and returns its ephemeralTag.
func (o *onceMessage) offer() *onceTag {
	tag := o.ephemeralTag()
	if tag.offers++; tag.offers == 1 {
		o.offered = append(o.offered, tag)
	}
	return tag
}

// markTaken finds out which messages this node's ephemeral objects have had, and records that they get the others. In a cluster the
// publisher cannot know: it may have sent the first copy through another node, which may have ended before or after passing it on.
func (b *Batch) markTaken() {
	for _, tag := range b.once.offered {
		isNew, lacking := b.host.Store().Ephemerals().Taken().Add(tag.DedupKey)
		tag.known, tag.lacking = !isNew, lacking
	}
	b.once.offered = nil
}

// isIn reports whether a queue on this node has taken the message before. The receiver may be nil.
func (t *onceTag) isIn(q *client.Queue) bool {
	return t != nil && t.known && (q.Ephemeral() == nil || !slices.Contains(t.lacking, q.Ephemeral().ID))
}

// withdrawOffer follows a refusal by a queue on this node, which may get the message when it comes again. The key of a message that all
// have refused is free for another.
func (b *Batch) withdrawOffer(tag *onceTag, by *client.Queue) {
	if tag == nil || tag.offers == 0 {
		return
	}
	taken := b.host.Store().Ephemerals().Taken()
	if tag.offers--; tag.offers == 0 && !tag.known {
		taken.Remove(tag.DedupKey)
	} else if by.Ephemeral() != nil {
		taken.Refused(tag.DedupKey, by.Ephemeral().ID)
	}
}

// BeginOnce makes the next message one that is published once: by a durable session with a packet identifier, or by a
// producer with a tag.
func (b *Batch) BeginOnce(by client.Dedup, id record.MessageID) {
	b.once.by, b.once.unkeyed = by, false
	b.once.tag = b.once.newTag(dedup.Message{DedupKey: record.DedupKey{Producer: by.Producer, MessageID: id}, Repeated: by.Has(id)})
}

// EndOnce ends BeginOnce, when the message is in the batch or was refused.
func (b *Batch) EndOnce(routed int, err error, token uint64) {
	tag, set, own := b.once.tag, b.once.by.Set, b.once.by.Shard
	b.once.tag, b.once.by = nil, client.Dedup{}
	if err != nil || tag.Tag != "" && routed == 0 { // the producer learns that no queue took it
		return
	}
	set.Add(tag.MessageID, nil)
	if !b.stored(tag, set) {
		tag.Shards = 1
		*b.addTo(b.shardEntries(own)) = entry{message: int32(len(b.messages) - 1), dedup: tag, token: token}
		set.Add(tag.MessageID, own.Replica)
	}
	if tag.Repeated { // earlier attempts may have reached other shards
		tag.Shards = uint16(len(set.Shards(tag.MessageID)))
	}
	if b.once.unkeyed || slices.ContainsFunc(b.homes, func(h *shardEntries) bool { return h.items[len(h.items)-1].dedup == tag }) {
		tag.Shards++ // no log shows whether those nodes have it, so a producer that resumes sends it again
	}
}

// stored records which shards take the message that was just added; it returns false if none does.
func (b *Batch) stored(tag *onceTag, set *dedup.Set[*state.Replica]) bool {
	newest := len(b.messages) - 1
	for _, to := range b.shard {
		if n := len(to.items); n > 0 && int(to.items[n-1].message) == newest {
			tag.Shards++
			set.Add(tag.MessageID, to.shard.Replica)
		}
	}
	return tag.Shards > 0
}

// IsRepeated reports whether the current message may have been taken before.
func (b *Batch) IsRepeated() bool { return b.once.tag != nil && b.once.tag.Repeated }

// shareID returns the number by which the log knows a shared subscription.
func shareID(share *client.Queue) uint32 { return max(uint32(slot.Hash(share.Name())), 1) }

// WasShared reports whether the current message is a repetition that a member of a shared subscription has already.
func (b *Batch) WasShared(share *client.Queue) bool {
	if !b.IsRepeated() {
		return false
	}
	key, id := b.once.tag.DedupKey, shareID(share)
	same := func(it entry) bool { return it.shareID == id && it.dedup.DedupKey == key }
	return slices.ContainsFunc(b.once.by.Shards(key.MessageID), func(r *state.Replica) bool {
		s := b.once.by.ShardOf(r)
		return slices.ContainsFunc(b.shardEntries(s).items, same) || s.HasShare(b.Claim, key, id)
	})
}

// DropOnce removes the messages that are published once, without a confirmation: their client repeats them on another connection.
func (b *Batch) DropOnce() {
	b.upTo = 0
	for _, to := range b.local { // a repetition reaches a shared subscription, and no other transient queue
		to.items = slices.DeleteFunc(to.items, func(it entry) bool { return it.shareID != 0 })
	}
	for _, to := range slices.Concat(b.shard, b.homes) {
		to.items = slices.DeleteFunc(to.items, func(it entry) bool {
			if it.dedup != nil && it.delay != nil {
				b.host.CancelDelayed(1)
			}
			return it.dedup != nil || it.copiesOnce
		})
	}
	b.homes = slices.DeleteFunc(b.homes, func(h *shardEntries) bool { return len(h.items) == 0 })
}
