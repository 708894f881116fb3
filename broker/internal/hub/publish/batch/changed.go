package batch

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// The actions of bindings make changed copies of a message, which are messages of the batch and precede their original.
//
// A shard takes one message for each deduplication entry, so the copies of a message that is published once have no entry. The
// original tells each of their shards, by the share copiesShare, that it has them; a repetition asks for that share. A crash between
// the two repeats the copies, and never loses them. The copies for the ephemeral objects of other nodes are repeated too.

// copiesShare is the record.DedupShare that stands for all changed copies of a message in a shard.
const copiesShare = math.MaxUint32

// Copies adds the changed copies of one message to a batch.
type Copies struct {
	batch  *Batch
	move   *onceTag               // of the original
	shards map[*shardEntries]bool // to which copies go; false if a shard has them already
}

// BeginCopies precedes the changed copies of a message. Copies.End follows them.
func (b *Batch) BeginCopies() *Copies { return &Copies{batch: b, move: b.once.move} }

// Add adds a copy and returns its index. The id tells it from the others, also when the message is routed again on another node.
func (c *Copies) Add(m *message.Message, id uint64) int32 {
	if c.move != nil {
		key := c.move.DedupKey
		key.Tag = string(binary.BigEndian.AppendUint64([]byte(key.Tag), id))
		c.batch.once.move = c.batch.once.newTag(dedup.Message{DedupKey: key})
	}
	return c.batch.Add(m)
}

// Enqueue is Batch.Enqueue for the newest copy.
func (c *Copies) Enqueue(i int32, t Target, share *client.Queue, qos uint8, token uint64) {
	b, e := c.batch, entry{message: i, queue: t.Queue, share: share, qos: qos, token: token}
	switch {
	case b.once.tag == nil:
		b.Enqueue(i, t, share, qos, token)
	case t.local == nil || t.shard != nil && qos > 0:
		if e.copiesOnce = true; c.lacks(t.shard) {
			*b.addTo(t.shard) = e
		}
	case (qos > 0 || !t.Queue.IsSession()) && b.host.Store().Ephemerals() != nil:
		e.dedup = b.once.offer()
		*b.addLocal(t.local) = e
	case !b.IsRepeated():
		*b.addLocal(t.local) = e
	}
}

// lacks reports whether the copies must be sent to a shard or a peer.
func (c *Copies) lacks(to *shardEntries) bool {
	b := c.batch
	if to.home != nil {
		b.once.unkeyed = true
		return true
	}
	lacks, known := c.shards[to]
	if known {
		return lacks
	}
	key := b.once.tag.DedupKey
	same := func(it entry) bool { return it.shareID == copiesShare && it.dedup.DedupKey == key }
	lacks = !b.IsRepeated() || !slices.ContainsFunc(to.items, same) && !to.shard.HasShare(b.Claim, key, copiesShare)
	if c.shards == nil {
		c.shards = make(map[*shardEntries]bool)
	}
	c.shards[to] = lacks
	return lacks
}

// End adds the original, and returns its index.
func (c *Copies) End(original *message.Message, token uint64) int32 {
	b := c.batch
	b.once.move = c.move
	i := b.Add(original)
	for to, sent := range c.shards {
		if sent {
			*b.addTo(to) = entry{message: i, shareID: copiesShare, dedup: b.once.tag, token: token}
		}
	}
	return i
}
