// Package lease is the timer that expires an unused queue.
package lease

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Holder is the queue of a lease.
type Holder interface {
	// InUse reports whether it has consumers. It must not block.
	InUse() bool
	// Expire is called when the lease has run out. The lease may be renewed meanwhile: see Expired.
	Expire()
}

// A Lease is a queue's x-expires: the queue is removed when it was unused for that long. A consumer uses it as long as
// the consumer exists; a declaration and basic.get use it at that moment.
type Lease struct {
	used atomic.Int64 // nanoseconds since epoch

	mu     sync.Mutex
	after  time.Duration // guarded by mu; zero: the queue does not expire
	holder Holder        // guarded by mu; nil until Begin
	timer  *time.Timer   // guarded by mu; nil unless after is set and the lease has begun
}

// epoch is the zero of lease times, on the monotonic clock: the time of day may be set.
var epoch = time.Now()

// Renew records a use of the queue.
func (l *Lease) Renew() { l.used.Store(int64(time.Since(epoch))) }

// Begin starts the lease. The queue must be in its virtual host already: its owner may be asked to remove it from now on.
func (l *Lease) Begin(h Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder = h
	l.restartLocked()
}

// Set changes the length of the lease; zero ends it.
func (l *Lease) Set(after time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if after == l.after {
		return
	}
	l.after = after
	l.restartLocked()
}

func (l *Lease) restartLocked() {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	if l.holder != nil && l.after > 0 {
		l.Renew()
		l.timer = crash.AfterFunc(l.after, l.check)
	}
}

// Expired reports whether the queue was unused for the length of the lease.
func (l *Lease) Expired() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.timer != nil && l.leftLocked() <= 0
}

// leftLocked returns the rest of the lease; mu is held.
func (l *Lease) leftLocked() time.Duration {
	return l.after - (time.Since(epoch) - time.Duration(l.used.Load()))
}

// check notifies the holder if the lease is over, or else sets the timer again.
func (l *Lease) check() {
	l.mu.Lock()
	if l.timer == nil {
		l.mu.Unlock()
		return
	}
	if l.holder.InUse() {
		l.Renew()
	}
	if left := l.leftLocked(); left > 0 {
		l.timer.Reset(left)
		l.mu.Unlock()
		return
	}
	l.timer.Reset(l.after) // in case the queue is being used just now
	holder := l.holder
	l.mu.Unlock()
	holder.Expire()
}
