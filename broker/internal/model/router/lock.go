package router

import (
	"sync"
	"sync/atomic"
)

// posted has the changes that found the table's lock held. The next holder of the lock applies them first.
type posted[T comparable] struct {
	view Table[T]
	any  atomic.Bool // changes is not empty

	mu      sync.Mutex
	changes []func(*Table[T]) // guarded by mu
}

// Post makes a change without waiting for the table's lock. Every call that begins later finds the change made, and changes keep
// their order. It is for callers that hold up other virtual hosts: busy clients can make each wait for the lock take long.
//
// The change runs under the lock, in any goroutine, and must not block. It uses only the table that it is given.
func (t *Table[T]) Post(change func(*Table[T])) {
	p := &t.posted
	if t.mu.TryLock() {
		defer t.mu.Unlock()
		t.applyPosted()
		change(&p.view)
		return
	}
	p.mu.Lock()
	p.changes = append(p.changes, change)
	p.any.Store(true)
	p.mu.Unlock()
	if !t.TryProbe() { // which applies the change if the lock is free by now
		t.Refresh()
	}
}

// applyPosted makes the posted changes; mu is held.
func (t *Table[T]) applyPosted() {
	p := &t.posted
	if !p.any.Load() {
		return
	}
	p.mu.Lock()
	changes := p.changes
	p.changes = nil
	p.any.Store(false)
	p.mu.Unlock()
	for _, change := range changes {
		change(&p.view)
	}
}

func (t *Table[T]) lock() {
	if !t.locked {
		t.mu.Lock()
		t.applyPosted()
	}
}

func (t *Table[T]) unlock() {
	if !t.locked {
		t.mu.Unlock()
	}
}

func (t *Table[T]) rlock() {
	if t.locked {
		return
	}
	if t.posted.any.Load() {
		t.Probe()
	}
	t.mu.RLock()
}

func (t *Table[T]) runlock() {
	if !t.locked {
		t.mu.RUnlock()
	}
}

// Probe waits until nothing holds the table's lock, not even a reader. Meanwhile it holds up new readers, as a change does.
func (t *Table[T]) Probe() {
	t.lock()
	defer t.unlock()
}

// TryProbe reports whether nothing holds the table's lock now.
func (t *Table[T]) TryProbe() bool {
	if !t.mu.TryLock() {
		return false
	}
	t.applyPosted()
	t.unlock()
	return true
}
