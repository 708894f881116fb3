package syncs

import "sync"

// KeyLocks has a lock for each key that is in use. Goroutines get a key in the order of their calls, and only those that must wait
// allocate. The zero value is ready for use.
type KeyLocks struct {
	mu   sync.Mutex
	held map[string][]chan struct{} // guarded by mu; a channel for each goroutine that waits for the key
}

// Lock waits until no other goroutine holds the key.
func (l *KeyLocks) Lock(key string) {
	l.mu.Lock()
	if l.held == nil {
		l.held = make(map[string][]chan struct{})
	}
	waiting, held := l.held[key]
	if !held {
		l.held[key] = nil
		l.mu.Unlock()
		return
	}
	given := make(chan struct{})
	l.held[key] = append(waiting, given)
	l.mu.Unlock()
	<-given
}

// Unlock gives the key to the next goroutine that waits for it. It panics if the key is not locked.
func (l *KeyLocks) Unlock(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	waiting, held := l.held[key]
	if !held {
		panic("syncs: unlock of a key that is not locked")
	}
	if len(waiting) == 0 {
		delete(l.held, key)
		return
	}
	close(waiting[0])
	l.held[key] = waiting[1:]
}
