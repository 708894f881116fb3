package shard

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// recordOp writes records and applies them when they are committed. Without records it waits for the entries before it.
type recordOp struct {
	host       *Host // the virtual host that the records name; nil if they name none
	records    []record.Record
	durability journal.Durability // the zero value is journal.Always
	admit      func() error       // may refuse the operation, on the leader's goroutine; nil for none
	done       func(error)        // nil when no caller waits

	// The result of records that begin a session or a producer.
	id       uint64
	session  *Session
	producer *Producer
}

func (o *recordOp) Size() int64 { return 0 }
func (o *recordOp) Abandon()    { o.finish(errcode.ErrClosed) }

func (o *recordOp) finish(err error) {
	if o.done != nil {
		o.done(err)
	}
}

func (o *recordOp) Run(s *Shard, now int64) {
	err := s.CheckLeader()
	if err == nil && o.admit != nil {
		err = o.admit()
	}
	if err != nil {
		o.finish(err)
		return
	}
	for _, rec := range o.records {
		if r, resolves := rec.(*record.Resolve); resolves && s.prepared[r.ID] == nil { // the part was refused
			o.finish(nil)
			return
		}
		o.assignIDOf(s, rec)
		s.writeRecord(now, o.durability, rec)
	}
	if o.done == nil {
		s.OnLazyCommit(o)
	} else {
		s.OnCommit(o)
	}
	s.ProposeIfFull(now)
}

// assignIDOf is assignID for a record that may begin a session or a producer.
func (o *recordOp) assignIDOf(s *Shard, rec record.Record) {
	switch rec := rec.(type) {
	case *record.Session:
		o.assignID(s, &rec.State.QueueID)
	case *record.Producer:
		o.assignID(s, &rec.ID)
	case *record.Owner:
		o.assignID(s, &rec.ID)
	}
}

// assignID replaces an id of zero with a new one, the same in all records of the operation.
func (o *recordOp) assignID(s *Shard, id *uint64) {
	if *id != 0 {
		return
	}
	if o.id == 0 {
		s.lastID += uint64(len(s.store.shards))
		o.id = s.lastID
	}
	*id = o.id
}

func (o *recordOp) Commit(s *Shard, now int64, index uint64) {
	for _, rec := range o.records {
		s.applyProposed(now, index, o.host, rec)
	}
	if o.id != 0 {
		o.session, o.producer = s.sessionWith(o.id), s.producers[o.id]
	}
	o.finish(nil)
}

func (o *recordOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) {
		o.Run(s, s.store.Now())
		return
	}
	o.finish(unavailable(err))
}

// writeRecord appends a record to the entry that is being built, and returns its offset.
func (s *Shard) writeRecord(now int64, d journal.Durability, rec record.Record) uint32 {
	entry, at := s.Write(now, d)
	*entry = record.Append(*entry, rec)
	s.checkLevel(rec, (*entry)[at:])
	return at
}

// send posts records. The channel gets the outcome, also when the store stops.
func (s *Shard) send(h *Host, records ...record.Record) <-chan error {
	return s.sendOp(&recordOp{host: h, records: records})
}

func (s *Shard) sendOp(o *recordOp) <-chan error {
	done := make(chan error, 1)
	o.done = func(err error) { done <- err }
	s.Post(o)
	return done
}

// flush waits for the records written so far, and fails if the shard was deposed since a term.
func (s *Shard) flush(term uint64) <-chan error {
	return s.sendOp(&recordOp{admit: func() error {
		if s.term != term {
			return unavailable(ErrUnknownOutcome)
		}
		return nil
	}})
}

// await waits for the outcome of send. If ctx ends before, the records may still be committed.
func await(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
