package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A LockedQueue is a transient queue whose lock a publisher holds, to put messages into it on its own goroutine.
type LockedQueue struct{ queue *Queue }

// LockTransient locks a transient queue until Unlock. It returns false if the queue is gone, or its session ends.
func (q *Queue) LockTransient() (LockedQueue, bool) {
	q.mu.Lock()
	if !q.log.TakesMessages() {
		q.mu.Unlock()
		return LockedQueue{}, false
	}
	return LockedQueue{q}, true
}

// Probe returns when the lock of a transient queue has been free. For a durable queue it does nothing.
func (q *Queue) Probe() {
	if q.shard == nil {
		q.mu.Lock()
		defer q.mu.Unlock()
	}
}

// Full reports whether the queue has no room for a message.
func (l LockedQueue) Full(m *message.Message, delivery uint8) bool {
	return l.queue.limits().fullFor(m, delivery)
}

// Refuse handles a message for which the queue is Full, and returns the error for its publisher.
func (l LockedQueue) Refuse(m *message.Message, delivery uint8) error {
	return l.queue.limits().refuse(m, delivery)
}

// WouldKeep reports whether the next message, which is shared or not, must stay valid after Unlock.
func (l LockedQueue) WouldKeep(m *message.Message, shared bool) bool {
	return l.queue.Items().WouldKeep(uint32(m.Size()), shared)
}

// PassOn gives a message to the queue's only consumer if the queue need not keep it, and reports whether it did. The message must
// stay valid until Unlock returns.
func (l LockedQueue) PassOn(now int64, m *message.Message, delivery uint8) bool {
	var it queue.Item
	l.queue.initItem(&it, now, m, delivery)
	return l.queue.Items().PassOn(&it)
}

// Enqueue adds a message.
func (l LockedQueue) Enqueue(now int64, m *message.Message, delivery uint8) {
	var it queue.Item
	l.queue.initItem(&it, now, m, delivery)
	l.queue.Items().Enqueue(now, &it)
}

// Unlock delivers messages to consumers and unlocks the queue.
func (l LockedQueue) Unlock() {
	after := l.queue.effects()
	l.queue.mu.Unlock()
	after.run(l.queue)
}

// A Reservation is room in transient queues. Commit or Release ends it.
type Reservation []state.ProposedItem

// Reserve takes room in transient queues for the messages that a transaction publishes to them. It fails if one is
// full, or with ErrMemberLeft; no room is taken then. Other queues that are gone take nothing.
func Reserve(items []Enqueue) (r Reservation, err error) {
	for _, it := range items {
		gone := true
		it.Queue.do(func(q *Queue, now int64) {
			switch gone = !accepts(it); {
			case gone:
			case q.limits().full(it.Message):
				err = ErrTransactionFull(q, q.sealed)
			default:
				r = beginEnqueue(r, now, &it)
				r[len(r)-1].Item.ID = 0 // it gets its place behind messages published meanwhile
			}
		})
		if gone && needsMember(it) {
			err = ErrMemberLeft
		}
		if err != nil {
			r.Release()
			return nil, err
		}
	}
	return r, nil
}

// Release gives the room back.
func (r Reservation) Release() {
	for i := range r {
		QueueOf(r[i].Queue).do(func(q *Queue, _ int64) { q.log.Owner.EndEnqueue(&r[i].Item) })
	}
}

// Commit puts the messages into their queues.
func (r Reservation) Commit() {
	for i := range r {
		QueueOf(r[i].Queue).do(func(q *Queue, now int64) {
			q.log.Owner.EndEnqueue(&r[i].Item)
			q.Items().Enqueue(now, &r[i].Item)
		})
	}
}

// Put sends a request that adds messages to a transient queue, whatever its limits. Each has the QoS and the flags that delivery returns.
func (q *Queue) Put(delivery func(*message.Message) uint8, messages ...*message.Message) {
	q.later(func(q *Queue, now int64) {
		for _, m := range messages {
			q.Items().Enqueue(now, new(record.NewItem(m, delivery(m))))
		}
	})
}
