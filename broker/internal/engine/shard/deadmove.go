package shard

import (
	"errors"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// In a cluster dead letters move to their queues in a transaction, since each new leader would otherwise publish those again that its
// predecessor has published and not settled. Their own shard is the coordinator. It has no part: the entry with its decision also settles
// them. A part of its own would have to return them as pending dead letters in a rollback, which the records of parts cannot say.

// DecideMove commits the transaction that has prepared dead letters in their queues, and is Sent in the same entry of the log.
// It fails after a deadline, and if the shard has had another leader since it gave the letters out. Taken reports whether the queue has
// handled the letters; otherwise the caller still owes Sent.
func (q DeadLetters) DecideMove(id record.TransactionID, deadline time.Time, letters []deadletter.Letter) (taken bool, err error) {
	o := &decideMoveOp{queue: q, decide: record.Decide{ID: id}, deadline: deadline, letters: letters, done: make(chan error, 1)}
	q.shard.Post(o)
	err = <-o.done
	return o.taken, err
}

type decideMoveOp struct {
	queue    DeadLetters
	decide   record.Decide
	deadline time.Time
	letters  []deadletter.Letter

	taken bool
	done  chan error
}

func (o *decideMoveOp) Size() int64 { return 0 }
func (o *decideMoveOp) Abandon()    { o.done <- errcode.ErrClosed }

// admit checks that no abort precedes the decision. One that was written is not forgotten before the deadline.
func (o *decideMoveOp) admit(s *Shard) error {
	if id := o.decide.ID; s.Replica.Transactions.IsAborted(id) || time.Now().After(o.deadline) || !o.queue.log.Dead.Sent(o.letters) {
		return ErrAborted
	}
	return s.CheckLeader()
}

func (o *decideMoveOp) Run(s *Shard, now int64) {
	s.Propose(now) // an entry without messages is not refused on a full disk
	if err := o.admit(s); err != nil {
		o.done <- err
		return
	}
	s.WriteRecord(now, journal.Always, &o.decide)
	s.OnCommit(o)
	if o.taken = true; !o.queue.log.Closed { // the dead letters of a queue that was deleted meanwhile still arrive
		o.queue.finish(now, o.letters)
		o.queue.Touch()
	}
	s.lastLetters.release(s, o.queue.Queue, o.letters)
	s.Propose(now)
}

func (o *decideMoveOp) Commit(s *Shard, now int64, index uint64) {
	s.Replica.ApplyProposed(now, index, nil, &o.decide)
	o.done <- nil
}

func (o *decideMoveOp) Fail(_ *Shard, err error) {
	if !errors.Is(err, raftgroup.ErrNotLeading) {
		err = errors.Join(err, ErrUnknownOutcome)
	}
	o.done <- Unavailable(err)
}
