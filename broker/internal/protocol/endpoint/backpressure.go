package endpoint

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
)

// A Signal wakes one waiter. If no goroutine waits, the signal is kept for the next waiter, from the first call of Channel on.
type Signal struct{ made atomic.Pointer[chan struct{}] }

// Channel returns the channel that Raise signals. The one goroutine that waits must call it before it checks its condition.
func (s *Signal) Channel() <-chan struct{} {
	if s.made.Load() == nil {
		c := make(chan struct{}, 1)
		s.made.Store(&c)
	}
	return *s.made.Load()
}

// Raise wakes the waiter.
func (s *Signal) Raise() {
	if c := s.made.Load(); c != nil {
		syncs.Offer(*c, struct{}{})
	}
}

// Backpressure has the consumers of a connection that are paused because its outbox is full. The zero value has none.
type Backpressure struct {
	mu   sync.Mutex
	held []Resumer // guarded by mu
}

// A Resumer is a paused consumer.
type Resumer interface{ Resume() }

// Freed resumes the consumers. Handler.HandleWritable calls it.
func (r *Backpressure) Freed() {
	r.mu.Lock()
	held := r.held
	r.held = nil
	r.mu.Unlock()
	for _, c := range held {
		c.Resume()
	}
}

// Writable reports whether the outbox takes more; if not, the consumer is resumed when it does.
func (r *Backpressure) Writable(c Resumer, out *outbox.Outbox) bool {
	if !out.Full() {
		return true
	}
	// Freed takes the lock too: it either comes before Full, which then sees the room, or finds the consumer.
	r.mu.Lock()
	defer r.mu.Unlock()
	if !out.Full() {
		return true
	}
	r.held = append(r.held, c)
	return false
}
