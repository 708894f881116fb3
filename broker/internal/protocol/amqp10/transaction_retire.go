package amqp10

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// Outcomes of deliveries in a transaction. 4 §4.4.2

// retirement is the outcome of a delivery in a transaction, or the delivery that it has acquired alone. 4 §4.4.2
type retirement struct {
	transaction *transaction
	link        *outgoing
	id          uint64   // wide, of the session
	tag         uint64   // of the hub's consumer
	result      *verdict // nil without an outcome
	settled     bool     // the peer has settled it: after a rollback it does not know it any more
	acquired    bool     // in the same transaction: a rollback takes it back. 4 §4.4.4
}

func (r *retirement) outcome() queue.Outcome { return r.result.outcomeFor(r.link) }

// retire puts the outcomes of deliveries into a transaction. 4 §4.4.2
func (s *session) retire(p *frame.Disposition, last uint32) error {
	var ts frame.TransactionalState
	if err := ts.Decode(p.State); err != nil {
		return err
	}
	v, err := verdictOf(ownState(ts.Outcome))
	if err != nil {
		return err
	}
	t := s.conn.transactions.byID[string(ts.TxnID)]
	if t == nil {
		s.detachHolders(p.First, last, unknownTransaction(ts.TxnID))
		return nil
	}
	if !v.state.IsOutcome() && !p.Settled {
		return nil // nothing follows from it
	}
	if s.acquiredOutside(t, p.First, last) != nil {
		t.owner.fail(rollbackError("a delivery is acquired in another transaction"))
		return nil
	}
	list := s.unretired(p.First, last)
	if t.failed == nil && !s.enlist(t, &v, list, p.Settled) {
		t.owner.fail(rollbackError("a delivery has an outcome in another transaction already"))
		return nil
	}
	if t.failed != nil && p.Settled { // the rollback came before it
		var back []*retirement
		for i := range list {
			if s.retiring[list[i].id] == nil {
				back = append(back, &list[i])
			}
		}
		requeue(back)
	}
	return nil
}

// unretired returns the deliveries of a range that are not settled, those with an outcome in a transaction included.
func (s *session) unretired(first, last uint32) (list []retirement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsettled.Each(s.unsettled.Widen(first), s.unsettled.Widen(last), func(l *outgoing, id, tag uint64) {
		list = append(list, retirement{link: l, id: id, tag: tag})
	})
	return list
}

// enlist gives deliveries their outcome in a transaction, or replaces an earlier one. It returns false if one of them has
// its outcome in another transaction.
func (s *session) enlist(t *transaction, v *verdict, list []retirement, settled bool) bool {
	for _, d := range list {
		if r := s.retiring[d.id]; r != nil && r.transaction != t {
			return false
		}
	}
	if len(s.retiring)+len(list) > maxRetired {
		t.fail(rollbackError("more than %d deliveries of the session have outcomes in transactions", maxRetired))
		return true
	}
	if s.retiring == nil {
		s.retiring = make(map[uint64]*retirement)
	}
	for _, d := range list {
		if r := s.retiring[d.id]; r != nil {
			r.settled = r.settled || settled
			if v.state.IsOutcome() {
				r.result = v
			}
			continue
		}
		r := &retirement{transaction: t, link: d.link, id: d.id, tag: d.tag, result: v, settled: settled}
		s.retiring[d.id] = r
		t.retired = append(t.retired, r)
	}
	if t.countOutcomes(int64(len(list)*unsettledBytes + len(v.state.Fields))); t.failed == nil {
		t.grow(int64(len(v.state.Fields)))
	}
	return true
}

// detachHolders ends the links to which deliveries of a range came, for a reason.
func (s *session) detachHolders(first, last uint32, e *fault.Error) {
	ended := make(map[*outgoing]bool)
	for _, d := range s.unretired(first, last) {
		if !ended[d.link] {
			ended[d.link] = true
			d.link.fail(e)
		}
	}
}

// outside returns the parts of a range between deliveries that have an outcome in a transaction, for which no other counts
// until it is discharged; settled means that the peer has settled those.
func (s *session) outside(first, last uint32, settled bool) (parts []outcome.IDs) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsettled.Each(s.unsettled.Widen(first), s.unsettled.Widen(last), func(_ *outgoing, wide, _ uint64) {
		r, id := s.retiring[wide], uint32(wide)
		if r == nil {
			return
		}
		if r.settled = r.settled || settled; id != first {
			parts = append(parts, outcome.IDs{First: first, Last: id - 1})
		}
		first = id + 1
	})
	if int32(last-first) >= 0 {
		parts = append(parts, outcome.IDs{First: first, Last: last})
	}
	return parts
}

// abandon rolls back the transactions that have outcomes of a link's deliveries, or have acquired some, which ends: they cannot be
// committed as a whole any more.
func (l *outgoing) abandon() {
	s := l.session
	for _, a := range slices.Clone(s.acquisitions) {
		if a.link == l && a.isOpen() {
			a.transaction.fail(rollbackError("link %q ended before the transaction, in which it has acquired deliveries", l.name))
		}
	}
	for _, r := range s.retiring {
		if r.link == l {
			r.transaction.fail(rollbackError("link %q ended before the transaction, which has outcomes of its deliveries", l.name))
		}
	}
}

// requeue puts deliveries back into their queues.
func requeue(list []*retirement) {
	settleAll(settlements(list, func(*retirement) queue.Outcome { return queue.Fail }))
	removeUnsettled(list)
}

// settlements are deliveries as the hub takes them, in ranges where they lie side by side.
func settlements(list []*retirement, decide func(*retirement) queue.Outcome) (all []hub.Settlement) {
	for _, r := range list {
		o := decide(r)
		if n := len(all); n > 0 && all[n-1].Consumer == r.link.hub && all[n-1].Outcome == o {
			all[n-1].Ranges = unacked.AppendRange(all[n-1].Ranges, hub.Range{From: r.tag, To: r.tag})
			continue
		}
		all = append(all, hub.Settlement{Consumer: r.link.hub, Outcome: o, Ranges: []hub.Range{{From: r.tag, To: r.tag}}})
	}
	return all
}

// removeUnsettled removes deliveries from the unsettled ones.
func removeUnsettled(list []*retirement) {
	for i := 0; i < len(list); {
		s := list[i].link.session
		for ; i < len(list) && list[i].link.session == s; i++ {
			s.take(uint32(list[i].id), uint32(list[i].id))
		}
		clear(s.taken)
		s.resumeFull()
	}
}

// sendSettled settles deliveries that the peer has not settled, in ranges where they lie side by side and have one outcome.
func sendSettled(list []*retirement, state func(*retirement) frame.State) {
	for i := 0; i < len(list); {
		r, n := list[i], 1
		for ; i+n < len(list); n++ {
			if next := list[i+n]; next.link.session != r.link.session || next.id != r.id+uint64(n) || next.result != r.result || next.settled != r.settled {
				break
			}
		}
		i += n
		if r.settled || r.link.session.isClosed() {
			continue
		}
		p := frame.Disposition{Role: frame.Sender, First: uint32(r.id), Last: frame.Some(uint32(r.id) + uint32(n-1)), Settled: true, State: state(r)}
		if !r.link.session.send(&p) { // its annotations do not fit into a frame that the peer takes: it knows them
			p.State = frame.State{}
			r.link.session.send(&p)
		}
	}
}
