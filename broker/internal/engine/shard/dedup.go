package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// repeatedMessage is a message that was skipped because its first copy is still on its way to the log.
type repeatedMessage struct {
	record.DedupKey
	token uint64
}

// deduplicate returns the items to enqueue of a message that is published once, and writes its deduplication entry.
func (a *enqueueAction) deduplicate(s *Shard, now int64, items []Enqueue) []Enqueue {
	o := items[0].Dedup
	if o.Repeated && s.Replica.Dedup.Table.Has(o.DedupKey) {
		if p := items[0].Delay; p != nil {
			p.Host.CountDelayed(-1) // the first copy waits already, or has waited
		}
		if !s.Replica.Dedup.Table.Get(o.DedupKey).Written {
			a.repeated = append(a.repeated, repeatedMessage{o.DedupKey, items[0].Token})
		}
		// The publisher has left out the shared subscriptions that have the message.
		return slices.DeleteFunc(items, func(it Enqueue) bool { return it.QoS&record.FlagShared == 0 && it.Share == 0 })
	}
	if a.refuseAll(items) {
		return nil
	}
	entry, _ := s.Write(now, s.store.Durability())
	*entry = record.AppendDedup(*entry, o.DedupKey, o.Shards)
	s.Replica.Dedup.Table.Propose(o.DedupKey)
	a.dedup = append(a.dedup, record.Dedup{DedupKey: o.DedupKey, Shards: o.Shards})
	return items
}

// writeShares writes which shared subscriptions get a message that is published once.
func (a *enqueueAction) writeShares(s *Shard, now int64, items []Enqueue) {
	for _, it := range items {
		if it.Share != 0 && !memberHasLeft(it) {
			a.shares = append(a.shares, record.DedupShare{DedupKey: it.Dedup.DedupKey, Share: it.Share})
			s.WriteRecord(now, s.store.Durability(), &a.shares[len(a.shares)-1])
		}
	}
}

// commitDedup records that the log has the deduplication entries. It refuses repetitions whose first copy was not stored.
func (a *enqueueAction) commitDedup(s *Shard, now int64, index uint64) {
	for i := range a.dedup {
		s.Replica.ApplyProposed(now, index, nil, &a.dedup[i])
	}
	for i := range a.shares {
		s.Replica.ApplyProposed(now, index, nil, &a.shares[i])
	}
	a.refuseRepeated(s)
}

// failDedup is commitDedup for a log entry that was not written.
func (a *enqueueAction) failDedup(s *Shard) {
	for _, r := range a.dedup {
		s.Replica.Dedup.Table.Fail(r.DedupKey)
	}
	a.refuseRepeated(s)
}

func (a *enqueueAction) refuseRepeated(s *Shard) {
	for _, r := range a.repeated {
		if !s.Replica.Dedup.Table.Get(r.DedupKey).Written {
			a.reply.Refuse(nil, r.token, errcode.Errorf(errcode.Unavailable, "message could not be stored"))
		}
	}
}

// restoreDedup gives the deduplication entries of the log to their publishers, on a standalone node. It removes the entries of
// publishers that have ended: that end is in the log of another shard, and the removal here was still on its way.
func (st *Store) restoreDedup(s *Shard) {
	void := make(map[uint64][]record.MessageID)
	for k := range s.Replica.Dedup.Table.Keys() {
		if c := st.client(k.Producer); c != nil {
			c.Unfinished.Add(k.MessageID, s.Replica)
		} else if !state.IsReceipt(k) {
			void[k.Producer] = append(void[k.Producer], k.MessageID)
		}
	}
	if st.withPeers {
		return // the shard of the publisher may be behind
	}
	for producer, list := range void {
		s.Send(&RecordOp{Records: []record.Record{&record.Complete{Producer: producer, Messages: list}}, Durability: st.Durability()})
	}
}

// client returns the session or the producer with an id, while the store recovers; nil if there is none.
func (st *Store) client(id uint64) *state.Client {
	for _, s := range st.shards {
		if c := s.Replica.Clients.Get(id); c != nil {
			return c
		}
	}
	return nil
}
