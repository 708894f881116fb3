package budget

import (
	"sync"
	"sync/atomic"
)

// wakeFraction is the part of the budget that must be released before the waiters are examined. Without it, every
// acknowledgement would examine all of them. Budget.Wake serves those that need less.
const wakeFraction = 1024

// waiters are the goroutines that wait for memory.
type waiters struct {
	count    atomic.Int32
	released atomic.Int64 // since they were last examined

	mu      sync.Mutex
	waiting map[*waiter]struct{} // guarded by mu
}

type waiter struct {
	ready func() bool
	woken chan struct{} // holds one signal
}

// Wait blocks until ready returns true, or one of the channels is closed, and reports whether ready did. Ready depends on the
// budget's counters. Other goroutines call it too, so it must be quick and take no lock.
func (b *Budget) Wait(ready func() bool, done, stop <-chan struct{}) bool {
	ws, w := &b.waiters, &waiter{ready: ready, woken: make(chan struct{}, 1)}
	ws.mu.Lock()
	if ws.waiting == nil {
		ws.waiting = make(map[*waiter]struct{})
	}
	ws.waiting[w] = struct{}{}
	ws.count.Add(1)
	ws.mu.Unlock()
	defer func() {
		ws.mu.Lock()
		delete(ws.waiting, w)
		ws.count.Add(-1)
		ws.mu.Unlock()
	}()
	for !ready() {
		select {
		case <-w.woken:
		case <-done:
			return false
		case <-stop:
			return false
		}
	}
	return true
}

// Wake wakes the waiters that can go on. The budget's owner calls it periodically: the limit may have changed, or little was released.
func (b *Budget) Wake() {
	ws := &b.waiters
	ws.released.Store(0)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.waiting {
		if len(w.woken) == 0 && w.ready() {
			w.woken <- struct{}{}
		}
	}
}

// released wakes waiters when enough was released. A few waiters are cheap to examine, so they are woken at once.
func (b *Budget) released(n int64) {
	const few = 16
	if count := b.waiters.count.Load(); count > 0 && (count <= few || b.waiters.released.Add(n) >= b.limit()/wakeFraction) {
		b.Wake()
	}
}
