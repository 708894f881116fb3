package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
)

// A transaction holds messages, which are not visible before it is committed, and outcomes of deliveries, which have no
// effect before: until then the deliveries stay with their links. The hub commits both as a whole. Acquired deliveries are
// with their link at once, and back in their queue after a rollback. Part 4 of the standard.
//
// Transactions belong to the connection. A coordinator link of any of its sessions declares and discharges them, and every
// link of the connection may take part.

// transaction is one that was declared and not discharged. The reader owns it.
type transaction struct {
	id        string
	owner     *incoming // the coordinator link that declared it
	since     uint32    // second of the endpoint in which it was declared
	publisher *hub.Publisher
	retired   []*retirement
	posted    int64        // bytes of messages, as the publisher counts them
	held      int64        // bytes in all, which owner.session.held counts too
	outcomes  int64        // bytes in the connection's account for retired
	failed    *fault.Error // it was rolled back: its discharge reports that

	entities     *servicebus.Transaction // nil except in the dialect
	acquisitions []*acquisition          // of each link that acquires in it, or did; they stay until it is discharged
}

const (
	// maxTransactions is how many the coordinator links of one session may have open.
	maxTransactions = 64
	// maxRetired is how many deliveries of one session may have outcomes in transactions. A separate limit bounds acquired
	// ones.
	maxRetired = 100_000
	// transactionProperty of a flow asks for deliveries that are acquired in a transaction. 4 §4.4.3
	transactionProperty = "txn-id"
)

// transactions are those of a connection, by id.
type transactions struct {
	byID      map[string]*transaction // nil while there was none; owned by the reader
	last      uint64                  // the newest id
	posting   bool                    // the message at hand is part of one; owned by the reader
	rollbacks []pendingRollback       // rollbacks that are not answered yet; owned by the reader
	oldest    atomic.Uint32           // no open one was declared before this second, counted from one; zero when there is none
}

// overdue reports whether a transaction may be open for too long, in milliseconds; zero is for ever. Any goroutine may call it.
func (ts *transactions) overdue(now uint32, limit int64) bool {
	oldest := ts.oldest.Load()
	return oldest != 0 && limit > 0 && int64(now-(oldest-1))*1000 >= limit
}

// expire rolls back the transactions that are open for too long.
func (ts *transactions) expire(now uint32, limit int64) {
	if !ts.overdue(now, limit) {
		return
	}
	oldest := uint32(0)
	for _, t := range ts.byID {
		switch {
		case t.failed != nil:
		case int64(now-t.since)*1000 >= limit:
			t.fail(fault.Link(frame.TransactionTimeout, "the transaction was not discharged within %d ms", limit))
		case oldest == 0 || t.since+1 < oldest:
			oldest = t.since + 1
		}
	}
	ts.oldest.Store(oldest)
}

// remove forgets a transaction that has ended.
func (ts *transactions) remove(t *transaction) {
	for _, a := range t.acquisitions {
		s := a.link.session
		if s.acquisitions = slices.DeleteFunc(s.acquisitions, func(o *acquisition) bool { return o == a }); len(s.acquisitions) == 0 {
			s.acquisitions = nil
		}
	}
	delete(ts.byID, t.id)
	t.owner.session.declared--
	t.owner.session.conn.Account().Add(-transactionBytes)
	if len(ts.byID) == 0 {
		ts.oldest.Store(0)
	}
}

// leave rolls back the transactions of a coordinator link that ends. 4 §4.3
func (ts *transactions) leave(l *incoming) {
	ts.rollbacks = slices.DeleteFunc(ts.rollbacks, func(a pendingRollback) bool { return a.transaction.owner == l })
	for _, t := range ts.byID {
		if t.owner == l {
			t.disenroll()
			t.rollback()
			ts.remove(t)
		}
	}
}

func unknownTransaction(id []byte) *fault.Error {
	return fault.Link(frame.UnknownTransaction, "no transaction of this connection has the txn-id %x: it was never declared, or it is discharged", id)
}

// fail rolls the transaction back for a reason, which its discharge reports. Links that are sent settled deliveries in the
// transaction end: the client could not distinguish further deliveries from those it owns.
func (t *transaction) fail(e *fault.Error) {
	if t.failed != nil {
		return
	}
	t.failed = e
	var muted []*outgoing
	t.eachAcquisition(func(_ *session, a *acquisition) {
		if l := a.link; l.settled && l.acquires == a && !l.gone {
			l.gone, muted = true, append(muted, l)
		}
	})
	t.rollback()
	for _, l := range muted {
		l.session.conn.flush()
		l.leave(terminus.Failed)
		if l.detached = true; !l.session.isClosed() {
			l.sendDetach(e)
		}
	}
}

// grow counts bytes of the transaction, and rolls it back when those of its session hold too much.
func (t *transaction) grow(n int64) {
	s := t.owner.session
	t.held += n
	s.held += n
	if limit := s.conn.Config.Limits.MessageBytes; s.held > limit {
		t.fail(rollbackError("the transactions of the session hold more than %d bytes: commit more often, or raise limits.messageBytes", limit))
	}
}

// countOutcomes counts the memory of outcomes, and rolls the transaction back when there is none.
func (t *transaction) countOutcomes(n int64) {
	if err := t.owner.session.conn.Account().Take(n, "a transaction"); err != nil {
		t.fail(rollbackError("%v", err))
		return
	}
	t.outcomes += n
}

// release forgets the contents of the transaction.
func (t *transaction) release() {
	t.owner.session.held -= t.held
	for _, r := range t.retired {
		s := r.link.session
		if delete(s.retiring, r.id); len(s.retiring) == 0 {
			s.retiring = nil
		}
	}
	t.releaseAcquired()
	if t.publisher != nil {
		t.publisher.Close()
	}
	t.owner.session.conn.Account().Add(-t.outcomes)
	t.publisher, t.retired, t.entities, t.posted, t.held, t.outcomes = nil, nil, nil, 0, 0, 0
}

// rollback forgets the messages and the outcomes. Deliveries stay with their links, except those that the peer has settled,
// and those that the transaction has acquired: they return to their queues as failed. Deliveries acquired after the
// transaction has failed return at the next call.
func (t *transaction) rollback() {
	if t.publisher != nil {
		t.publisher.Rollback()
	}
	back := t.unretired()
	for _, r := range t.retired {
		if r.settled || r.acquired {
			back = append(back, r)
		}
	}
	t.abort(back)
	kept := t.kept(queue.Fail)
	t.release()
	sendSettled(back, failedState) // before they come again
	requeue(back)
	settleAll(kept)
}

// failedState returns the outcome of a delivery that returns to its queue.
func failedState(*retirement) frame.State { return (&frame.Modified{DeliveryFailed: true}).State() }

func settleAll(list []hub.Settlement) {
	for _, st := range list {
		st.Consumer.Settle(st.Outcome, st.Ranges...)
	}
}

// commit lets the transaction take effect as a whole. After an error nothing of it has, and its deliveries are back in
// their queues, unless it is in doubt. Outcomes with annotations follow when the rest is durable.
func (t *transaction) commit() error {
	var plain, annotated []*retirement
	for _, r := range t.retired {
		if len(r.result.annotations) > 0 {
			annotated = append(annotated, r)
		} else {
			plain = append(plain, r)
		}
	}
	publisher, all, acquired, kept := t.publisher, t.retired, t.unretired(), t.kept(queue.Accept)
	entities := t.entities
	locked, err := entities.Prepare()
	if err == nil {
		err = publisher.Commit(slices.Concat(settlements(plain, (*retirement).outcome), kept, locked))
	}
	if err != nil {
		all = append(all, acquired...)
		t.abort(all)
		t.release()
		if !hub.IsInDoubt(err) {
			sendSettled(all, failedState)
		}
		requeue(all)
		for i := range kept {
			kept[i].Outcome = queue.Fail
		}
		settleAll(kept)
		return err
	}
	if err := entities.Finish(); err != nil {
		t.owner.session.conn.Log(slog.LevelWarn, "cannot make a change that follows a commit", "error", err)
	}
	t.release()
	for _, r := range annotated {
		r.link.hub.SettleAnnotated(r.outcome(), hub.Range{From: r.tag, To: r.tag}, r.result.annotations)
	}
	removeUnsettled(all)
	sendSettled(all, func(r *retirement) frame.State { return r.result.state })
	return nil
}

// commitError returns the error for the peer. No outcome says that a transaction is in doubt, so the connection ends then.
func commitError(err error) *fault.Error {
	switch e := fault.From(err); {
	case e.Scope != frame.ScopeLink:
		return e
	case hub.IsInDoubt(err):
		return fault.Connection(frame.ConnectionForced, "the transaction may or may not be committed: %s", e.Text)
	default:
		return rollbackError("%s", e.Text)
	}
}

// rollbackError returns the reason why a transaction does not take effect. 4 §4.5.8/rollback
func rollbackError(format string, args ...any) *fault.Error {
	return fault.Link(frame.TransactionRollback, format, args...)
}
