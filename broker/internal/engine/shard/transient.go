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

// Full reports whether the queue has no room for a message that SetAside has not taken.
func (l LockedQueue) Full(m *message.Message, delivery uint8) bool {
	return delivery&record.FlagFailed != 0 || l.queue.limits().fullFor(m, delivery)
}

// Refuse handles a message for which the queue is Full, and returns the error for its publisher.
func (l LockedQueue) Refuse(m *message.Message, delivery uint8) error {
	return l.queue.limits().refuse(m, delivery)
}

// SetAside keeps a message with record.AsideFlags as a pending dead letter, and reports whether it has. It does not if the queue has room for
// a due message, or if the publisher of a failed message can be refused and too many are pending.
func (l LockedQueue) SetAside(m *message.Message, delivery uint8) bool {
	q, why := l.queue, queue.FilterFailed
	if delivery&record.FlagFailed == 0 {
		if !q.limits().full(m) {
			return false
		}
		why = queue.MaxLen
		q.host.store.Stats().Refused.Add(1)
	}
	if delivery&record.FlagDue == 0 && !q.DeadLetters().haveRoom(m) {
		return false
	}
	q.DeadLetters().keep(m, delivery, why)
	return true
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
type Reservation struct {
	items  []state.ProposedItem
	failed []Enqueue // with record.FlagFailed
}

// Reserve takes room in transient queues for the messages that a transaction publishes to them. It fails if one is
// full, or with ErrMemberLeft; no room is taken then. Other queues that are gone take nothing.
func Reserve(items []Enqueue) (r Reservation, err error) {
	for _, it := range items {
		gone, failed := true, it.QoS&record.FlagFailed != 0
		it.Queue.do(func(q *Queue, now int64) {
			switch gone = !accepts(it); {
			case gone:
			case failed && q.DeadLetters().haveRoom(it.Message):
				q.limits().addInFlight(0, 0)
				r.failed = append(r.failed, it)
			case failed, q.limits().full(it.Message):
				err = ErrTransactionFull(q, q.sealed)
			default:
				r.items = beginEnqueue(r.items, now, &it)
				r.items[len(r.items)-1].Item.ID = 0 // it gets its place behind messages published meanwhile
			}
		})
		if gone && needsMember(it) {
			err = ErrMemberLeft
		}
		if err != nil {
			r.Release()
			return Reservation{}, err
		}
	}
	return r, nil
}

// Release gives the room back.
func (r Reservation) Release() {
	for i := range r.items {
		p := &r.items[i]
		QueueOf(p.Queue).do(func(q *Queue, _ int64) { q.log.Owner.EndEnqueue(&p.Item) })
	}
	for _, it := range r.failed {
		it.Queue.do(func(q *Queue, _ int64) { q.limits().removeInFlight(0, 0) })
	}
}

// Commit puts the messages into their queues.
func (r Reservation) Commit() {
	for i := range r.items {
		p := &r.items[i]
		QueueOf(p.Queue).do(func(q *Queue, now int64) {
			q.log.Owner.EndEnqueue(&p.Item)
			q.Items().Enqueue(now, &p.Item)
		})
	}
	for _, it := range r.failed {
		it.Queue.do(func(q *Queue, _ int64) {
			q.limits().removeInFlight(0, 0)
			q.DeadLetters().keep(it.Message, it.QoS, queue.FilterFailed)
		})
	}
}

// Span is queue.Queue.Span; false if the queue is gone.
func (q *Queue) Span() (oldest, next uint64, exists bool) {
	exists = q.do(func(q *Queue, _ int64) { oldest, next = q.Items().Span() })
	return oldest, next, exists
}

// Put sends a request that adds messages to a transient queue, whatever its limits. Each has the QoS and the flags that delivery returns.
func (q *Queue) Put(delivery func(*message.Message) uint8, messages ...*message.Message) {
	q.later(func(q *Queue, now int64) {
		for _, m := range messages {
			q.Items().Enqueue(now, new(record.NewItem(m, delivery(m))))
		}
	})
}
