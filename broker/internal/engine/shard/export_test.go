package shard

import (
	"bytes"
	"cmp"
	"errors"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// HungSync is how long an fsync may take before the process ends.
const HungSync = alarm.SyncTimeout

// BreakReplay lets every record panic that has some bytes when it is replayed, until restore is called.
func BreakReplay(at string) (restore func()) {
	state.BeforeReplay = func(data []byte) {
		if bytes.Contains(data, []byte(at)) {
			panic("a bug")
		}
	}
	return func() { state.BeforeReplay = nil }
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
	return q.host.store.ShardFor(q.host.Name(), clientID) == q.shard
}

// CountLive adds to the bytes that the log counts for each item of a queue.
func CountLive(q *Queue, n int64) {
	q.shard.Ask(func(s *Shard) { q.Items().Each(func(it *queue.Item) { s.Group().Entries.AddLive(it.Ref.Index, n) }) })
}

// NewestSegment returns the number of the segment that the log is at.
func NewestSegment(q *Queue) uint64 { return q.host.store.Journal().Newest() }

// during runs an operation and makes a checkpoint before the entry with it is written.
func (s *Shard) during(o commit.Op[*Shard]) error {
	var write func(func(raftgroup.Checkpoint, error))
	s.Ask(func(s *Shard) {
		o.Run(s, s.store.Now())
		write = s.Group().Checkpoints.Capture()
	})
	if write == nil {
		return errors.New("there is nothing to write")
	}
	compactorOf(s.store).Checkpoint(s.AskGroup, write)
	return nil
}

// PrepareSettlement prepares the part of a transaction that settles a delivery, with a checkpoint before the log has it.
func PrepareSettlement(c *Consumer, tag uint64, id record.TransactionID) error {
	s, done := c.queue.shard, make(chan error, 1)
	settle := []Settlement{c.Settlement(queue.Accept, []queue.Range{{From: tag, To: tag}})}
	err := s.during(&PartOp{Part: new(Part), Settle: settle, Prepare: &state.Part{ID: id, Coordinator: s.Number()}, Done: done})
	return errors.Join(err, <-done)
}

// PrepareEnqueue prepares the part of a transaction that brings a message to a queue.
func PrepareEnqueue(q *Queue, m *message.Message, id record.TransactionID) error {
	done := make(chan error, 1)
	part := &Part{Items: []Enqueue{{Message: m, Queue: q, QoS: m.QoS}}}
	q.shard.Post(&PartOp{Part: part, Prepare: &state.Part{ID: id, Coordinator: q.shard.Number()}, Done: done})
	return <-done
}

// MoveDue moves the delayed messages of a key that are due at a time to a queue, with a checkpoint before the log has that.
func MoveDue(q *Queue, key string, at int64) error {
	s, done := q.host.store.ShardFor(q.host.Name(), key), make(chan error, 1)
	var batch []DueMessage
	s.Ask(func(s *Shard) { batch, _ = mover{s}.take(at, true) })
	part := &Part{IsMove: true, Items: []Enqueue{{Message: batch[0].Message, Queue: q, QoS: 1}}, Due: batch[:1]}
	err := s.during(&PartOp{Part: part, Done: done})
	return errors.Join(err, <-done)
}

// Waiting returns how many delayed messages and prepared parts of transactions the shards have.
func Waiting(h *Host) (delayed, prepared int) {
	for _, s := range h.store.shards {
		s.Ask(func(s *Shard) {
			delayed += s.Replica.Delays.Len()
			prepared += len(s.Replica.Transactions.Prepared)
		})
	}
	return delayed, prepared
}

// DelayedSize is how many bytes a delayed message takes in memory.
const DelayedSize = unsafe.Sizeof(state.DelayedEntry{})

// ReplaceState replaces the state of a session's shard by itself, and calls meanwhile when it has restored the session.
func ReplaceState(sess *state.Session, meanwhile func()) {
	h := sess.Queue().Host
	o := h.Observers()
	defer h.Observe(o)
	h.Observe(&state.Observers{SessionObserver: onChange{o.SessionObserver, meanwhile}, ProducerObserver: o.ProducerObserver})
	QueueOf(sess.Queue()).shard.Ask(func(s *Shard) {
		s.Group().Entries.ResetLive()
		must(s.replace(s.Replica.Snapshot()().Pack()))
	})
}

type onChange struct {
	state.SessionObserver
	call func()
}

func (o onChange) SessionChanged(*state.Session, []string) { o.call() }

// FirstConsumer returns the consumer that has joined a queue first.
func FirstConsumer(q *Queue) (c *Consumer) {
	q.do(func(q *Queue, _ int64) {
		q.Items().Consumers.Each(func(k *queue.Consumer) { c = cmp.Or(c, (*Consumer)(k.Owner.(*room))) })
	})
	return c
}

func compactorOf(st *Store) *compaction.Compactor {
	o := compaction.Options{Journal: st.Journal(), Logger: st.Logger()}
	for _, s := range st.shards {
		o.Groups = append(o.Groups, s.AskGroup)
	}
	return compaction.New(o)
}

// Checkpoint makes a checkpoint of every shard.
func Checkpoint(st *Store) { compactorOf(st).CheckpointAll() }
