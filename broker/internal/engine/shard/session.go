package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// A SessionQueue is the queue of an MQTT session. Its exported methods send requests to the queue's owner, except for WriteReceived
// and End.
type SessionQueue struct{ *Queue }

// SessionQueue returns q as the queue of a session.
func (q *Queue) SessionQueue() SessionQueue { return SessionQueue{q} }

// Attach adds c, the consumer of a connection, paused. Recheck reports whether the connection may lack permission for waiting
// messages; the queue's owner calls it. Attach returns false if the session has ended.
func (q SessionQueue) Attach(c *Consumer, o ConsumerOptions, recheck func() bool) (there bool, err error) {
	var received <-chan error
	sink, limit := o.Sink, o.Limit // the step would otherwise carry a copy of all options
	there = q.send(&leaderStep{func(_ *Queue, now int64) {
		if recheck() {
			markForRecheck(q.Queue, now)
		}
		c.add(q.Queue, sink, queue.ConsumerOptions{Limit: limit, Final: q.shard == nil})
		received = q.awaitReceived(now)
	}, func(why error) { err = why }}, wait)
	if received != nil {
		if err = <-received; err != nil { // it is signalled also when the store stops
			c.Change(queue.RemoveConsumer{Outcome: queue.Release})
		}
	}
	return there, err
}

// Recheck makes the messages that are in the queue, or on their way to it, subject to a check at delivery; see Rechecks.
func (q SessionQueue) Recheck() { q.send(localStep(markForRecheck), noWait) }

// RecheckAndWait is Recheck that returns when it has taken effect.
func (q SessionQueue) RecheckAndWait() { q.send(localStep(markForRecheck), wait) }

func markForRecheck(q *Queue, _ int64) { q.recheckBelow.Store(max(q.log.LastID+1, q.Items().NextID())) }

// ListShared returns the first messages from an ID on that came by shared subscriptions and can go to another client, oldest first, and the
// lowest ID that a further message can have. More reports whether another call may find some at once.
func (q SessionQueue) ListShared(from uint64) (left []queue.Delivery, next uint64, more bool) {
	q.send(localStep(func(q *Queue, _ int64) {
		var items []queue.Item
		items, next = q.Items().Transferable(from)
		more = next < q.Items().NextID()
		if q.shard != nil {
			if id := q.shard.Replica.Transactions.FirstPrepared(&q.log); id != 0 && id <= next { // its transaction has no outcome yet
				next, more = id, false
			}
		}
		for _, it := range items {
			if it.ID < next {
				left = append(left, queue.Delivery{Item: it})
			}
		}
		q.load(left) //nolint:errcheck // it is logged, and the delivery has no message
	}), wait)
	return left, max(next, 1), more
}

// Seal makes the queue of an ending session take no more messages. It reports whether messages that it has taken are still on their way:
// it waits for the log, but not for the outcome of a transaction.
func (q SessionQueue) Seal() (arriving bool) {
	seal := localStep(func(q *Queue, _ int64) { q.log.Ending, arriving = true, q.inFlight > 0 })
	return q.send(seal, wait) && arriving && q.send(seal, waitInOrder) && arriving
}

// End makes the queue take no more messages, as the end of its session is written. It fails if the queue may have messages of shared
// subscriptions from an ID on; zero is no such condition.
func (q SessionQueue) End(forwarded uint64) bool {
	left := false
	if forwarded != 0 {
		left = q.inFlight > 0 || q.shard.Replica.Transactions.FirstPrepared(&q.log) != 0 // inFlight lacks the parts of earlier leaders
		q.Items().Each(func(it *queue.Item) { left = left || it.ID >= forwarded && it.IsTransferable() })
	}
	q.log.Ending = !left
	return !left
}

// WriteReceived writes which deliveries were received since the last time. Those received before may still be on
// their way to the log, and done is called after them.
func (q SessionQueue) WriteReceived(now int64, done func(error)) {
	items := q.Items().Effects.TakeReceived()
	if q.shard == nil {
		done(nil)
		return
	}
	if len(items) > 0 {
		entry, _ := q.shard.Write(now, q.durability)
		*entry = record.AppendReceive(*entry, q.log.ID, items)
	}
	q.receiving++
	q.shard.OnCommit(&receiveAction{queue: q, done: done})
}

// awaitReceived returns a channel that the next connection of a session waits for, or nil: the connection at once
// tells the client the received deliveries (PUBREL), and the client may then forget it.
func (q SessionQueue) awaitReceived(now int64) <-chan error {
	if q.receiving == 0 && !q.Items().Effects.HasReceived() {
		return nil
	}
	written := make(chan error, 1)
	q.WriteReceived(now, func(err error) { written <- err })
	return written
}

// receiveAction calls done when the received deliveries are durable.
type receiveAction struct {
	queue SessionQueue
	done  func(error)
}

func (a *receiveAction) Commit(*Shard, int64, uint64) {
	a.queue.receiving--
	a.done(nil)
}

// Fail has all of them written again, at once or with the next received deliveries.
func (a *receiveAction) Fail(s *Shard, err error) {
	a.queue.receiving--
	a.queue.Items().ResetReceived()
	if commit.Repeats(err) {
		a.queue.WriteReceived(s.store.Now(), a.done)
		return
	}
	a.done(Unavailable(err))
}
