package terminus

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// A Session is where a sender waits for outcomes. It need not be the one in which the message was published.
type Session interface {
	// OnOutcome sends the outcome of a delivery without settling it.
	OnOutcome(id uint32, state frame.State)
}

// Pending is the entries of one session's links by delivery-id. The session's reader owns it; the zero value is empty.
type Pending map[uint32]*Delivery

// Add records that the sender waits for the outcome of a delivery in a session, and returns the outcome if it is known.
func (p *Pending) Add(in Session, e *Delivery, id uint32) frame.State {
	if *p == nil {
		*p = make(Pending)
	}
	(*p)[id] = e
	e.set.mu.Lock()
	defer e.set.mu.Unlock()
	e.waiter, e.id = in, id
	return e.state
}

// Settle removes the deliveries of a range, from their sets, too.
func (p Pending) Settle(in Session, first, last uint32) {
	bySet := make(map[*Deliveries][]string)
	take := func(id uint32) {
		if e := p[id]; e != nil {
			delete(p, id)
			bySet[e.set] = append(bySet[e.set], e.tag)
		}
	}
	if n := last - first; int(n) < len(p) {
		for i := range n + 1 {
			take(first + i)
		}
	} else {
		for id := range p {
			if id-first <= n {
				take(id)
			}
		}
	}
	for s, tags := range bySet {
		s.settle(tags, func(e *Delivery) bool { return e.waiter == in }) // else its link was resumed elsewhere
	}
}

// settle removes the deliveries with some tags, as far as which selects them.
func (s *Deliveries) settle(tags []string, which func(*Delivery) bool) {
	s.mu.Lock()
	tags = slices.DeleteFunc(tags, func(tag string) bool {
		e := s.entries[tag]
		if e == nil || !which(e) {
			return true
		}
		e.settled, e.waiter = true, nil
		delete(s.entries, tag)
		return false
	})
	s.mu.Unlock()
	if s.producer != nil && len(tags) > 0 {
		s.producer.Settle(tags)
	}
}

// Clear follows the end of the session. The deliveries stay in their sets: their links may be resumed in another one.
func (p *Pending) Clear(in Session) {
	for _, e := range *p {
		e.set.mu.Lock()
		if e.waiter == in {
			e.waiter = nil
		}
		e.set.mu.Unlock()
	}
	*p = nil
}
