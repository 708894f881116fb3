package amqp10

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Outcomes of deliveries that the peer sent: one disposition has the outcome of a range of delivery-ids. 2 §2.6.12

// pendingOutcome is deliveries whose outcome the peer waits for: tokens of the publisher and delivery-ids that both rise by one.
type pendingOutcome struct {
	token  uint64
	first  uint32
	count  uint32
	second bool // the receiver settles second: the disposition has the outcome alone. 2 §2.8.3

	entry *terminus.Delivery // of a single delivery, whose sender may wait in another session now; nil for others
}

// deliveryIDs are deliveries next to one another.
type deliveryIDs struct {
	first, last uint32
	second      bool
}

// await notes a delivery whose outcome comes with a token.
func (s *session) await(token uint64, id uint32, second bool) {
	if n := len(s.newAwaits); n > 0 {
		a := &s.newAwaits[n-1]
		if a.entry == nil && a.second == second && a.token+uint64(a.count) == token && a.first+a.count == id {
			a.count++
			return
		}
	}
	s.newAwaits = append(s.newAwaits, pendingOutcome{token: token, first: id, count: 1, second: second})
}

// release notes a delivery that went to no queue: the peer gets it back.
func (s *session) release(id uint32, second bool) {
	if n := len(s.unrouted); n > 0 {
		r := &s.unrouted[n-1]
		if r.second == second && r.last+1 == id {
			r.last = id
			return
		}
	}
	s.unrouted = append(s.unrouted, deliveryIDs{first: id, last: id, second: second})
}

// appendReleased writes the outcome of the deliveries that no queue got; mu is held.
func (s *session) appendReleased() {
	if len(s.unrouted) == 0 {
		return
	}
	s.conn.Out.Append(func(dst []byte) []byte {
		for _, r := range s.unrouted {
			dst = s.appendOutcome(dst, r, frame.Released)
		}
		return dst
	})
}

// reject writes at once that a delivery was refused, and why.
func (s *session) reject(id uint32, second bool, e *fault.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.conn.Out.Append(func(dst []byte) []byte { return s.appendRejected(dst, id, second, e) })
	}
}

func (s *session) appendRejected(dst []byte, id uint32, second bool, e *fault.Error) []byte {
	r := frame.Rejected{Error: e.Wire()}
	return s.appendOutcome(dst, deliveryIDs{first: id, last: id, second: second}, r.State())
}

func (s *session) appendOutcome(dst []byte, ids deliveryIDs, state frame.State) []byte {
	p := frame.Disposition{Role: frame.Receiver, First: ids.first, Settled: !ids.second, State: state}
	if ids.last != ids.first {
		p.Last = frame.Some(ids.last)
	}
	dst, _ = frame.AppendDisposition(dst, s.channel, &p, s.conn.maxSent) // it fits into the smallest frame
	return dst
}

// confirm is the publisher's callback: it turns a range of tokens into as few dispositions as there can be.
func (s *session) confirm(c hub.Confirmation) {
	defer crash.ContainCallback(s.conn)
	for _, e := range s.confirmHere(c) { // one session's lock at a time
		e.session.OnOutcome(e.id, e.state)
	}
}

// OnOutcome implements terminus.Session.
func (s *session) OnOutcome(id uint32, state frame.State) {
	s.sendOutcome(deliveryIDs{first: id, last: id, second: true}, state)
}

// movedOutcome is the outcome of a delivery whose link was resumed in another session.
type movedOutcome struct {
	session terminus.Session
	id      uint32
	state   frame.State
}

func (s *session) confirmHere(c hub.Confirmation) (others []movedOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.awaits) == 0 {
		return nil
	}
	write := func(dst []byte) []byte {
		for _, r := range c.Refused {
			dst = s.appendAccepted(dst, r.Token-1, &others)
			dst = s.appendRefused(dst, r, &others)
		}
		return s.appendAccepted(dst, c.UpTo, &others)
	}
	if s.closed {
		write(nil) // remembered deliveries get their outcome all the same
		return others
	}
	s.conn.Out.Append(write)
	return others
}

// appendAccepted accepts the awaited deliveries up to a token; mu is held.
func (s *session) appendAccepted(dst []byte, upTo uint64, others *[]movedOutcome) []byte {
	for len(s.awaits) > 0 && s.awaits[0].token <= upTo {
		a := &s.awaits[0]
		if a.entry != nil {
			dst = s.appendRecorded(dst, upTo, others)
			continue
		}
		n := uint32(min(uint64(a.count), upTo-a.token+1))
		dst = s.appendOutcome(dst, deliveryIDs{first: a.first, last: a.first + n - 1, second: a.second}, frame.Accepted)
		s.popAwaited(n)
	}
	return dst
}

// appendRecorded accepts the remembered deliveries that are awaited next, as one range where they lie side by side; mu is
// held.
func (s *session) appendRecorded(dst []byte, upTo uint64, others *[]movedOutcome) []byte {
	var ids deliveryIDs
	found := false
	for len(s.awaits) > 0 && s.awaits[0].token <= upTo && s.awaits[0].entry != nil {
		id, here := s.decide(s.awaits[0].entry, frame.Accepted, others)
		s.popAwaited(1)
		switch {
		case !here:
		case found && ids.last+1 == id:
			ids.last = id
		default:
			if found {
				dst = s.appendOutcome(dst, ids, frame.Accepted)
			}
			ids, found = deliveryIDs{first: id, last: id, second: true}, true
		}
	}
	if found {
		dst = s.appendOutcome(dst, ids, frame.Accepted)
	}
	return dst
}

// decide gives a remembered delivery its outcome; here is false if its sender does not wait for it in this session.
func (s *session) decide(r *terminus.Delivery, state frame.State, others *[]movedOutcome) (id uint32, here bool) {
	waiter, id := r.Decide(state)
	if here = waiter == s; !here && waiter != nil {
		*others = append(*others, movedOutcome{session: waiter, id: id, state: state})
	}
	return id, here
}

// appendRefused rejects the delivery of a token, which is the first awaited one; mu is held.
func (s *session) appendRefused(dst []byte, r hub.Refusal, others *[]movedOutcome) []byte {
	if len(s.awaits) == 0 || s.awaits[0].token != r.Token {
		return dst
	}
	a := s.awaits[0]
	s.popAwaited(1)
	if s.isInDoubt(r) {
		return dst
	}
	if a.entry == nil {
		return s.appendRejected(dst, a.first, a.second, fault.From(r.Err))
	}
	state := (&frame.Rejected{Error: fault.From(r.Err).Wire()}).State()
	if id, here := s.decide(a.entry, state, others); here {
		dst = s.appendOutcome(dst, deliveryIDs{first: id, last: id, second: true}, state)
	}
	return dst
}

// popAwaited takes out the first n deliveries; mu is held.
func (s *session) popAwaited(n uint32) {
	a := &s.awaits[0]
	a.token, a.first, a.count = a.token+uint64(n), a.first+n, a.count-n
	if a.count > 0 {
		return
	}
	if s.awaits = s.awaits[1:]; len(s.awaits) == 0 {
		s.awaits = nil
	}
}

// handleDisposition settles deliveries that the peer got. 2 §2.7.6
func (s *session) handleDisposition(f *frame.Frame) error {
	p := &s.conn.settled
	if err := p.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	last := p.First
	if p.Last.Present {
		last = p.Last.Value
	}
	switch {
	case int32(last-p.First) < 0:
		return fault.Session(frame.InvalidField, "disposition ends with %d before it begins with %d", last, p.First)
	case p.Role == frame.Sender:
		if p.Settled {
			s.settleIncoming(p.First, last)
		}
		return nil
	case p.State.Code == frame.CodeTransactionalState:
		return s.retire(p, last)
	case p.State.Code == frame.CodeDeclared:
		return fault.Session(frame.NotAllowed, "declared is only an outcome of requests to a coordinator")
	case !p.Settled && !p.State.IsOutcome():
		return nil // such as received: nothing follows from it
	}
	s.settledOutside(p.First, last)
	decided := p.State.IsOutcome()
	var o queue.Outcome
	var annotations frame.Map
	if decided {
		var err error
		if o, annotations, err = outcomeOf(p.State); err != nil {
			return err
		}
	}
	if len(s.retiring) == 0 {
		return s.settleAll(p, last, o, decided, annotations)
	}
	for _, part := range s.outside(p.First, last, p.Settled) {
		p.First, p.Last = part.first, frame.Some(part.last)
		if err := s.settleAll(p, part.last, o, decided, annotations); err != nil {
			return err
		}
	}
	return nil
}

// settleAll settles the deliveries of a disposition.
func (s *session) settleAll(p *frame.Disposition, last uint32, o queue.Outcome, decided bool, annotations frame.Map) error {
	if !s.settle(p.First, last, o, decided, annotations) || p.Settled {
		return nil
	}
	if len(s.exact) > 0 {
		s.settleLater(p)
		return nil
	}
	return s.settleBack(p) // the peer settles second. 2 §2.6.12
}

// settleLater is settleBack when the outcomes are durable: the peer forgets the deliveries then.
func (s *session) settleLater(p *frame.Disposition) {
	reply := *p
	reply.State.Fields = bytes.Clone(reply.State.Fields)
	s.flushSettled()
	waiting, failed := new(atomic.Int32), new(atomic.Bool)
	waiting.Store(int32(len(s.exact)))
	for i, l := range s.exact {
		s.exact[i] = nil
		l.hub.SettleDurably(queue.Accept, func(err error) {
			defer crash.ContainCallback(s.conn)
			if err != nil {
				failed.Store(true)
			}
			if waiting.Add(-1) > 0 || failed.Load() {
				return // the deliveries are in their queues again
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if !s.closed {
				s.settleBack(&reply) //nolint:errcheck // its annotations do not fit into a frame: the peer knows them
			}
		})
	}
	s.exact = s.exact[:0]
}

// outcomeOf converts a delivery state to an outcome of the queue. Annotations are those that the receiver adds to the message. 3 §3.4
func outcomeOf(state frame.State) (o queue.Outcome, annotations frame.Map, err error) {
	switch state.Code {
	case frame.CodeAccepted:
		return queue.Accept, nil, nil
	case frame.CodeRejected:
		var r frame.Rejected
		return queue.Reject, nil, r.Decode(state)
	case frame.CodeModified:
		var m frame.Modified
		err := m.Decode(state)
		o := queue.Release
		switch {
		case m.UndeliverableHere && m.DeliveryFailed:
			o = queue.FailUndeliverable
		case m.UndeliverableHere:
			o = queue.Undeliverable
		case m.DeliveryFailed:
			o = queue.Fail
		}
		return o, m.MessageAnnotations, err
	}
	return queue.Release, nil, nil
}

// settleBack settles the deliveries whose outcome the peer has sent.
func (s *session) settleBack(p *frame.Disposition) error {
	reply := *p
	reply.Role, reply.Settled, reply.Batchable = frame.Sender, true, false
	var err error
	s.conn.Out.Append(func(dst []byte) []byte {
		dst, err = frame.AppendDisposition(dst, s.channel, &reply, s.conn.maxSent)
		return dst
	})
	return err
}

// take moves deliveries from unsettled to taken.
func (s *session) take(first, last uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken = s.unsettled.Settle(s.unsettled.Widen(first), s.unsettled.Widen(last), s.taken[:0])
	s.unsettled.Shrink()
}

// drop forgets the unsettled deliveries of a link.
func (s *session) drop(l *outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsettled.Drop(l, l.ids)
}

// settle ends deliveries; the next flush passes them to the hub, in ranges. Without an outcome of the receiver they have
// the link's default one. It returns false if none of them was unsettled.
func (s *session) settle(first, last uint32, o queue.Outcome, decided bool, annotations frame.Map) bool {
	annotations = bytes.Clone(annotations) // it aliases the read buffer
	s.take(first, last)
	s.exact = s.exact[:0]
	for _, t := range s.taken {
		if !decided {
			o = t.Consumer.defaultOutcome
		}
		if t.Consumer.exact && !slices.Contains(s.exact, t.Consumer) {
			s.exact = append(s.exact, t.Consumer)
		}
		if len(annotations) > 0 {
			t.Consumer.hub.SettleAnnotated(o, t.Range, annotations) // 3 §3.4.5
		} else {
			t.Consumer.addSettled(o, t.Range)
		}
	}
	clear(s.taken)
	s.touch()
	return len(s.taken) > 0
}

// addSettled collects a range for the next flush, joined to the one before where they touch.
func (l *outgoing) addSettled(o queue.Outcome, r hub.Range) {
	if !l.settling {
		l.settling = true
		l.session.settling = append(l.session.settling, l)
	}
	l.outcomes[o] = unacked.AppendRange(l.outcomes[o], r)
}

func (s *session) flushSettled() {
	if len(s.settling) == 0 {
		return
	}
	for i, l := range s.settling {
		s.settling[i] = nil
		l.settling = false
		for o := range l.outcomes {
			if len(l.outcomes[o]) > 0 {
				l.hub.Settle(queue.Outcome(o), l.outcomes[o]...)
				l.outcomes[o] = l.outcomes[o][:0]
			}
		}
	}
	s.settling = s.settling[:0]
	s.resumeFull()
}

// resumeFull lets consumers continue that were paused because too much was unsettled.
func (s *session) resumeFull() {
	s.mu.Lock()
	var list []*outgoing
	if s.unsettled.Len() < s.conn.Config.Limits.UnackedPerChannel {
		list, s.full = s.full, nil
	}
	s.mu.Unlock()
	for _, l := range list {
		l.hub.Resume()
	}
}

// sendOutcome sends the outcome of deliveries.
func (s *session) sendOutcome(ids deliveryIDs, state frame.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.conn.Out.Append(func(dst []byte) []byte { return s.appendOutcome(dst, ids, state) })
	}
}
