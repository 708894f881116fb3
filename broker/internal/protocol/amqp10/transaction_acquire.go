package amqp10

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// Deliveries that are acquired in a transaction. 4 §4.4.3
//
// A flow with a txn-id lets its link acquire in that transaction: each delivery that the link begins to send from then on
// is the transaction's, until another flow changes that or the transaction is discharged. The link's credit is not
// affected: the rest of it is for deliveries in no transaction. A commit leaves deliveries without an outcome in the
// transaction with the link; a rollback returns all of them to their queues, with or without one.
//
// The hub considers a delivery to a link that is sent settled deliveries finished. While such a link acquires in a
// transaction, its consumer keeps them, and the commit accepts them with the rest.

// acquisition is the set of deliveries that a link acquires in a transaction.
type acquisition struct {
	transaction *transaction
	link        *outgoing
	state       frame.State // of the link's transfers
	properties  frame.Map   // of the link's flows

	sent  []hub.Range // guarded by session.mu; deliveries by their wide ids, in order, with those that were settled since
	kept  []hub.Range // guarded by session.mu; deliveries that were sent settled, by their tags of the hub
	count int         // guarded by session.mu; how many in all
}

// maxAcquired is how many deliveries one session may have acquired in transactions.
const maxAcquired = maxRetired

// acquisition returns that of a link in the transaction, and creates it if there is none.
func (t *transaction) acquisition(l *outgoing) *acquisition {
	for _, a := range t.acquisitions {
		if a.link == l {
			return a
		}
	}
	id := []byte(t.id)
	a := &acquisition{transaction: t, link: l, state: (&frame.TransactionalState{TxnID: id}).State(),
		properties: frame.AppendBinary(frame.AppendSymbol(nil, transactionProperty), id)}
	t.acquisitions = append(t.acquisitions, a)
	l.session.acquisitions = append(l.session.acquisitions, a)
	return a
}

// enroll reads from the properties of a flow in which transaction the link acquires from now on. Without properties nothing
// changes; with properties but no txn-id the link acquires in none. 4 §4.4.3
func (l *outgoing) enroll(properties frame.Map) *fault.Error {
	if properties == nil {
		return nil
	}
	v, ok := properties.Lookup(transactionProperty)
	if !ok || v.IsNull() {
		l.acquire(nil)
		return nil
	}
	id, _ := v.Bytes()
	t := l.session.conn.transactions.byID[string(id)]
	switch {
	case v.Kind() != frame.KindBinary || v.Described(): // 4 §4.5.4
		return fault.Link(frame.InvalidField, "property %s of a flow must be a binary", transactionProperty)
	case l.browses:
		return fault.Link(frame.NotImplemented, "a link that is shown copies acquires nothing, in a transaction or outside")
	case l.answering:
		return fault.Link(frame.NotImplemented, "answers of %s cannot be acquired in a transaction", address.ManagementAddress)
	case t == nil:
		return unknownTransaction(id)
	case t.failed != nil && l.settled: // their outcomes could not be determined
		return t.failed
	}
	l.acquire(t.acquisition(l))
	return nil
}

// acquire sets the transaction in which the link acquires from now on; nil for none. The reader calls it.
func (l *outgoing) acquire(a *acquisition) {
	s, was := l.session, l.acquires
	if was == a {
		return
	}
	set := func() {
		s.mu.Lock()
		l.acquires = a
		s.mu.Unlock()
	}
	if !l.settled || was != nil && a != nil {
		set()
		return
	}
	if !l.hub.Keep(a != nil, set) { // the queue is gone
		set()
	}
	if a == nil {
		l.hub.Settle(queue.Accept, l.unkeep()...)
	}
}

// unkeep takes out the tags of kept deliveries of a link that wait for the peer's window: they will be sent settled, in no
// transaction.
func (l *outgoing) unkeep() (tags []hub.Range) {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.waiting {
		if w := &s.waiting[i]; w.link == l && !w.begun && w.delivery.Tag != 0 {
			tags = append(tags, hub.Range{From: w.delivery.Tag, To: w.delivery.Tag})
			w.delivery.Tag = 0
		}
	}
	return tags
}

// acquired notes a delivery that is begun, which has the newest id; the lock is held.
func (s *session) acquired(w *undelivered) {
	a := w.link.acquires
	if a == nil {
		return
	}
	if _, again := w.link.resuming[w.delivery.Tag]; again {
		return
	}
	id, tag := w.id, w.delivery.Tag
	switch {
	case !w.link.settled:
		a.sent = unacked.AppendRange(a.sent, hub.Range{From: id, To: id})
	case tag == 0: // the hub was done with it before
		return
	default:
		a.kept = unacked.AppendRange(a.kept, hub.Range{From: tag, To: tag})
	}
	w.acquired = a
	a.count++
	s.acquiredCount++
}

// state is that of the transfers of a delivery.
func (w *undelivered) state() (s frame.State) {
	if w.acquired != nil {
		s = w.acquired.state
	}
	return s
}

// each calls fn for the deliveries of the acquisition in a range of wide ids that are not settled; session.mu is held.
func (a *acquisition) each(from, to uint64, fn func(l *outgoing, id, tag uint64)) {
	at, _ := slices.BinarySearchFunc(a.sent, from, func(r hub.Range, id uint64) int { return cmp.Compare(r.To, id) })
	for ; at < len(a.sent) && a.sent[at].From <= to; at++ {
		r := a.sent[at]
		a.link.session.unsettled.Each(max(r.From, from), min(r.To, to), fn)
	}
}

// acquiredOutside returns an acquisition in another transaction than t that has deliveries of a range without an outcome; nil for none.
func (s *session) acquiredOutside(t *transaction, first, last uint32) (found *acquisition) {
	if len(s.acquisitions) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to := s.unsettled.Widen(first), s.unsettled.Widen(last)
	for _, a := range s.acquisitions {
		if found == nil && a.transaction != t {
			a.each(from, to, func(_ *outgoing, id, _ uint64) {
				if s.retiring[id] == nil {
					found = a
				}
			})
		}
	}
	return found
}

// settledOutside rolls back the transactions that acquired deliveries of a range, whose outcome had to come in the same
// transaction. 4 §4.4.4
func (s *session) settledOutside(first, last uint32) {
	for a := s.acquiredOutside(nil, first, last); a != nil; a = s.acquiredOutside(nil, first, last) {
		if t := a.transaction; t.failed == nil {
			t.fail(rollbackError("a delivery that was acquired in the transaction was given an outcome outside of it"))
		} else {
			t.rollback()
		}
	}
}

// eachAcquisition calls fn for each acquisition of the transaction, with the session of its link locked.
func (t *transaction) eachAcquisition(fn func(*session, *acquisition)) {
	for _, a := range t.acquisitions {
		func() {
			a.link.session.mu.Lock()
			defer a.link.session.mu.Unlock()
			fn(a.link.session, a)
		}()
	}
}

// unretired returns the deliveries that the transaction has acquired and that have no outcome in it. It marks those that
// have one.
func (t *transaction) unretired() (list []*retirement) {
	t.eachAcquisition(func(s *session, a *acquisition) {
		a.each(0, s.unsettled.Next(), func(l *outgoing, id, tag uint64) {
			r := s.retiring[id]
			if r == nil {
				r = &retirement{transaction: t, link: l, id: id, tag: tag}
				list = append(list, r)
			}
			r.acquired = true
		})
	})
	return list
}

// kept returns the settlements of deliveries that were sent settled.
func (t *transaction) kept(o queue.Outcome) (all []hub.Settlement) {
	t.eachAcquisition(func(_ *session, a *acquisition) {
		if len(a.kept) > 0 {
			all = append(all, hub.Settlement{Consumer: a.link.hub, Outcome: o, Ranges: a.kept})
		}
	})
	return all
}

// releaseAcquired forgets the transaction's acquired deliveries. One that was sent in part is sent to its end, in no
// transaction.
func (t *transaction) releaseAcquired() {
	t.eachAcquisition(func(s *session, a *acquisition) {
		s.acquiredCount -= a.count
		a.sent, a.kept, a.count = nil, nil, 0
		if len(s.waiting) > 0 && s.waiting[0].acquired == a {
			s.waiting[0].acquired = nil
		}
	})
}

// abort ends deliveries that were sent in part: the aborting transfer is sent when the peer's window allows it. That
// settles them. 4 §4.4.3, 2 §2.7.5
func (t *transaction) abort(list []*retirement) {
	t.eachAcquisition(func(s *session, a *acquisition) {
		if len(s.waiting) > 0 && s.waiting[0].acquired == a {
			w := &s.waiting[0]
			w.aborts = t
			for _, r := range list {
				r.settled = r.settled || r.link == w.link && r.id == w.id
			}
		}
	})
}

// aborting reports whether a delivery of the transaction is still to be aborted.
func (t *transaction) aborting() (yes bool) {
	t.eachAcquisition(func(s *session, _ *acquisition) {
		yes = yes || len(s.waiting) > 0 && s.waiting[0].aborts == t
	})
	return yes
}

// disenroll lets the links that acquire in the transaction do so in none. 4 §4.4.3
func (t *transaction) disenroll() {
	for _, a := range t.acquisitions {
		if a.link.acquires == a {
			a.link.acquire(nil)
		}
	}
}

// isOpen reports whether the link has deliveries that it has acquired.
func (a *acquisition) isOpen() (open bool) {
	s := a.link.session
	s.mu.Lock()
	defer s.mu.Unlock()
	a.each(0, s.unsettled.Next(), func(*outgoing, uint64, uint64) { open = true })
	return open || len(a.kept) > 0
}

// overAcquired reports whether the session has acquired more in transactions than it may.
func (s *session) overAcquired() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acquiredCount > maxAcquired
}

// limitAcquired rolls back transactions in which the session has acquired too much.
func (s *session) limitAcquired() {
	for _, a := range slices.Clone(s.acquisitions) {
		if !s.overAcquired() {
			return
		}
		a.transaction.fail(rollbackError("more than %d deliveries of the session are acquired in transactions", maxAcquired))
	}
}

// pendingRollback is the answer to a rollback, which comes when deliveries that were sent in part are aborted. 4 §4.4.3
type pendingRollback struct {
	transaction *transaction
	id          uint32
	settled     bool
}

// answerRollbacks responds to the rollbacks that no longer wait for an aborted delivery.
func (ts *transactions) answerRollbacks() {
	ts.rollbacks = slices.DeleteFunc(ts.rollbacks, func(a pendingRollback) bool {
		if a.transaction.aborting() {
			return false
		}
		a.transaction.owner.outcome(a.id, a.settled, frame.Accepted)
		return true
	})
	if len(ts.rollbacks) == 0 {
		ts.rollbacks = nil
	}
}
