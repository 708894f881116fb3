package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
)

// Messages that are sent in a transaction. 4 §4.4.1

// join notes that a delivery is sent in a transaction. All of its transfers name the same one, or none. 4 §4.4.1
func (d *delivery) join(state frame.State) error {
	var ts frame.TransactionalState
	if err := ts.Decode(state); err != nil {
		return err
	}
	if d.transactional && d.transaction != string(ts.TxnID) {
		return fault.Link(frame.InvalidField, "transfers of one delivery name different transactions")
	}
	d.transactional, d.transaction = true, string(ts.TxnID)
	return nil
}

// isPosting reports whether a delivery in a transaction is not complete. 4 §4.4.1
func (c *connection) isPosting(transaction string) bool {
	for _, l := range c.links.incoming.All() {
		if d := &l.delivery; d.begun && d.transactional && d.transaction == transaction {
			return true
		}
	}
	return false
}

// post publishes the scanned message in a transaction, and sends its provisional outcome. A settled message that cannot be
// published fails the transaction, since the client would not learn of it otherwise. 4 §4.4.1
func (l *incoming) post(d *delivery, payload []byte, owned bool) error {
	t := l.session.conn.transactions.byID[d.transaction]
	if t == nil {
		return l.refusePost(d, unknownTransaction([]byte(d.transaction)))
	}
	if t.failed != nil {
		return l.refusePost(d, t.failed)
	}
	l.session.conn.transactions.posting = true
	routed, err := l.publish(t.publisher, payload, owned, 0, nil)
	l.session.conn.transactions.posting = false
	if err != nil {
		l.session.conn.AuditRefusal(err)
		e := fault.From(err)
		if e.Scope == frame.ScopeLink && (d.settled || d.batch) { // a part of the batch may be in the transaction
			t.fail(rollbackError("a message of the transaction was refused: %s", e.Text))
		}
		return l.refusePost(d, e)
	}
	l.session.posted = t.publisher
	l.session.touch()
	if err := t.publisher.Hold(); err != nil {
		t.fail(rollbackError("%s", fault.From(err).Text))
	} else {
		more := t.publisher.HeldBytes() - t.posted
		t.posted += more
		t.grow(more)
	}
	if t.failed != nil {
		return l.refusePost(d, t.failed)
	}
	state := frame.Accepted
	if routed == 0 {
		state = frame.Released
	}
	l.provisional(d, state)
	return nil
}

// refusePost reports that a message is not in its transaction. For a settled message the discharge reports it, or the end
// of the link where there is no transaction.
func (l *incoming) refusePost(d *delivery, e *fault.Error) error {
	if e.Scope != frame.ScopeLink || d.settled && e.Condition == frame.UnknownTransaction {
		return e
	}
	l.provisional(d, outcome.Rejected(e))
	return nil
}

// provisional sends the outcome that a message will have when its transaction is committed.
func (l *incoming) provisional(d *delivery, state frame.State) {
	if !d.settled {
		l.outcome(d.id, d.settled, (&frame.TransactionalState{TxnID: []byte(d.transaction), Outcome: state}).State())
	}
}
