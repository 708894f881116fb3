package amqp10

import (
	"encoding/binary"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
)

// A coordinator link declares and discharges transactions: the messages on it are requests to do so. 4 §4.5

// coordinatorCapabilities are the capabilities of coordinators. 4 §4.5.7
var coordinatorCapabilities = []string{frame.LocalTransactions, frame.MultiTxnsPerSession, frame.MultiSessionsPerTxn}

// attachCoordinator attaches a link that controls transactions.
func (l *incoming) attachCoordinator(a *frame.Attach) error {
	l.node.Kind = address.Coordinator
	l.rejects = a.Source == nil || len(a.Source.Outcomes) == 0 || slices.Contains(a.Source.Outcomes, "amqp:rejected:list")
	reply := l.reply(a)
	reply.Coordinator = &frame.Coordinator{Capabilities: coordinatorCapabilities}
	return l.attach(&reply)
}

// coordinate handles the request in the scanned message.
func (l *incoming) coordinate(id uint32, settled bool) error {
	l.session.conn.submit() // earlier messages must be published first
	v := l.session.conn.scan.Sections.Body.Value()
	switch v.Type() {
	case frame.CodeDeclare:
		return l.declare(id, settled, v)
	case frame.CodeDischarge:
		return l.discharge(id, settled, v)
	}
	return fault.Link(frame.NotAllowed, "a message to a coordinator must be an amqp-value with a declare or a discharge")
}

// declare begins a transaction. 4 §4.2
func (l *incoming) declare(id uint32, settled bool, v frame.Value) error {
	s := l.session
	var d frame.Declare
	if err := d.Decode(v); err != nil {
		return err
	}
	switch {
	case settled:
		return fault.Link(frame.NotAllowed, "a declare must not be settled: its outcome has the txn-id")
	case !d.GlobalID.IsNull():
		return l.refuseRequest(id, settled, fault.Link(frame.NotImplemented, "transactions with a global-id are not served, only local ones"))
	case s.declared >= maxTransactions:
		return l.refuseRequest(id, settled, fault.Link(frame.ResourceLimitExceeded, "the session has %d transactions, as many as it may: discharge one first", s.declared))
	}
	if err := s.conn.Account().Take(transactionBytes, "a transaction"); err != nil {
		return l.refuseRequest(id, settled, fault.From(err))
	}
	ts := &s.conn.transactions
	ts.last++
	t := &transaction{id: string(binary.BigEndian.AppendUint64(nil, ts.last)), owner: l, since: s.conn.endpoint.Seconds()}
	if !s.conn.awaitsToken() {
		t.publisher = s.conn.newPublisher(nil)
	}
	if ts.byID == nil {
		ts.byID = make(map[string]*transaction)
	}
	ts.byID[t.id] = t
	s.declared++
	ts.oldest.CompareAndSwap(0, t.since+1)
	l.outcome(id, settled, (&frame.Declared{TxnID: []byte(t.id)}).State())
	return nil
}

// discharge ends a transaction. 4 §4.3
func (l *incoming) discharge(id uint32, settled bool, v frame.Value) error {
	var d frame.Discharge
	if err := d.Decode(v); err != nil {
		return err
	}
	ts := &l.session.conn.transactions
	t := ts.byID[string(d.TxnID)]
	if t == nil || t.owner != l {
		return l.refuseRequest(id, settled, unknownTransaction(d.TxnID))
	}
	if !d.Fail && l.session.conn.isPosting(t.id) { // 4 §4.4.1
		return rollbackError("the transaction was discharged before all transfers of a delivery in it had come")
	}
	t.disenroll() // 4 §4.4.3
	for _, a := range t.acquisitions {
		a.link.session.limitAcquired()
	}
	defer ts.remove(t)
	switch {
	case d.Fail, l.session.conn.awaitsToken(): // then it is empty
		if t.rollback(); t.aborting() {
			ts.rollbacks = append(ts.rollbacks, pendingRollback{transaction: t, id: id, settled: settled})
			return nil
		}
	case t.failed != nil:
		t.rollback() // of deliveries acquired since
		return l.refuseRequest(id, settled, t.failed)
	default:
		if err := t.commit(); err != nil {
			return l.refuseRequest(id, settled, commitError(err))
		}
	}
	l.outcome(id, settled, frame.Accepted)
	return nil
}

// refuseRequest reports why a request failed: with the outcome rejected, or by detaching the link if its source does not
// take that outcome. 4 §4.3
func (l *incoming) refuseRequest(id uint32, settled bool, e *fault.Error) error {
	if settled || !l.rejects || e.Scope != frame.ScopeLink {
		return e
	}
	l.session.sendOutcome(id, l.second, outcome.Rejected(e))
	return nil
}

// outcome sends the outcome of a request.
func (l *incoming) outcome(id uint32, settled bool, state frame.State) {
	if !settled {
		l.session.sendOutcome(id, l.second, state)
	}
}
