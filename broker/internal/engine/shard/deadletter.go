package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// logsDeaths reports whether the entry of the step in which an item dies makes it a pending dead letter.
func (q *Queue) logsDeaths() bool { return q.shard != nil && q.shard.level >= feature.Forwarding }

// writeDead records dead items as pending dead letters, and sends them to the exchange when the log has that. Those of a leader
// that is deposed before are still in their queue, and must not be in the exchange's queues too.
func (s *Shard) writeDead(q *Queue, dead []queue.Dead) {
	for i := range dead {
		q.state.RecordAnnotations(&dead[i])
	}
	s.writeReturned(q)
	letters, durable := q.dead.AddLogged(dead)
	if len(durable) > 0 {
		entry, _ := s.Write(s.store.Now(), q.durability)
		*entry = deadletter.AppendPending(*entry, q.id, durable)
	}
	s.OnCommit(&deadAction{letters: letters, to: q.deadLetter})
}

// deadAction begins the first attempt of dead letters.
type deadAction struct {
	letters []deadletter.Letter
	to      DeadLetterExchange
}

func (a *deadAction) Commit(*Shard, int64, uint64) { a.to.Publish(a.letters) }

func (a *deadAction) Fail(s *Shard, err error) {
	switch {
	case commit.Repeats(err): // Refused has written the records again
		s.OnCommit(a)
	case !IsDeposed(err): // the log has the items in their queue until they are settled, as at a lower level
		a.to.Publish(a.letters)
	}
}

// SentDeadLetters handles the outcome of an attempt: it settles the dead letters that are done with and keeps the others as pending.
func (q *Queue) SentDeadLetters(batch []deadletter.Letter) {
	q.later(func(q *Queue, now int64) { q.finishDeadLetters(now, batch) })
}

func (q *Queue) finishDeadLetters(now int64, batch []deadletter.Letter) {
	r, store := q.dead.Finish(batch), q.host.store
	store.Stats().DeadLettered.Add(uint64(r.Published))
	store.bodies.Add(-r.FreedBytes)
	for _, reason := range r.NewReasons {
		exchange := ""
		if q.deadLetter != nil {
			exchange = q.deadLetter.Name()
		}
		store.Logger().Warn("cannot publish dead letters, retrying", "vhost", q.host.name, "queue", q.name, "exchange", exchange, "reason", reason)
	}
	if len(r.Settled) > 0 {
		q.shard.writeSettled(q, r.Settled, r.Died)
	}
	if len(r.Pending) > 0 { // no caller waits for the record
		entry, _ := q.shard.Write(store.Now(), q.durability)
		*entry = deadletter.AppendPending(*entry, q.id, r.Pending)
	}
	q.addReceipts(r.Received)
	q.shard.removeReceipts(q.id, r.Void)
	q.tryDeadLetters(r.Progress)
	if q.state.FinishDead(r.Finished) {
		q.state.Pump(now)
	}
}

// addReceipts has the log record which queues have pending dead letters, so that these do not get them again after a restart.
func (q *Queue) addReceipts(receipts []deadletter.Receipt) {
	for some := range slices.Chunk(receipts, deadletter.MaxBatch) {
		o := &recordOp{durability: q.durability}
		for _, r := range some {
			o.records = append(o.records, &record.Dedup{DedupKey: record.DedupKey{Producer: q.id, MessageID: r}})
		}
		q.shard.Post(o)
	}
}

// removeReceipts is the reverse of addReceipts. A transient queue has no shard, and no receipts in a log.
func (s *Shard) removeReceipts(queueID uint64, receipts []deadletter.Receipt) {
	if s == nil {
		return
	}
	for some := range slices.Chunk(receipts, deadletter.MaxBatch) {
		s.Post(&recordOp{records: []record.Record{&record.Complete{Producer: queueID, Messages: some}}, durability: s.store.durability()})
	}
}

// isReceipt reports whether a deduplication entry is a deadletter.Receipt: declared queues publish nothing else.
func isReceipt(k record.DedupKey) bool { return k.Producer&sessionQueueBit == 0 }

// restoreReceipts gives a new leader's queues their receipts, and removes those whose dead letters are gone.
func (s *Shard) restoreReceipts() {
	void := make(map[uint64][]deadletter.Receipt)
	for k := range s.dedup {
		if !isReceipt(k) {
			continue
		}
		if q := s.queues[k.Producer]; q == nil || !q.dead.RestoreReceipt(k.MessageID) {
			void[k.Producer] = append(void[k.Producer], k.MessageID)
		}
	}
	for id, receipts := range void {
		s.removeReceipts(id, receipts)
	}
}

// tryDeadLetters sends pending dead letters to the exchange: at once, or after deadletter.RetryInterval.
func (q *Queue) tryDeadLetters(now bool) {
	switch {
	case !q.dead.CanRetry():
	case q.deadLetter == nil: // the queue has no dead-letter exchange any more
		q.dropDeadLetters()
	case now:
		q.sendPending(deadletter.MaxBatch)
	default:
		q.dead.RetryLater(func() { q.later(func(q *Queue, _ int64) { q.sendPending(deadletter.MaxProbe) }) })
	}
}

func (q *Queue) sendPending(n int) {
	if q.deadLetter != nil && q.dead.CanRetry() {
		q.deadLetter.Publish(q.dead.Retry(n, q.state))
	}
}

// dropDeadLetters settles the pending dead letters, maxPurged at a time.
func (q *Queue) dropDeadLetters() {
	q.shard.removeReceipts(q.id, q.dead.TakeReceipts())
	for left := true; left; {
		var items []queue.Item
		if items, left = q.dead.Drop(maxPurged); len(items) == 0 {
			continue
		}
		q.shard.writeSettled(q, items, 0)
		if left {
			q.later(func(q *Queue, _ int64) { q.tryDeadLetters(true) })
			return
		}
	}
}

// LoadDead returns the messages of a batch. One is nil if it cannot be read from the log, and is then pending, or if
// the queue is gone. A deposed leader gets no durable ones: the next leader sends them.
func (q *Queue) LoadDead(batch []deadletter.Letter) []*message.Message {
	bodies := make([]*message.Message, len(batch))
	if q.shard != nil && q.shard.following.Load() {
		for i := range batch {
			if !batch[i].Durable {
				bodies[i] = batch[i].Message
			}
		}
		return bodies
	}
	var stored []queue.Delivery // that only the journal holds
	for i := range batch {
		if bodies[i] = batch[i].Message; bodies[i] == nil {
			stored = append(stored, queue.Delivery{Item: batch[i].Item})
		}
	}
	if len(stored) == 0 {
		return bodies
	}
	var unreadable error
	if !q.do(func(q *Queue, _ int64) { unreadable = q.shard.load(q, stored) }) {
		return bodies
	}
	for i := range batch {
		if bodies[i] == nil {
			if bodies[i] = stored[0].Message; bodies[i] == nil {
				batch[i].Err = unreadable
			}
			stored = stored[1:]
		}
	}
	return bodies
}
