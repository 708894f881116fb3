package shard

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// An unusedQueue is the queue that an unusedTimer expires.
type unusedQueue interface {
	// InUse reports whether it has consumers. It must not block.
	InUse() bool
	// Expire is called when the timer has run out. The timer may be renewed meanwhile: see Expired.
	Expire()
}

// An unusedTimer is a queue's x-expires: the queue is removed when it was unused for that long. A consumer uses it as long as
// the consumer exists; a declaration and basic.get use it at that moment.
type unusedTimer struct {
	used atomic.Int64 // nanoseconds since processStart

	mu     sync.Mutex
	after  time.Duration // guarded by mu; zero: the queue does not expire
	holder unusedQueue   // guarded by mu; nil until Begin
	timer  *time.Timer   // guarded by mu; nil unless after is set and the timer has begun
}

// processStart is the zero of unusedTimer.used, on the monotonic clock: the time of day may be set.
var processStart = time.Now()

// Renew records a use of the queue.
func (l *unusedTimer) Renew() { l.used.Store(int64(time.Since(processStart))) }

// Begin starts the timer. The queue must be in its virtual host already: its owner may be asked to remove it from now on.
func (l *unusedTimer) Begin(h unusedQueue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder = h
	l.restartLocked()
}

// Set changes how long the queue may be unused; zero stops the timer.
func (l *unusedTimer) Set(after time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if after == l.after {
		return
	}
	l.after = after
	l.restartLocked()
}

func (l *unusedTimer) restartLocked() {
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
func (l *unusedTimer) Expired() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.timer != nil && l.leftLocked() <= 0
}

// leftLocked returns the rest of the lease; mu is held.
func (l *unusedTimer) leftLocked() time.Duration {
	return l.after - (time.Since(processStart) - time.Duration(l.used.Load()))
}

// check notifies the holder if the lease is over, or else sets the timer again.
func (l *unusedTimer) check() {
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
