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
	var list []*Delivery
	take := func(id uint32) {
		if e := p[id]; e != nil {
			delete(p, id)
			list = append(list, e)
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
	for len(list) > 0 {
		s := list[0].set
		tags := make(map[string]bool)
		list = slices.DeleteFunc(list, func(e *Delivery) bool {
			if e.set == s {
				tags[e.tag] = true
			}
			return e.set == s
		})
		s.settleIn(in, tags)
	}
}

// settleIn removes some deliveries of a session, except those whose link was resumed elsewhere.
func (s *Deliveries) settleIn(in Session, tags map[string]bool) {
	list := make([]string, 0, len(tags))
	s.mu.Lock()
	for tag := range tags {
		if e := s.entries[tag]; e != nil && e.waiter == in {
			e.settled, e.waiter = true, nil
			delete(s.entries, tag)
			list = append(list, tag)
		}
	}
	s.mu.Unlock()
	if s.producer != nil && len(list) > 0 {
		s.producer.Settle(list)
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
