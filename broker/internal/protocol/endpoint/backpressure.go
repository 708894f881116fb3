package endpoint

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
)

// Signal wakes one waiter. If no goroutine waits, the signal is kept for the next one, from the first call of Channel on.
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
	c := s.made.Load()
	if c == nil {
		return
	}
	select {
	case *c <- struct{}{}:
	default:
	}
}

// Backpressure is the room in a connection's outbox: the reader and the consumers pause while there is none. The zero value
// is of a connection without paused consumers.
type Backpressure struct {
	freed Signal

	mu   sync.Mutex
	held []Resumer // guarded by mu
}

// Resumer is a paused consumer.
type Resumer interface{ Resume() }

// Freed resumes the consumers. The outbox's writer calls it when there is room again.
func (r *Backpressure) Freed() {
	r.freed.Raise()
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

// Wait blocks the reader while the outbox is full, or until the connection must end: a peer that does not read its answers
// is not read either. It returns true if asked, which may be nil, came first.
func (r *Backpressure) Wait(out *outbox.Outbox, end *Ending, asked <-chan struct{}) bool {
	if !out.Full() {
		return false
	}
	freed, done := r.freed.Channel(), end.Done()
	for out.Full() {
		select {
		case <-freed:
		case <-asked:
			return true
		case <-done:
			return false
		}
	}
	return false
}
