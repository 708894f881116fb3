package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Methods of a queue that refuses messages when it is full. Its owner calls them.

// overflows reports whether the queue has no room. Messages on their way count, and so do pending dead letters.
func (q *Queue) overflows() bool {
	n, bytes := q.dead.Waiting()
	if q.state.OnHold() {
		delivered, size := q.unreported()
		n, bytes = n-delivered, bytes-size
	}
	return q.state.Full(q.inFlight+n, q.flightSize+bytes)
}

// full reports whether the queue refuses a message.
func (q *Queue) full(m *message.Message) bool {
	return q.sealed || q.overflows() && !q.state.Replaces(q.valueKey(m))
}

// valueKey returns the key of a message in a last-value queue; zero for none, and for other queues.
func (q *Queue) valueKey(m *message.Message) (key uint64) {
	if q.keySource.Header != "" {
		key, _ = q.host.store.key(q.keySource, m)
	}
	return key
}

// refuse counts a message that the queue has no room for, dead-letters it if the queue is configured so, and returns
// the error for its publisher. The message is kept.
func (q *Queue) refuse(m *message.Message, delivery uint8) error {
	q.host.store.Stats().Refused.Add(1)
	if !q.sealed && q.state.DeadLetterOnReject() && q.deadLetter != nil {
		q.deadLetter.Publish([]deadletter.Letter{{Dead: queue.Dead{Item: record.NewItem(m, delivery), Reason: queue.MaxLen}}})
	}
	return errNoRoom(q, q.sealed)
}

// errNoRoom returns the error for a publisher to a full queue, or to one that is sealed.
func errNoRoom(q *Queue, sealed bool) error {
	if sealed {
		return FullError{errcode.Errorf(errcode.Unavailable, "queue '%s' is being deleted", q.name)}
	}
	return FullError{errcode.Errorf(errcode.Unavailable, "queue '%s' is full", q.name)}
}

// FullError is the error of a queue that has no room.
type FullError struct{ err *errcode.Error }

func (e FullError) Error() string { return e.err.Text }
func (e FullError) Unwrap() error { return e.err }

// addInFlight counts a message that is on its way, so that the check of the next message includes it.
func (q *Queue) addInFlight(key uint64, size uint32) {
	q.inFlight++
	q.flightSize += int64(size)
	q.state.AddPending(key, size)
}

// removeInFlight is the reverse of addInFlight.
func (q *Queue) removeInFlight(key uint64, size uint32) {
	q.inFlight--
	q.flightSize -= int64(size)
	q.state.RemovePending(key, size)
}

// addInFlight counts a message before it is proposed; removeInFlight is the reverse.
func (e Enqueue) addInFlight() {
	e.Queue.addInFlight(e.Queue.valueKey(e.Message), uint32(e.Message.Size()-int(e.Message.HeadSize())))
}
func (e Enqueue) removeInFlight() {
	e.Queue.removeInFlight(e.Queue.valueKey(e.Message), uint32(e.Message.Size()-int(e.Message.HeadSize())))
}

// errFull returns the error of a transaction that publishes to a full queue, or to one that is sealed.
func errFull(q *Queue, sealed bool) error {
	state := "full"
	if sealed {
		state = "being deleted"
	}
	return &noRoomError{q, errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' is %s", q.name, q.host.name, state)}
}

// noRoomError is the error of errFull.
type noRoomError struct {
	queue *Queue
	err   *errcode.Error
}

func (e *noRoomError) Error() string { return e.err.Text }
func (e *noRoomError) Unwrap() error { return e.err }
