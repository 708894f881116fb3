package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// writeSettled records that durable items have left with a fate, died of them as dead letters. They are in hand until the log
// has that: a checkpoint before it holds them.
func (q *Queue) writeSettled(gone []queue.Item, f fate.Fate, died int) {
	s, d := q.shard, q.durability
	if s.store.Logs(false) && !slices.ContainsFunc(gone, func(it queue.Item) bool { return it.QoS > 0 }) { // transient messages in the same entry must not wait
		d = journal.None
	}
	entry, _ := s.Write(s.store.Now(), d)
	*entry = record.AppendSettle(*entry, q.log.ID, gone)
	left := q.writeDeparture(entry, f, len(gone))
	for i := range gone {
		if gone[i].Message != nil {
			s.store.bodies.Add(-int64(gone[i].Size))
			gone[i].Message = nil
		}
	}
	q.log.Settling.Add(gone)
	s.OnLazyCommit(&settleAction{queue: q, departure: left, died: died})
}

// maxReturned is how many bytes of annotations of returned items go into an entry.
const maxReturned = 64 << 10

// writeReturned writes how often items came back, for the delivery limit, and their annotations. No caller waits for
// it. Annotations beyond maxReturned are for the next entry.
func (q *Queue) writeReturned() {
	s := q.shard
	items := q.Items().Effects.TakeReturned(maxReturned)
	if len(items) == 0 {
		return
	}
	entry, _ := s.Write(s.store.Now(), q.durability)
	*entry = record.AppendAnnotations(record.AppendReturn(*entry, q.log.ID, items), q.log.ID, items)
	if q.Items().Effects.HasReturned() {
		q.Touch()
	}
}

// settleAction drops items whose settlement is in the log.
type settleAction struct {
	queue *Queue
	departure
	died int // of them; see queue.Deaths.Finish
}

func (a *settleAction) Commit(s *Shard, _ int64, _ uint64) {
	a.queue.count(a.departure)
	if a.queue.log.Closed {
		return
	}
	items := a.queue.log.Settling.Items()[:a.n]
	s.Replica.RemoveLiveOf(items)
	for i := range items {
		a.queue.Items().Annotations.Trim(items[i].ID)
	}
	a.queue.log.Settling.Drop(a.n)
	a.finish()
}

// finish lets more items of the queue die: in an operation of its own, so that others run first and none dies during Quiesce.
func (a *settleAction) finish() {
	if a.queue.Items().Deaths.Finish(a.died) {
		a.queue.later(func(q *Queue, now int64) { q.Items().Pump(now) })
	}
}

// Fail puts the items back, since the log still has them. Their consumer is done with them, so they are delivered twice.
func (a *settleAction) Fail(s *Shard, err error) {
	if a.queue.log.Closed {
		return
	}
	items := slices.Clone(a.queue.log.Settling.Items()[:a.n])
	a.queue.log.Settling.Drop(a.n)
	if commit.Repeats(err) {
		a.queue.writeSettled(items, a.fate, a.died)
		return
	}
	for _, it := range items {
		a.queue.Items().UndoSettle(it)
	}
	a.finish()
	a.queue.Touch()
}

// forgetBodies uncounts the bodies of durable items that the queue has in memory.
func (q *Queue) forgetBodies() {
	forget := func(it *queue.Item) {
		if it.Durable && it.Message != nil {
			q.host.store.bodies.Add(-int64(it.Size))
		}
	}
	q.Items().Each(forget)
	q.log.Dead.EachSent(forget)
	for _, it := range q.Items().Effects.Departed() {
		forget(&it)
	}
}
