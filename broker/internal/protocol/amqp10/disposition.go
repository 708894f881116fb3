package amqp10

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// writer returns the writer of the outcomes of deliveries that the peer sent; mu is held.
func (s *session) writer() outcome.Writer {
	w := outcome.Writer{Session: s, Channel: s.channel, MaxFrame: s.conn.maxSent, Whole: s.conn.dialect != nil}
	if !s.closed {
		w.Out = s.conn.Out
	}
	return w
}

// sendOutcome sends the outcome of a delivery at once.
func (s *session) sendOutcome(id uint32, second bool, state frame.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writer().Send(outcome.One(id, second), state)
}

// confirm is the publisher's callback: it turns a range of tokens into as few dispositions as there can be.
func (s *session) confirm(c hub.Confirmation) {
	defer crash.ContainCallback(s.conn)
	for i := 0; i < len(c.Refused) && s.conn.dialect != nil; i++ {
		c.Refused[i].Err = servicebus.Fault(c.Refused[i].Err)
	}
	for _, e := range s.confirmHere(c) { // one session's lock at a time
		e.Session.OnOutcome(e.ID, e.State)
	}
}

// OnOutcome implements terminus.Session.
func (s *session) OnOutcome(id uint32, state frame.State) { s.sendOutcome(id, true, state) }

func (s *session) confirmHere(c hub.Confirmation) []outcome.Moved {
	s.mu.Lock()
	defer s.mu.Unlock()
	moved, inDoubt := s.ledger.Confirm(s.writer(), c)
	if inDoubt {
		s.conn.Stop(hub.ErrClaimLost)
	}
	return moved
}

// A verdict is the state in a receiver's disposition, and what follows from it for the queue.
type verdict struct {
	state       frame.State
	outcome     queue.Outcome
	annotations frame.Map // aliases state
}

func verdictOf(state frame.State) (v verdict, err error) {
	v.state = state
	if state.Code == frame.CodeDeclared {
		return v, fault.Session(frame.NotAllowed, "declared is only an outcome of requests to a coordinator")
	}
	v.outcome, v.annotations, err = outcome.Of(state)
	return v, err
}

// outcomeFor returns the outcome of a link's deliveries: the link's default if the receiver has named none.
func (v *verdict) outcomeFor(l *outgoing) queue.Outcome {
	if !v.state.IsOutcome() {
		return l.defaultOutcome
	}
	return v.outcome
}

// ownState returns a state that does not alias the read buffer.
func ownState(s frame.State) frame.State {
	return frame.State{Code: s.Code, Fields: bytes.Clone(s.Fields)}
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
	case s.conn.dialect != nil:
		return s.settleLocked(p, last)
	case p.State.Code == frame.CodeTransactionalState:
		return s.retire(p, last)
	case !p.Settled && !p.State.IsOutcome():
		return nil // such as received: nothing follows from it
	}
	v, err := verdictOf(p.State)
	if err != nil {
		return err
	}
	s.settledOutside(p.First, last)
	if len(s.retiring) == 0 {
		return s.settleAll(p, last, &v)
	}
	for _, part := range s.outside(p.First, last, p.Settled) {
		p.First, p.Last = part.First, frame.Some(part.Last)
		if err := s.settleAll(p, part.Last, &v); err != nil {
			return err
		}
	}
	return nil
}

// settleAll settles the deliveries of a disposition.
func (s *session) settleAll(p *frame.Disposition, last uint32, v *verdict) error {
	if !s.settle(p.First, last, v) || p.Settled {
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
	reply.State = ownState(p.State)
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
func (l *outgoing) drop() {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsettled.Drop(l, l.ids)
}

// settle ends deliveries; the next flush passes them to the hub, in ranges. It returns false if none of them was unsettled.
func (s *session) settle(first, last uint32, v *verdict) bool {
	annotations := bytes.Clone(v.annotations) // it aliases the read buffer
	s.take(first, last)
	s.exact = s.exact[:0]
	for _, t := range s.taken {
		o := v.outcomeFor(t.Consumer)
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
				l.outcomes[o] = capacity.Trim(l.outcomes[o][:0], keptRanges)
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
