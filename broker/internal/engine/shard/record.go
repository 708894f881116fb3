package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A RecordOp writes records, and applies them when they are committed. Without records it waits for the entries before it.
type RecordOp struct {
	Host       *state.Host        // the virtual host that the records name; nil if they name none
	Records    []record.Record    // of which those that begin a session or a producer get their id here
	Durability journal.Durability // the zero value is journal.Always
	Admit      func() error       // may refuse the operation, on the leader's goroutine; nil for none
	Done       func(error)        // called on the shard's goroutine; nil when no caller waits
	// Stores lets the log refuse the records like messages. Otherwise they are written again after such a refusal.
	Stores bool
	// Observed is for the request of a node. Its records are applied as if another leader wrote them, so that the observers of this
	// node learn of them too.
	Observed bool

	// The result of records that begin a session or a producer.
	Session  *state.Session
	Producer *state.Producer
	id       uint64
}

// Size returns zero: callers wait for their records, or have few.
func (o *RecordOp) Size() int64 { return 0 }

// Abandon fails the operation, as the shard stops.
func (o *RecordOp) Abandon() { o.finish(errcode.ErrClosed) }

func (o *RecordOp) finish(err error) {
	if o.Done != nil {
		o.Done(err)
	}
}

// Run writes the records.
func (o *RecordOp) Run(s *Shard, now int64) {
	err := s.CheckLeader()
	if err == nil && o.Admit != nil {
		err = o.Admit()
	}
	if err != nil {
		o.finish(err)
		return
	}
	for _, rec := range o.Records {
		if r, resolves := rec.(*record.Resolve); resolves && s.Replica.Transactions.Prepared[r.ID] == nil { // the part was refused
			o.finish(nil)
			return
		}
		o.write(s, now, rec)
	}
	if o.Stores {
		s.SetHasMessages()
	}
	if o.Done == nil {
		s.OnLazyCommit(o)
	} else {
		s.OnCommit(o)
	}
	if !o.Observed { // otherwise the service proposes the entry, with the watermark of the request
		s.ProposeIfFull(now)
	}
}

func (o *RecordOp) write(s *Shard, now int64, rec record.Record) {
	switch rec := rec.(type) {
	case *record.Session:
		o.assignID(s, &rec.State.QueueID)
	case *record.Producer:
		o.assignID(s, &rec.ID)
	case *record.Owner:
		o.assignID(s, &rec.ID)
	}
	at := s.WriteRecord(now, o.Durability, rec)
	if r, retains := rec.(*record.Retain); retains {
		r.Offset = at
	}
}

// assignID replaces an id of zero with a new id, the same in all records of the operation.
func (o *RecordOp) assignID(s *Shard, id *uint64) {
	if *id != 0 {
		return
	}
	if o.id == 0 {
		o.id = s.Replica.Clients.NewID()
	}
	*id = o.id
}

// Commit applies the records.
func (o *RecordOp) Commit(s *Shard, now int64, index uint64) {
	for _, rec := range o.Records {
		if o.Observed {
			s.Replica.Apply(now, index, rec)
		} else {
			s.Replica.ApplyProposed(now, index, o.Host, rec)
		}
	}
	if o.id != 0 {
		o.Session, o.Producer = s.Replica.Clients.Session(o.id), s.Replica.Clients.Producer(o.id)
	}
	o.finish(nil)
}

// Fail writes the records again if only the messages of their entry were refused.
func (o *RecordOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) && !o.Stores {
		o.Run(s, s.store.Now())
		return
	}
	o.finish(Unavailable(err))
}

// Send posts an operation. The channel gets the outcome, also when the store stops.
func (s *Shard) Send(o *RecordOp) <-chan error {
	done := make(chan error, 1)
	o.Done = func(err error) { done <- err }
	s.Post(o)
	return done
}

// WriteRecord appends a record to the entry that is being built, and returns its offset.
func (s *Shard) WriteRecord(now int64, d journal.Durability, rec record.Record) uint32 {
	entry, at := s.Write(now, d)
	*entry = record.Append(*entry, rec)
	s.checkLevel(rec, (*entry)[at:])
	return at
}

// flush waits for the records written so far, and fails if the shard was deposed since a term.
func (s *Shard) flush(term uint64) <-chan error {
	return s.Send(&RecordOp{Admit: func() error {
		if s.term != term {
			return Unavailable(ErrUnknownOutcome)
		}
		return nil
	}})
}
