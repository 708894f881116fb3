package shard

import (
	"bytes"
	"errors"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// HungSync is how long an fsync may take before the process ends.
const HungSync = alarm.SyncTimeout

// BreakReplay lets every record panic that has some bytes when it is replayed, until restore is called.
func BreakReplay(at string) (restore func()) {
	before := applyReplayed
	applyReplayed = func(r *applier, rec record.Record, data []byte) {
		if bytes.Contains(data, []byte(at)) {
			panic("a bug")
		}
		before(r, rec, data)
	}
	return func() { applyReplayed = before }
}

// Spare sets whether the removal of an unused queue is postponed, as after a removal that could not be stored.
func Spare(q *Queue, yes bool) { q.do(func(q *Queue, _ int64) { q.removalPostponed = yes }) }

// Block stops the shard of a queue until resume is called. Then the shard processes the queued operations together.
func Block(q *Queue) (resume func()) {
	blocked, resumed := make(chan struct{}), make(chan struct{})
	go q.shard.Ask(func(*Shard) { // ends with resume
		close(blocked)
		<-resumed
	})
	<-blocked
	return func() { close(resumed) }
}

// HasSession reports whether the session of a client id is in the shard of a queue.
func HasSession(q *Queue, clientID string) bool {
	return q.host.store.ShardFor(q.host.name, clientID) == q.shard
}

// CountLive adds to the bytes that the log counts for each item of a queue.
func CountLive(q *Queue, n int64) {
	q.shard.Ask(func(s *Shard) { q.state.Each(func(it *queue.Item) { s.Group().AddLive(it.Ref.Index, n) }) })
}

// NewestSegment returns the number of the segment that the log is at.
func NewestSegment(q *Queue) uint64 { return q.host.store.Journal().Newest() }

// HostOf returns the virtual host of a queue, and StoreOf the store.
func HostOf(q *Queue) *Host   { return q.host }
func StoreOf(q *Queue) *Store { return q.host.store }

// during runs an operation and makes a checkpoint before the entry with it is written.
func (s *Shard) during(o op) error {
	var write func(func(raftgroup.Checkpoint, error))
	s.Ask(func(s *Shard) {
		o.Run(s, s.store.Now())
		write = s.Group().Capture()
	})
	if write == nil {
		return errors.New("there is nothing to write")
	}
	s.store.compactor.Checkpoint(s.AskGroup, write)
	return nil
}

// PrepareSettlement prepares the part of a transaction that settles a delivery, with a checkpoint before the log has it.
func PrepareSettlement(c *Consumer, tag uint64, id record.TransactionID) error {
	s, done := c.queue.shard, make(chan error, 1)
	part := &Part{Shard: s, Settle: []Settlement{{Consumer: c, Ranges: []Range{{From: tag, To: tag}}}}}
	err := s.during(&partOp{part: part, prepare: &preparedPart{id: id, coordinator: s.number}, done: done})
	return errors.Join(err, <-done)
}

// PrepareEnqueue prepares the part of a transaction that brings a message to a queue.
func PrepareEnqueue(q *Queue, m *message.Message, id record.TransactionID) error {
	done := make(chan error, 1)
	part := &Part{Shard: q.shard, Items: []Enqueue{{Message: m, Queue: q, QoS: m.QoS}}}
	q.shard.Post(&partOp{part: part, prepare: &preparedPart{id: id, coordinator: q.shard.number}, done: done})
	return <-done
}

// Decide decides that a transaction is committed whose coordinator is the shard of a queue.
func Decide(q *Queue, id record.TransactionID) error { return <-q.shard.Decide(id) }

// Resolve ends the part of a transaction in the shard of a queue.
func Resolve(q *Queue, id record.TransactionID, commits bool) error {
	return <-q.shard.Resolve(id, commits)
}

// MoveDue moves the delayed messages of a key that are due at a time to a queue, with a checkpoint before the log has that.
func MoveDue(q *Queue, key string, at int64) error {
	s, done := q.host.store.ShardFor(q.host.name, key), make(chan error, 1)
	var batch []DueMessage
	s.Ask(func(s *Shard) { batch = s.takeDue(at) })
	part := &Part{Shard: s, IsMove: true, Items: []Enqueue{{Message: batch[0].Message, Queue: q, QoS: 1}}, Due: batch[:1]}
	err := s.during(&partOp{part: part, done: done})
	return errors.Join(err, <-done)
}

// Waiting returns how many delayed messages and prepared parts of transactions the shards have.
func Waiting(h *Host) (delayed, prepared int) {
	for _, s := range h.store.shards {
		s.Ask(func(s *Shard) {
			delayed += s.delays.Len()
			prepared += len(s.prepared)
		})
	}
	return delayed, prepared
}

// DelayedSize is how many bytes a delayed message takes in memory.
const DelayedSize = unsafe.Sizeof(delayedEntry{})

// ReplaceState replaces the state of a session's shard by itself, and calls meanwhile when it has restored the session.
func ReplaceState(sess *Session, meanwhile func()) {
	o := sess.host.observers.Load()
	defer sess.host.observers.Store(o)
	sess.host.observers.Store(&observers{onChange{o.SessionObserver, meanwhile}, o.ProducerObserver})
	sess.queue.shard.Ask(func(s *Shard) {
		s.Group().ResetLive()
		must(s.replace(s.snapshot()().Pack()))
	})
}

type onChange struct {
	SessionObserver
	call func()
}

func (o onChange) SessionChanged(*Session, []string) { o.call() }
