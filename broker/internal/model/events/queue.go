package events

import (
	"sync"
	"time"
)

// Queued is an event that waits, and whose it is.
type Queued[H any] struct {
	Host  H
	Event Event
}

// Queue is the events that wait to be published, in the order of their versions. H is whose they are.
type Queue[H any] struct {
	mu      sync.Mutex
	filled  sync.Cond
	list    []Queued[H] // guarded by mu
	version int64       // guarded by mu; the last one that was given
	closed  bool        // guarded by mu

	ended chan struct{} // closed by End
}

const (
	// MaxWaiting is how many may wait: enough for thirty thousand clients that all connect again at once.
	MaxWaiting = 1 << 16
	// stopTimeout is how long a stop waits for the last events to be published.
	stopTimeout = 2 * time.Second
)

// NewQueue returns an empty queue.
func NewQueue[H any]() *Queue[H] {
	e := &Queue[H]{ended: make(chan struct{})}
	e.filled.L = &e.mu
	return e
}

// Put gives an event its version, which is the time in microseconds, or one more than the last. So nothing has to be kept
// for it, as long as the broker does not have more than a million events a second and its clock is not behind after a
// restart.
func (e *Queue[H]) Put(now int64, t Queued[H]) (version int64, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || len(e.list) >= MaxWaiting {
		return 0, false
	}
	e.version = max(e.version+1, now*1000)
	t.Event.Version = e.version
	e.list = append(e.list, t)
	e.filled.Signal()
	return e.version, true
}

// Version returns the highest version that was given or raised to.
func (e *Queue[H]) Version() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return uint64(e.version)
}

// RaiseVersion has later events get versions above one of another node.
func (e *Queue[H]) RaiseVersion(least uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version = max(e.version, int64(least))
}

// Take waits for events and returns them; nil if there will be none. It reuses last, unless a storm has made that large.
func (e *Queue[H]) Take(last []Queued[H]) []Queued[H] {
	const usual = 1024
	clear(last)
	if cap(last) > usual {
		last = nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.list) == 0 {
		if e.closed {
			return nil
		}
		e.filled.Wait()
	}
	list := e.list
	e.list = last[:0]
	return list
}

// Close waits for queued events to be published, within a bounded time, and refuses later ones.
func (e *Queue[H]) Close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.filled.Signal()
	select {
	case <-e.ended:
	case <-time.After(stopTimeout): // a shard takes nothing
	}
}

// End records that the goroutine that takes events will publish no more.
func (e *Queue[H]) End() { close(e.ended) }
