package client

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Dedup is the deduplication state of a session or of a producer.
type Dedup struct {
	*dedup.Set[*state.Replica]
	Producer uint64 // its id in deduplication entries
	Shard    *Shard // its own; nil for a session that is not durable
	Claim    *Claim // nil on a standalone node
}

// Dedup returns the session's messages of QoS 2 that wait for PUBREL.
func (s Session) Dedup() Dedup {
	return Dedup{&s.Unfinished, s.Queue().Identity(), s.Queue().Shard(), s.Claim()}
}

// Dedup returns the producer's messages that are not settled.
func (p Producer) Dedup() Dedup { return Dedup{&p.Unfinished, p.ID(), p.shard(), p.Claim()} }

// ShardOf returns the handle for a replica in the set.
func (d Dedup) ShardOf(r *state.Replica) *Shard { return d.Shard.store.shards[r.Number()] }

// Complete removes deduplication entries from the logs of all shards that have them, and from the homes of ephemeral objects. Then it
// calls done.
func (d Dedup) Complete(ids []record.MessageID, done func(error)) {
	if d.Shard != nil && len(ids) > 0 {
		if homes := d.Shard.store.Ephemerals(); homes != nil {
			d.Claim.UseParcels()
			done = afterBoth(done)
			homes.Forget(d.Claim, d.Producer, ids, done)
		}
	}
	d.Set.Complete(ids, d.remove, done)
}

// afterBoth returns a function whose second call calls done, with the errors of both.
func afterBoth(done func(error)) func(error) {
	var first atomic.Pointer[error]
	return func(err error) {
		if other := first.Swap(&err); other != nil {
			done(cmp.Or(*other, err))
		}
	}
}

// CompleteAll is Complete for all entries, as their publisher ends. In a cluster it waits, since no start removes those that are left.
func (d Dedup) CompleteAll() error {
	done := make(chan error, 1)
	if d.Complete(d.All(), func(err error) { done <- err }); d.Claim == nil {
		return nil
	}
	return <-done
}

func (d Dedup) remove(in *state.Replica, ids []record.MessageID, done func(error)) {
	s := d.ShardOf(in)
	s.transport().write(s, d.Claim, &record.Complete{Producer: d.Producer, Messages: ids}, done)
}

// collect fills the set with the publisher's entries from all shards. The caller has just got its claim.
func (d Dedup) collect(ctx context.Context) error {
	st := d.Shard.store
	if err := st.CatchUpAll(ctx); err != nil {
		return err
	}
	d.Clear()
	collect := func(s *shard.Shard) {
		for id := range s.Replica.Dedup.Table.WrittenBy(d.Producer) {
			d.Add(id, s.Replica)
		}
	}
	for _, s := range st.shards {
		if s.hasDedup.Load() && !s.Ask(collect) {
			return errcode.ErrClosed
		}
	}
	return nil
}

// HasShare reports whether the shard's log has a message for a shared subscription. It waits for earlier requests.
func (s *Shard) HasShare(c *Claim, k record.DedupKey, share uint32) (has bool) {
	if c != nil {
		s.awaitRequests(c)
	} else {
		<-s.Send(new(shard.RecordOp)) //nolint:errcheck // after a failure the table lacks the message
	}
	s.Ask(func(s *shard.Shard) { has = slices.Contains(s.Replica.Dedup.Table.Get(k).Shares, share) })
	return has
}
