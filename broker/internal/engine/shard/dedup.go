package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// repeatedMessage is a message that was skipped because its first copy is still on its way to the log.
type repeatedMessage struct {
	record.DedupKey
	token uint64
}

// deduplicate returns the items to enqueue of a message that is published once, and writes its deduplication entry.
func (s *Shard) deduplicate(now int64, a *enqueueAction, items []Enqueue) []Enqueue {
	o := items[0].Dedup
	was, known := s.dedup[o.DedupKey]
	if known && o.Repeated {
		if p := items[0].Delay; p != nil {
			p.Host.delayed.Add(-1) // the first copy waits already, or has waited
		}
		if !was.Written {
			a.repeated = append(a.repeated, repeatedMessage{o.DedupKey, items[0].Token})
		}
		// The publisher has left out the shared subscriptions that have the message.
		return slices.DeleteFunc(items, func(it Enqueue) bool { return it.QoS&record.FlagShared == 0 && it.Share == 0 })
	}
	if s.refuseAll(a, items) {
		return nil
	}
	entry, _ := s.Write(now, s.store.durability())
	*entry = record.AppendDedup(*entry, o.DedupKey, o.Shards)
	s.dedup.Propose(o.DedupKey)
	a.dedup = append(a.dedup, record.Dedup{DedupKey: o.DedupKey, Shards: o.Shards})
	return items
}

// writeShares writes which shared subscriptions get a message that is published once.
func (s *Shard) writeShares(now int64, a *enqueueAction, items []Enqueue) {
	for _, it := range items {
		if it.Share != 0 && (it.Queue == nil || accepts(it)) {
			a.shares = append(a.shares, record.DedupShare{DedupKey: it.Dedup.DedupKey, Share: it.Share})
			s.writeRecord(now, s.store.durability(), &a.shares[len(a.shares)-1])
		}
	}
}

// HasShare reports whether the shard's log has a message for a shared subscription. It waits for earlier requests.
func (s *Shard) HasShare(c *Claim, k record.DedupKey, share uint32) (has bool) {
	if c != nil {
		s.awaitRequests(c)
	} else {
		<-s.send(nil) //nolint:errcheck // after a failure the table lacks the message
	}
	s.Ask(func(s *Shard) { has = slices.Contains(s.dedup[k].Shares, share) })
	return has
}

// commitDedup records that the log has the deduplication entries. It refuses repetitions whose first copy was not stored.
func (a *enqueueAction) commitDedup(s *Shard, now int64, index uint64) {
	for i := range a.dedup {
		s.applyProposed(now, index, nil, &a.dedup[i])
	}
	for i := range a.shares {
		s.applyProposed(now, index, nil, &a.shares[i])
	}
	a.refuseRepeated(s)
}

// failDedup is commitDedup for a log entry that was not written.
func (a *enqueueAction) failDedup(s *Shard) {
	for _, r := range a.dedup {
		s.dedup.Fail(r.DedupKey)
	}
	a.refuseRepeated(s)
}

func (a *enqueueAction) refuseRepeated(s *Shard) {
	for _, r := range a.repeated {
		if !s.dedup[r.DedupKey].Written {
			a.reply.Refuse(nil, r.token, errcode.Errorf(errcode.Unavailable, "message could not be stored"))
		}
	}
}

// keptDedup is for how many deduplication entries a shard keeps room, however few it has.
const keptDedup = 1 << 13

// completeDedup removes deduplication entries. The budget no longer counts them, so the table must not keep their room.
func (s *Shard) completeDedup(rec *record.Complete) {
	s.dedup.Complete(rec)
	s.dedup = capacity.TrimMap(s.dedup, &s.dedupPeak, len(rec.Messages), keptDedup)
}

// restoreDedup gives the deduplication entries of the log to their publishers. Those of publishers that ended are
// removed: the end of the publisher is in the log of another shard, and the removal here was still on its way.
func (s *Shard) restoreDedup() {
	if s.store.forwarding != nil {
		return // the holders of claims collect them, and sweepDedup removes the others
	}
	void := make(map[uint64][]record.MessageID)
	for r := range s.dedup {
		if l := s.store.dedupSetOf(r.Producer); l != nil {
			l.Add(r.MessageID, s)
		} else if !isReceipt(r) {
			void[r.Producer] = append(void[r.Producer], r.MessageID)
		}
	}
	if s.store.withPeers {
		return // the shard of the publisher may be behind
	}
	for producer, list := range void {
		Dedup{Producer: producer}.remove(s, list, func(error) {})
	}
}

// dedupSetOf returns the dedupSet of a durable session, by the id of its queue, or of a Producer, while the store recovers.
func (st *Store) dedupSetOf(id uint64) *dedupSet {
	for _, s := range st.shards {
		if q := s.queues[id]; q != nil && q.session != nil {
			return &q.session.dedup
		}
		if p := s.producers[id]; p != nil {
			return &p.dedup
		}
	}
	return nil
}

// dedupSet has the deduplication entries of one publisher.
type dedupSet = dedup.Set[*Shard]

// Dedup is the deduplication state of a session or of a producer.
type Dedup struct {
	*dedup.Set[*Shard]
	Producer uint64 // its id in deduplication entries
	Shard    *Shard // its own; nil for a session that is not durable
	Claim    *Claim // nil on a single node
}

// Dedup returns the session's messages of QoS 2 that wait for PUBREL.
func (s *Session) Dedup() Dedup { return Dedup{&s.dedup, s.queue.id, s.queue.shard, s.Claim()} }

// Dedup returns the producer's messages that are not settled.
func (p *Producer) Dedup() Dedup { return Dedup{&p.dedup, p.id, p.shard, p.claim.Load()} }

// Complete removes deduplication entries from the logs of all shards that have them, and then calls done.
func (d Dedup) Complete(ids []record.MessageID, done func(error)) {
	d.Set.Complete(ids, d.remove, done)
}

// CompleteAll is Complete for all entries, as their publisher ends. In a cluster it waits, since no start removes those that are left.
func (d Dedup) CompleteAll() error {
	done := make(chan error, 1)
	if d.Complete(d.All(), func(err error) { done <- err }); d.Claim == nil {
		return nil
	}
	return <-done
}

func (d Dedup) remove(s *Shard, ids []record.MessageID, done func(error)) {
	rec := &record.Complete{Producer: d.Producer, Messages: ids}
	if s.forwards() {
		s.forwardRecord(d.Claim, rec, done)
		return
	}
	s.Post(&recordOp{records: []record.Record{rec}, durability: s.store.durability(), done: done})
}

// Receive records that the client of a session has received deliveries of QoS 2, and calls done when that is as
// durable as the deliveries are.
func (c *Consumer) Receive(done func(error), ranges []Range) {
	if k := c.proxy(); k != nil {
		k.Receive(ranges, done)
		return
	}
	if c.queue.shard != nil {
		ranges = slices.Clone(ranges)
	}
	c.send(&markReceived{consumer: c, ranges: ranges, done: done}, noWait)
}

// writeReceived writes which deliveries were received since the last time. Those received before may still be on
// their way to the log, and done is called after them.
func (q *Queue) writeReceived(now int64, done func(error)) {
	items := q.state.TakeReceived()
	if q.shard == nil {
		done(nil)
		return
	}
	if len(items) > 0 {
		entry, _ := q.shard.Write(now, q.durability)
		*entry = record.AppendReceive(*entry, q.id, items)
	}
	q.receiving++
	q.shard.OnCommit(&receiveAction{queue: q, done: done})
}

// awaitReceived returns a channel that the next connection of a session waits for, or nil: the connection at once
// tells the client the received deliveries (PUBREL), and the client may then forget it.
func (q *Queue) awaitReceived(now int64) <-chan error {
	if q.receiving == 0 && !q.state.HasReceived() {
		return nil
	}
	written := make(chan error, 1)
	q.writeReceived(now, func(err error) { written <- err })
	return written
}

// receiveAction calls done when the received deliveries are durable.
type receiveAction struct {
	queue *Queue
	done  func(error)
}

func (a *receiveAction) Commit(*Shard, int64, uint64) {
	a.queue.receiving--
	a.done(nil)
}

// Fail has all of them written again, at once or with the next received deliveries.
func (a *receiveAction) Fail(s *Shard, err error) {
	a.queue.receiving--
	a.queue.state.ResetReceived()
	if commit.Repeats(err) {
		a.queue.writeReceived(s.store.Now(), a.done)
		return
	}
	a.done(unavailable(err))
}
