package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// limits has the methods by which a queue refuses messages when it is full, and counts its memory in its virtual host's account
// after each step. The queue's owner calls them.
type limits struct{ *Queue }

func (q *Queue) limits() limits { return limits{q} }

// overflows reports whether the queue has no room. Messages on their way count, and with CountsPending so do pending dead letters.
func (q limits) overflows() bool {
	n, bytes := 0, int64(0)
	if q.work != nil && q.work.CountsPending {
		n, bytes = q.log.Dead.Waiting()
	}
	if q.Items().OnHold {
		if v := q.service(); v != nil {
			delivered := v.Unregistered(q.Queue)
			n, bytes = n-delivered, bytes-q.log.BytesOf(delivered)
		}
	}
	return q.Items().Full(int(q.inFlight)+n, q.flightSize+bytes)
}

// full reports whether the queue refuses a message.
func (q limits) full(m *message.Message) bool {
	return q.sealed || q.Items().MayRefuse() && q.refuses(m)
}

// fullFor is full for a message with the flags of a delivery.
func (q limits) fullFor(m *message.Message, delivery uint8) bool {
	return q.full(m) || delivery&record.FlagSparesHead != 0 && q.wouldDrop(m)
}

// wouldDrop reports whether the queue would drop its head for a message, or the last value that has the message's key.
func (q limits) wouldDrop(m *message.Message) bool {
	size := int64(m.Size() - int(m.HeadSize()))
	return q.Items().WouldDrop(int(q.inFlight)+1, q.flightSize+size) || q.Items().LastValues.Replaces(q.valueKey(m))
}

func (q limits) refuses(m *message.Message) bool {
	return q.overflows() && !q.Items().LastValues.Replaces(q.valueKey(m))
}

// valueKey returns the key of a message in a last-value queue; zero for none, and for other queues.
func (q limits) valueKey(m *message.Message) (key uint64) {
	if q.keySource() != nil && q.keySource().Header != "" {
		key, _ = q.host.store.key(*q.keySource(), m)
	}
	return key
}

// refuse counts a message that the queue has no room for, dead-letters it if the queue is configured so, and returns
// the error for its publisher.
func (q limits) refuse(m *message.Message, delivery uint8) error {
	q.host.store.Stats().Refused.Add(1)
	if q.deadLettersRefused() && delivery&record.FlagKept == 0 {
		dead := queue.Dead{Item: record.NewItem(m.Clone(), delivery), Reason: queue.MaxLen}
		q.exchange().Publish([]deadletter.Letter{{Dead: dead}})
	}
	return queue.ErrNoRoom(q.name, q.sealed)
}

// deadLettersRefused reports whether the messages that the queue refuses go to its dead-letter exchange.
func (q limits) deadLettersRefused() bool {
	return !q.sealed && q.Items().Options().Overflow == queue.RejectPublishDeadLetter && q.DeadLetters().exchangeTakes(queue.MaxLen)
}

// addInFlight counts a message that is on its way, so that the check of the next message includes it.
func (q limits) addInFlight(key uint64, size uint32) {
	q.inFlight++
	q.flightSize += int64(size)
	q.Items().AddPending(key, size)
}

// removeInFlight is the reverse of addInFlight.
func (q limits) removeInFlight(key uint64, size uint32) {
	q.inFlight--
	q.flightSize -= int64(size)
	q.Items().LastValues.RemovePending(key, size)
}

// addInFlight counts a message before it is proposed; removeInFlight is the reverse.
func (e Enqueue) addInFlight() {
	e.Queue.limits().addInFlight(e.Queue.limits().valueKey(e.Message), uint32(e.Message.Size()-int(e.Message.HeadSize())))
}
func (e Enqueue) removeInFlight() {
	e.Queue.limits().removeInFlight(e.Queue.limits().valueKey(e.Message), uint32(e.Message.Size()-int(e.Message.HeadSize())))
}

// ErrTransactionFull returns the error of a transaction that publishes to a full queue, or to one that is sealed.
func ErrTransactionFull(q *Queue, sealed bool) error {
	state := "full"
	if sealed {
		state = "being deleted"
	}
	return &TransactionFullError{q, sealed, errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' is %s", q.name, q.host.Name(), state)}
}

// A TransactionFullError is the error of ErrTransactionFull.
type TransactionFullError struct {
	Queue  *Queue
	Sealed bool
	err    *errcode.Error
}

func (e *TransactionFullError) Error() string { return e.err.Text }
func (e *TransactionFullError) Unwrap() error { return e.err }

// backlogUnit is the unit of Queue.backlog, in bytes.
const backlogUnit = 64

// countMemory brings the counts of the queue up to date; its owner calls it.
func (q limits) countMemory() {
	if q.log.Closed { // Dropped has released its counts
		return
	}
	size, transient, index := q.Items().Size(), q.Items().MemoryBytes(), q.Items().IndexBytes()
	if pending := q.log.Dead.Pending(); pending != nil {
		size += pending.Size()
		transient += pending.MemoryBytes()
		index += pending.IndexBytes()
	}
	if set := q.workView().spilled; set != nil {
		index += set.MemoryBytes()
	} else if q.shard == nil { // the size of a message in memory includes its place
		index = 0
	}
	index += q.log.Dead.ReceiptBytes()
	q.setMemory(alarm.Usage{Stored: max(0, size-transient), Transient: transient, Index: index}, q.log.StateBytes())
}

func (q limits) setMemory(u alarm.Usage, states int64) {
	index := uint32(u.Index / backlogUnit)
	q.host.memory.AddStates(states - q.swapStates(states))
	q.host.memory.AddTransient(u.Transient - q.held)
	if q.shard != nil && u.Transient != q.held {
		q.host.store.unlogged.Add(u.Transient - q.held)
	}
	q.host.memory.AddBacklog((int64(index) - int64(q.backlog)) * backlogUnit)
	q.held, q.backlog = u.Transient, index
	backlog(q).count(u)
}

// checkStates returns an error if consumers may not store n more bytes in the queue.
func (q limits) checkStates(n int64, what string) error {
	q.countMemory() // a step may store many times
	return q.host.memory.CheckStates(n, what)
}

// MayAnnotate reports whether there is memory for adding annotations to some items. Only the queue's owner calls it.
func (q *Queue) MayAnnotate(annotations []byte, items uint64) bool {
	return q.limits().checkStates(AnnotationBytes(annotations, int(min(items, uint64(q.Items().Unacked())))), "annotations") == nil
}

// AnnotationBytes estimates how much more memory some items take with annotations.
func AnnotationBytes(annotations []byte, items int) int64 {
	if len(annotations) == 0 {
		return 0
	}
	return int64(items) * int64(len(annotations)+queue.AnnotationOverhead)
}

// manyUnsettled is how many deliveries the consumers of a queue may hold however short memory is. It is more than clients
// acknowledge at a time.
const manyUnsettled = 4096

// unsettledFraction is the part of a backlog's share of memory that the places of its unsettled deliveries may take.
const unsettledFraction = 4

// holdsTooMany reports whether consumers must settle deliveries before they get more. A stored message takes far more memory with a
// consumer than in the backlog.
func (q limits) holdsTooMany() bool {
	n := int64(q.Items().Unacked())
	if n < manyUnsettled || q.Backlog() == nil {
		return false
	}
	return n*queue.UnsettledBytes > q.Backlog().Share()/unsettledFraction || q.shard != nil && q.host.memory.Excess() > 0
}

// throttleInterval is how often a queue checks whether its consumers must still be throttled. They may settle nothing meanwhile.
const throttleInterval = time.Second

// throttle follows a delivery to a consumer.
func (q limits) throttle(c *queue.Consumer) {
	on := q.holdsTooMany()
	if c.Throttle(on); on && !q.throttles {
		q.reviewThrottlesLater()
	}
}

func (q limits) reviewThrottlesLater() {
	q.throttles = true
	crash.AfterFunc(throttleInterval, func() { q.send(localStep(func(_ *Queue, now int64) { q.reviewThrottles(now) }), noWait) })
}

func (q limits) reviewThrottles(now int64) {
	if q.throttles = false; q.holdsTooMany() {
		q.reviewThrottlesLater()
		return
	}
	q.Items().Consumers.Each(func(c *queue.Consumer) { c.Throttle(false) })
	if q.shard == nil || q.active() {
		q.Items().Pump(now)
	}
}

// Sealed reports whether the queue refuses messages because it is being deleted.
func (q *Queue) Sealed() bool { return q.sealed }
