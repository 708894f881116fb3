package shard

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A sub-queue has the dead letters of a durable queue that no exchange takes. It is in the same shard, so one record moves an item there,
// with its ID, its count and its body in place. The broker also publishes to it the messages for that queue which have no other
// place: they get IDs of the queue.

// SubQueue returns the sub-queue of a durable queue; nil if the queue is gone. It may send a request, and wait for it.
func (q *Queue) SubQueue() *Queue {
	if q.workView().related == nil {
		q.send(localStep(func(*Queue, int64) { q.subQueueNow() }), wait)
	}
	return q.ExistingSubQueue()
}

// subQueueNow is SubQueue for the queue's owner.
func (q *Queue) subQueueNow() *Queue { return QueueOf(q.shard.Replica.Queues.SubQueue(&q.log)) }

// ExistingSubQueue returns the queue's sub-queue if anything has needed it so far; otherwise nil. It is safe for concurrent use.
func (q *Queue) ExistingSubQueue() *Queue {
	if q.IsSubQueue() {
		return nil
	}
	return q.workView().related
}

// Parent returns the queue of a sub-queue; nil for other queues. It is safe for concurrent use.
func (q *Queue) Parent() *Queue {
	if !q.IsSubQueue() {
		return nil
	}
	return q.workView().related
}

// IsSubQueue reports whether the queue has the dead letters of another one.
func (q *view) IsSubQueue() bool { return record.IsSubQueueID(q.log.ID) }

func (s replicaOwner) NewSubQueue(of *state.Queue, id uint64) *state.Queue {
	parent := QueueOf(of)
	q := parent.host.newQueue(parent.name + object.DeadLetterSuffix)
	q.log.ID, q.shard, q.exclusive = id, s.Shard, parent.exclusive
	q.setRelated(parent)
	q.begin()
	q.Items().OnHold = parent.Items().OnHold
	parent.setRelated(q)
	return &q.log
}

// takesMessages reports whether messages can be published to the queue.
func (q *Queue) takesMessages() bool {
	if q.IsSubQueue() {
		w := q.Parent().work
		return !q.log.Closed && (w == nil || !w.AtMostOnce)
	}
	return q.log.TakesMessages()
}

// initBuried completes the item of a message that is published to a sub-queue, and makes its ID the sub-queue's last.
func (q *Queue) initBuried(it *queue.Item, delivery uint8) {
	parent := q.Parent()
	parent.log.LastID = max(parent.nextID(), q.log.LastID)
	q.log.LastID = parent.log.LastID
	*it = it.Buried(record.ReasonOf(delivery))
}

// exchangeTakes reports whether the queue has an exchange for the items that die for a reason.
func (q DeadLetters) exchangeTakes(why queue.DeathReason) bool {
	return q.exchange() != nil && q.exchange().Takes(why)
}

// buries reports whether an item that dies for a reason goes to the sub-queue at once.
func (q DeadLetters) buries(why queue.DeathReason) bool {
	return !q.exchangeTakes(why) && (q.work != nil && q.work.Buries || q.Items().Options().Keeps(why))
}

// buryUntaken moves the dead items for which the queue has no exchange to the sub-queue, and returns the others. A transient queue has no
// sub-queue, and keeps them pending.
func (q DeadLetters) buryUntaken(dead []queue.Dead) (others []queue.Dead) {
	if !slices.ContainsFunc(dead, func(d queue.Dead) bool { return q.buries(d.Reason) }) {
		return dead
	}
	var buried []queue.Dead
	for i := range dead {
		if q.buries(dead[i].Reason) {
			q.Items().RecordAnnotations(&dead[i])
			buried = append(buried, dead[i])
		} else {
			others = append(others, dead[i])
		}
	}
	if q.shard == nil {
		for i := range buried {
			q.log.Dead.Restore(buried[i].Item, buried[i].Reason)
		}
		q.noteSetAside(buried[0].Reason, len(buried))
		q.Items().Deaths.Finish(len(buried))
		return others
	}
	if q.writeReturned(); q.Items().Effects.HasReturned() { // those records must precede the move
		q.keepPending(buried)
	} else {
		q.bury(buried)
	}
	q.shard.OnLazyCommit(&burialAction{q.Queue, len(buried)})
	return others
}

// keep makes a message that cannot enter a transient queue its pending dead letter, unless the queue's user wants no such letters.
func (q DeadLetters) keep(m *message.Message, delivery uint8, why queue.DeathReason) {
	it := record.NewItem(m, delivery)
	q.Items().Bypass(&it)
	if q.work != nil && q.work.AtMostOnce && !q.exchangeTakes(why) {
		q.CountUnlogged(why.Fate(), 1)
		return
	}
	q.log.Dead.Restore(it, why)
	if !q.exchangeTakes(why) {
		q.noteSetAside(why, 1)
	}
	q.try(true)
}

// haveRoom reports whether a transient queue can take a message as another pending dead letter.
func (q DeadLetters) haveRoom(m *message.Message) bool {
	n, bytes := q.log.Dead.Waiting()
	return !q.sealed && (n == 0 || bytes+int64(n*message.Overhead+m.Size()) <= deadletter.MaxPendingBytes)
}

// noteSetAside counts messages that are set aside, and logs a warning now and then.
func (q DeadLetters) noteSetAside(why queue.DeathReason, n int) {
	st := q.host.store
	st.Stats().DeadLettered.Add(uint64(n))
	if q.working().warned.due(st.Now()) {
		st.Logger().Warn("messages are set aside: see them with \"turnstone queues show\", and return or discard them with \"turnstone queues return\"",
			"vhost", q.host.Name(), "queue", q.name, "reason", why.String())
	}
}

// keepPending makes dead items pending dead letters, which a later step buries.
func (q DeadLetters) keepPending(dead []queue.Dead) {
	var durable []*deadletter.Letter
	for i := range dead {
		if q.log.Dead.Restore(dead[i].Item, dead[i].Reason); dead[i].Durable {
			durable = append(durable, &deadletter.Letter{Dead: dead[i]})
		}
	}
	if len(durable) > 0 {
		entry, _ := q.shard.Write(q.host.store.Now(), q.durability)
		*entry = deadletter.AppendPending(*entry, q.log.ID, durable)
	}
	q.later(func(*Queue, int64) { q.try(true) })
}

// bury moves items that have left the queue to its sub-queue.
func (q DeadLetters) bury(dead []queue.Dead) {
	now, sub := q.host.store.Now(), q.subQueueNow()
	slices.SortFunc(dead, func(a, b queue.Dead) int { return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.ID, b.ID)) })
	var durable []queue.Item
	for i := range dead {
		if q.log.Bury(&sub.log, &dead[i]); dead[i].Durable {
			durable = append(durable, dead[i].Item)
		} else {
			q.CountUnlogged(fate.SetAside, 1)
		}
		if last := i+1 == len(dead) || dead[i+1].Reason != dead[i].Reason; last && len(durable) > 0 {
			entry, _ := q.shard.Write(now, q.durability)
			*entry = record.AppendBury(*entry, q.log.ID, dead[i].Reason, durable)
			q.writeCount(fate.SetAside, len(durable))
			durable = durable[:0]
		}
	}
	q.noteSetAside(dead[0].Reason, len(dead))
	sub.Resume(now)
}

// buryPending moves pending dead letters to the sub-queue.
func (q DeadLetters) buryPending(items []queue.Item) {
	dead := make([]queue.Dead, len(items))
	for i, it := range items {
		dead[i] = queue.Dead{Item: it, Reason: queue.DeathReason(it.Priority), Annotations: q.Items().Annotations.Of(it.ID)}
	}
	if len(dead) > 0 {
		q.bury(dead)
	}
}

// burySomePending moves up to MaxPurged pending dead letters to the sub-queue, unless records about them are still to be written.
func (q DeadLetters) burySomePending() {
	if q.log.Dead.CanRetry() && !q.Items().Effects.HasReturned() {
		q.shard.removeReceipts(q.log.ID, q.log.Dead.TakeReceipts())
		q.buryPending(q.log.Dead.Pending().TakeNext(0, MaxPurged))
	}
}

// buryRefused moves the letters of an attempt to the sub-queue that no queue has taken, or will. They are pending.
func (q DeadLetters) buryRefused(batch []deadletter.Letter) {
	if q.Items().Effects.HasReturned() {
		return // the next attempt does it
	}
	var items []queue.Item
	for i := range batch {
		if l := &batch[i]; l.IsRefused() && q.log.Dead.Sent(batch[i:i+1]) {
			for _, it := range q.log.Dead.Take(l.ID) {
				if l.Loops && l.Reason == queue.Forwarded {
					it.Priority = uint8(queue.Looped)
				}
				items = append(items, it)
			}
		}
	}
	q.buryPending(items)
}

// burialAction lets more items of a queue die when the log has the move of some.
type burialAction struct {
	queue *Queue
	n     int
}

func (a *burialAction) Commit(*Shard, int64, uint64) {
	(&settleAction{queue: a.queue, died: a.n}).finish()
}

func (a *burialAction) Fail(s *Shard, err error) {
	if commit.Repeats(err) { // Refused has written the record again
		s.OnLazyCommit(a)
	}
}
