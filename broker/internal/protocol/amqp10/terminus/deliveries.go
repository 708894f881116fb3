package terminus

import (
	"context"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// Deliveries holds the tags and outcomes of the deliveries that one sender has not settled, so that a message which the sender
// resumes on another link is published once. It belongs to the owner of the link's terminus; other goroutines use only
// Delivery.Decide and Pending.
type Deliveries struct {
	producer *hub.Producer // has the tags in the log, too; nil where they are kept in memory alone

	mu      sync.Mutex
	entries map[string]*Delivery // guarded by mu; by delivery-tag
}

// A Delivery is one unsettled delivery of a sender.
type Delivery struct {
	set *Deliveries
	tag string

	// Guarded by set.mu.
	state   frame.State // zero while there is no outcome
	waiter  Session     // where the sender waits for the outcome; nil is nowhere
	id      uint32      // of the delivery there
	settled bool

	// Partial means that some of its queues may lack the message: it is published once more when it is resumed.
	Partial bool
}

// NewDeliveries returns an empty set that is kept in memory alone.
func NewDeliveries() *Deliveries { return &Deliveries{entries: make(map[string]*Delivery)} }

// LoadDeliveries returns the set that the log has of a producer.
func LoadDeliveries(p *hub.Producer) *Deliveries {
	s := NewDeliveries()
	s.producer = p
	p.Tags(func(tag string, whole bool) {
		e := &Delivery{set: s, tag: tag, Partial: !whole}
		if whole {
			e.state = frame.Accepted
		}
		s.entries[tag] = e
	})
	return s
}

// Durable reports whether the set is in the log.
func (s *Deliveries) Durable() bool { return s.producer != nil }

// Leave empties the set, and leaves the tags in the log to its next owner.
func (s *Deliveries) Leave() {
	if s.drop(func(string) bool { return true }); s.producer != nil {
		s.producer.Leave()
	}
}

// Close deletes the set, in the log, too.
func (s *Deliveries) Close() {
	if s.drop(func(string) bool { return true }); s.producer != nil {
		s.producer.End(context.Background()) //nolint:errcheck // the log does not take it: it is there after the next start
	}
}

// Add adds a delivery without an outcome.
func (s *Deliveries) Add(tag string) *Delivery {
	e := &Delivery{set: s, tag: tag}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries[tag] = e
	return e
}

// Find returns the delivery with a tag; nil if there is none.
func (s *Deliveries) Find(tag string) *Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[tag]
}

// Len returns the number of deliveries.
func (s *Deliveries) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

// Detach records that the sender waits for outcomes nowhere: it resumes the deliveries whose outcome it needs.
func (s *Deliveries) Detach() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e.waiter = nil
	}
}

// SettleFunc removes the deliveries whose tags which selects.
func (s *Deliveries) SettleFunc(which func(tag string) bool) {
	if tags := s.drop(which); s.producer != nil && len(tags) > 0 {
		s.producer.Settle(tags)
	}
}

func (s *Deliveries) drop(which func(tag string) bool) (tags []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tag, e := range s.entries {
		if which(tag) {
			e.settled, e.waiter = true, nil
			delete(s.entries, tag)
			tags = append(tags, tag)
		}
	}
	return tags
}

// Each calls fn for every delivery with its outcome.
func (s *Deliveries) Each(fn func(tag string, state frame.State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tag, e := range s.entries {
		fn(tag, e.state)
	}
}

// Producer returns the producer and the tag with which the message is published; nil if the set is not durable.
func (e *Delivery) Producer() (p *hub.Producer, tag string) { return e.set.producer, e.tag }

// Claim returns the claim under which the message is published; nil for none, and for a nil entry.
func (e *Delivery) Claim() *hub.Claim {
	if e == nil || e.set.producer == nil {
		return nil
	}
	return e.set.producer.Claim()
}

// Decide gives the delivery its outcome. It returns the session in which the sender waits for that, and the delivery-id
// there; nil if it waits nowhere.
func (e *Delivery) Decide(state frame.State) (waiter Session, id uint32) {
	e.set.mu.Lock()
	defer e.set.mu.Unlock()
	if e.state = state; e.settled {
		return nil, 0
	}
	return e.waiter, e.id
}

// Settle removes the delivery from its set.
func (e *Delivery) Settle() { e.set.settle([]string{e.tag}, func(*Delivery) bool { return true }) }
