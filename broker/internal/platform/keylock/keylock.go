// Package keylock provides a mutex for each name, such as a client id.
package keylock

import "sync"

// Locks has a lock for each key that is in use. The zero value is ready for use.
type Locks struct {
	mu   sync.Mutex
	held map[string]*keyLock
}

type keyLock struct {
	free  chan struct{} // has an element while no goroutine holds the key
	users int           // guarded by Locks.mu
}

// Lock waits until no other goroutine holds the key.
func (l *Locks) Lock(key string) {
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
func (l *Locks) Unlock(key string) {
	l.mu.Lock()
	k := l.held[key]
	if k.users--; k.users == 0 {
		delete(l.held, key)
	}
	l.mu.Unlock()
	k.free <- struct{}{}
}
