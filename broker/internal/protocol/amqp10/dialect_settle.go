package amqp10

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// In the dialect a delivery is settled by its token, and the broker confirms the outcome when the queue has made it durable.

// A lockBatch has changes for one queue, each with its delivery.
type lockBatch struct {
	changes   []hub.LockChange
	answers   []lockAnswer
	annotated int64 // see hub.Work.AdmitAnnotations
}

type lockAnswer struct {
	id      uint32
	awaited bool
	state   frame.State // that confirms the change
}

// settleLocked handles the disposition of a receiver that speaks the dialect.
func (s *session) settleLocked(p *frame.Disposition, last uint32) error {
	state, transaction := p.State, []byte(nil)
	if state.Code == frame.CodeTransactionalState {
		var ts frame.TransactionalState
		if err := ts.Decode(state); err != nil {
			return err
		}
		state, transaction = ts.Outcome, slices.Concat([]byte{}, ts.TxnID)
	}
	if !p.Settled && !state.IsOutcome() {
		return nil
	}
	refuse := func(first, last uint32, e *fault.Error) {
		if t := s.conn.transactions.byID[string(transaction)]; t != nil {
			t.fail(rollbackError("a settlement of the transaction was refused: %s", e.Text))
		}
		if !p.Settled {
			s.sendSettlement(first, last, outcome.Rejected(e))
		}
	}
	wish := settlementWish{state: state}
	next := p.First // the ids before it have their answers
	for _, id := range s.lockedBetween(p.First, last) {
		if id != next {
			refuse(next, id-1, servicebus.ErrMessageLockLost)
		}
		if err := s.settleOne(id, &wish, transaction, !p.Settled); err != nil {
			refuse(id, id, servicebus.Fault(err))
		}
		next = id + 1
	}
	if int32(last-next) >= 0 {
		refuse(next, last, servicebus.ErrMessageLockLost)
	}
	return nil
}

// A settlementWish is the state that one disposition gives to many deliveries. They share the change that is made of it, since a copy of its
// properties for each delivery could take gigabytes.
type settlementWish struct {
	state   frame.State
	changes map[*servicebus.Source]wishedChange
}

type wishedChange struct {
	change       hub.LockChange
	confirmation frame.State
	err          error
}

// changeFor is servicebus.Source.Change.
func (w *settlementWish) changeFor(source *servicebus.Source) (hub.LockChange, frame.State, error) {
	if w.state.Code == frame.CodeAccepted { // the usual state needs no map
		return source.Change(w.state)
	}
	c, isKnown := w.changes[source]
	if !isKnown {
		c.change, c.confirmation, c.err = source.Change(w.state)
		if w.changes == nil {
			w.changes = make(map[*servicebus.Source]wishedChange)
		}
		w.changes[source] = c
	}
	return c.change, c.confirmation, c.err
}

// settleOne adds the change of a delivery to the next flush, or to a transaction unless that is nil. After an error it is still locked.
func (s *session) settleOne(id uint32, wish *settlementWish, transaction []byte, awaited bool) error {
	s.mu.Lock()
	ds := s.locked
	d, ok := ds.byID.Get(id)
	s.mu.Unlock()
	if !ok {
		return servicebus.ErrMessageLockLost
	}
	change, confirmation, err := wish.changeFor(d.source)
	if change.Token = d.token; err != nil {
		return err
	}
	if transaction != nil { // the delivery stays until the commit, since the peer may settle it anew after a rollback
		err := s.conn.inTransaction(transaction, func(t *servicebus.Transaction) error {
			t.Settle(d.source, change)
			t.AfterCommit(0, func() error {
				s.forgetToken(id)
				return nil
			})
			return nil
		})
		if err == nil && awaited {
			s.sendSettlement(id, id, (&frame.TransactionalState{TxnID: transaction, Outcome: confirmation}).State())
		}
		return err
	}
	annotated, err := d.source.Queue.Work().AdmitAnnotations(change)
	if err != nil {
		return err
	}
	if s.forgetToken(id); ds.batches == nil {
		ds.batches = make(map[*servicebus.Source]*lockBatch)
	}
	b := ds.batches[d.source]
	if b == nil {
		b = new(lockBatch)
		ds.batches[d.source] = b
	}
	b.changes, b.answers = append(b.changes, change), append(b.answers, lockAnswer{id, awaited, confirmation})
	b.annotated += annotated
	s.settlesLocks = true
	s.touch()
	return nil
}

func (s *session) sendSettlement(first, last uint32, state frame.State) {
	s.conn.Out.Append(func(dst []byte) []byte { return s.appendSettlement(dst, first, last, state) })
}

func (s *session) appendSettlement(dst []byte, first, last uint32, state frame.State) []byte {
	p := frame.Disposition{Role: frame.Sender, First: first, Last: frame.Some(last), Settled: true, State: state, Batchable: true} // see servicebus.Whole
	dst, _ = frame.AppendDisposition(dst, s.channel, &p, s.conn.maxSent)                                                           // it fits into the smallest frame
	return dst
}

// flushLocked hands the changes since the last flush to their queues.
func (s *session) flushLocked() {
	s.settlesLocks = false
	for source, b := range s.locked.batches {
		source.Queue.Work().StartSettle(b.changes, func(lost func(int) bool, err error) {
			defer crash.ContainCallback(s.conn)
			source.Queue.Work().ReleaseAnnotations(b.annotated)
			s.answerSettlements(source, b.answers, lost, err)
		})
	}
	clear(s.locked.batches)
}

// answerSettlements sends the results of a batch. The hub calls it.
func (s *session) answerSettlements(source *servicebus.Source, answers []lockAnswer, lost func(int) bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.conn.Out.Append(func(dst []byte) []byte {
		for i, a := range answers {
			if err != nil {
				a.state = outcome.Rejected(servicebus.Fault(err))
			} else if lost(i) {
				a.state = outcome.Rejected(source.ErrLockLost())
			}
			if a.awaited {
				dst = s.appendSettlement(dst, a.id, a.id, a.state)
			}
		}
		return dst
	})
}

// inTransaction calls a function with the dialect's part of a transaction, and counts what it adds.
func (c *connection) inTransaction(id []byte, add func(*servicebus.Transaction) error) error {
	t := c.transactions.byID[string(id)]
	switch {
	case t == nil:
		return unknownTransaction(id)
	case t.failed != nil:
		return t.failed
	case t.entities == nil:
		t.entities = new(servicebus.Transaction)
	}
	part := t.entities
	before := part.Bytes()
	if err := add(part); err != nil {
		return err
	}
	if t.countOutcomes(part.Bytes() - before); t.failed == nil {
		t.grow(part.Bytes() - before)
	}
	if t.failed != nil {
		return t.failed
	}
	return nil
}
