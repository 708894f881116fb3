package shard

import (
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// DeadLetters has the methods by which a queue hands its dead letters to their exchange.
type DeadLetters struct{ *Queue }

// DeadLetters returns the queue's methods for its dead letters.
func (q *Queue) DeadLetters() DeadLetters { return DeadLetters{q} }

// logged reports whether the entry of the step in which an item dies makes it a pending dead letter.
func (q DeadLetters) logged() bool { return q.shard != nil && q.shard.store.Options.HasRoster() }

// write records dead items as pending dead letters, and sends them to the exchange when the log has that. The items of a leader
// that is deposed before are still in their queue, and must not be in the exchange's queues too.
func (q DeadLetters) write(dead []queue.Dead) {
	s := q.shard
	for i := range dead {
		q.Items().RecordAnnotations(&dead[i])
	}
	q.writeReturned()
	letters, durable := q.log.Dead.AddLogged(dead)
	if len(durable) > 0 {
		entry, _ := s.Write(s.store.Now(), q.durability)
		*entry = deadletter.AppendPending(*entry, q.log.ID, durable)
	}
	s.OnCommit(&deadAction{letters: q.pinned(letters), to: q.exchange()})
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
	case !IsDeposed(err): // the log has the items in their queue until they are settled, as on a standalone node
		a.to.Publish(a.letters)
	}
}

// Sent handles the outcome of an attempt: it settles the dead letters that are done with and keeps the others as pending.
func (q DeadLetters) Sent(batch []deadletter.Letter) {
	q.unspillLetters(batch) // the attempt may have ended before Load
	q.later(func(_ *Queue, now int64) { q.finish(now, batch) })
	if q.shard != nil { // the queue may be about to end
		q.shard.Later(func(s *Shard, _ int64) { s.lastLetters.release(s, q.Queue, batch) })
	}
}

func (q DeadLetters) finish(now int64, batch []deadletter.Letter) {
	r, store := q.log.Dead.Finish(batch), q.host.store
	store.Stats().DeadLettered.Add(uint64(r.Published))
	store.Stats().Forwarded.Add(uint64(r.Forwarded))
	store.bodies.Add(-r.FreedBytes)
	for _, reason := range r.NewReasons {
		exchange := ""
		if q.exchange() != nil {
			exchange = q.exchange().Name()
		}
		store.Logger().Warn("cannot publish dead letters, retrying", "vhost", q.host.Name(), "queue", q.name, "exchange", exchange, "reason", reason)
	}
	q.writeGone(r.Settled, r.Fates, r.Died)
	for f, n := range r.Unlogged {
		q.CountUnlogged(fate.Fate(f), int(n))
	}
	if len(r.Pending) > 0 { // no caller waits for the record
		entry, _ := q.shard.Write(store.Now(), q.durability)
		*entry = deadletter.AppendPending(*entry, q.log.ID, r.Pending)
	}
	q.buryRefused(batch)
	q.addReceipts(r.Received)
	q.shard.removeReceipts(q.log.ID, r.Void)
	q.try(r.Progress)
	if q.Items().Deaths.Finish(r.Finished) {
		q.Items().Pump(now)
	}
}

// addReceipts has the log record which queues have pending dead letters, so that these do not get them again after a restart.
func (q DeadLetters) addReceipts(receipts []deadletter.Receipt) {
	for some := range slices.Chunk(receipts, deadletter.MaxBatch) {
		o := &RecordOp{Durability: q.durability}
		for _, r := range some {
			o.Records = append(o.Records, &record.Dedup{DedupKey: record.DedupKey{Producer: q.log.ID, MessageID: r}})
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
		s.Post(&RecordOp{Records: []record.Record{&record.Complete{Producer: queueID, Messages: some}}, Durability: s.store.Durability()})
	}
}

// restoreReceipts gives a new leader's queues their receipts, and removes those whose dead letters are gone.
func (s *Shard) restoreReceipts() {
	void := make(map[uint64][]deadletter.Receipt)
	for k := range s.Replica.Dedup.Table.Keys() {
		if !state.IsReceipt(k) {
			continue
		}
		if q := s.Replica.Queues.Get(k.Producer); q == nil || !q.Dead.RestoreReceipt(k.MessageID) {
			void[k.Producer] = append(void[k.Producer], k.MessageID)
		}
	}
	for id, receipts := range void {
		s.removeReceipts(id, receipts)
	}
}

// try sends pending dead letters to the exchange: at once, or after deadletter.RetryInterval.
func (q DeadLetters) try(now bool) {
	switch {
	case !q.log.Dead.CanRetry():
	case q.exchange() == nil && q.shard == nil: // they wait for a request, or for another exchange
	case q.exchange() == nil:
		q.burySomePending()
		if q.log.Dead.CanRetry() {
			q.later(func(*Queue, int64) { q.try(true) })
		}
	case now:
		q.sendPending(deadletter.MaxBatch)
	default:
		q.log.Dead.RetryLater(func() { q.later(func(*Queue, int64) { q.probe() }) })
	}
}

// probe is the attempt after deadletter.RetryInterval.
func (q DeadLetters) probe() {
	if q.exchange() == nil {
		q.try(true)
		return
	}
	q.sendPending(deadletter.MaxProbe)
}

// release ends the attempts for some pending dead letters, and returns how many it has released. A durable queue moves them to its
// sub-queue. A transient queue has none: it discards them, or makes those ready again for which it has room. It fails if it has room for none.
func (q DeadLetters) release(discard bool) (n int, err error) {
	pending := q.log.Dead.Pending()
	if pending == nil {
		return 0, nil
	}
	before := pending.Ready()
	if q.shard != nil {
		q.burySomePending()
		return before - pending.Ready(), nil
	}
	if discard {
		q.log.Dead.TakeReceipts()
		n = pending.Purge(math.MaxUint64, before)
		pending.Effects.TakeUnlogged(q.CountUnlogged)
		q.releaseSpilled(pending)
		return n, nil
	}
	var stay []queue.Item
	for _, it := range pending.TakeNext(0, before) {
		d := queue.Delivery{Item: it}
		if n > 0 && q.Backlog().Full() != nil || q.ownMessage(&d) != nil { // the messages are in memory until the next eviction
			stay = append(stay, it)
			continue
		}
		m := *d.Message
		m.Expiry = 0 // or it would die again at once
		if q.limits().fullFor(&m, record.FlagSparesHead) {
			stay = append(stay, it)
			continue
		}
		q.log.Dead.Forget(it.ID)
		if it.IsSpilled() {
			q.spilled().Release(it.Ref.Run())
		}
		LockedQueue{q.Queue}.Enqueue(q.host.store.Now(), &m, it.QoS)
		q.limits().countMemory()
		n++
	}
	for _, it := range stay {
		pending.Restore(it)
	}
	q.CountUnlogged(fate.PassedOn, n)
	if n == 0 && len(stay) > 0 {
		return 0, q.Items().Options().ErrSpares(q.name)
	}
	return n, nil
}

func (q DeadLetters) sendPending(n int) {
	if q.exchange() != nil && q.log.Dead.CanRetry() && !q.host.store.stopping.Load() {
		q.exchange().Publish(q.pinned(q.log.Dead.Retry(n, q.Items())))
	}
}

// Load returns the messages of a batch, also after the queue has ended. One is nil if it cannot be read from the log, and is then
// pending. A leader that was deposed during the attempt gets no durable ones, also if it leads again: the next leader sends them.
func (q DeadLetters) Load(batch []deadletter.Letter) []*message.Message {
	q.unspillLetters(batch)
	bodies := make([]*message.Message, len(batch))
	var stored []queue.Delivery // that only the journal holds
	var places []int            // of those in the batch
	for i := range batch {
		switch l := &batch[i]; {
		case l.Durable && q.shard != nil && (q.shard.following.Load() || l.Deposals != q.shard.deposals.Load()):
			l.Err = ErrNotMoving
		case l.Durable && l.Message == nil:
			stored, places = append(stored, queue.Delivery{Item: l.Item}), append(places, i)
		default:
			bodies[i] = l.Message
		}
	}
	if len(stored) == 0 {
		return bodies
	}
	var unreadable error
	if !q.shard.Ask(func(*Shard) { unreadable = q.load(stored) }) {
		return bodies
	}
	for k, i := range places {
		if bodies[i] = stored[k].Message; bodies[i] == nil {
			batch[i].Err = unreadable
		}
	}
	return bodies
}

// InHand returns how many dead items the queue keeps, on their way to the exchange or until their settlement is in the log.
func (q DeadLetters) InHand() (n int) {
	q.do(func(*Queue, int64) {
		n = len(q.log.Settling.Items())
		q.log.Dead.EachSent(func(*queue.Item) { n++ })
		if q.exchange() != nil {
			n = max(n, q.exchange().Waiting())
		}
	})
	return n
}

// lastLetters keeps the bodies of dead letters in the log whose queue has ended while they were on their way. The shard's goroutine owns it.
type lastLetters map[lastLetter]queue.Ref

type lastLetter struct {
	queue *Queue
	item  uint64
}

// keep is called before a queue is dropped.
func (ls lastLetters) keep(s *Shard, q *Queue) {
	q.log.Dead.EachSent(func(it *queue.Item) {
		if it.Durable && it.Message == nil {
			ls[lastLetter{q, it.ID}] = it.Ref
			s.Group().Entries.AddLive(it.Ref.Index, int64(it.Ref.Share))
		}
	})
}

// release follows the attempt of some letters.
func (ls lastLetters) release(s *Shard, q *Queue, batch []deadletter.Letter) {
	for i := range batch {
		key := lastLetter{q, batch[i].ID}
		if ref, ok := ls[key]; ok {
			delete(ls, key)
			s.Replica.RemoveLive(ref)
		}
	}
}

// eachRef is state.Replica.EachRef for the letters.
func (ls lastLetters) eachRef(first, last uint64, fn func(queue.Ref)) {
	for _, ref := range ls {
		if ref.Index >= first && ref.Index <= last {
			fn(ref)
		}
	}
}
