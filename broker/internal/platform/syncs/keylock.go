package syncs

import "sync"

// KeyLocks has a lock for each key that is in use. The zero value is ready for use.
type KeyLocks struct {
	mu   sync.Mutex
	held map[string]*keyLock
}

type keyLock struct {
	free  chan struct{} // has an element while no goroutine holds the key
	users int           // guarded by KeyLocks.mu
}

// Lock waits until no other goroutine holds the key.
func (l *KeyLocks) Lock(key string) {
	l.mu.Lock()
	if l.held == nil {
		l.held = make(map[string]*keyLock)
	}
	k := l.held[key]
	if k == nil {
		k = &keyLock{free: make(chan struct{}, 1)}
		k.free <- struct{}{}
		l.held[key] = k
	}
	k.users++
	l.mu.Unlock()
	<-k.free
}

// Unlock gives the key to the next goroutine that waits for it.
func (l *KeyLocks) Unlock(key string) {
	l.mu.Lock()
	k := l.held[key]
	if k.users--; k.users == 0 {
		delete(l.held, key)
	}
	l.mu.Unlock()
	k.free <- struct{}{}
}
