package shard

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// An unusedTimer is a queue's x-expires: the queue is removed when it was unused for that long. A consumer uses it as long as
// the consumer exists; a declaration and basic.get use it at that moment. It is safe for concurrent use.
type unusedTimer struct {
	used atomic.Int64 // nanoseconds since processStart

	mu    sync.Mutex
	after time.Duration // guarded by mu; zero: the queue does not expire
	queue *Queue        // guarded by mu; nil until Begin
	timer *time.Timer   // guarded by mu; nil unless after and queue are set
}

// processStart is the zero of unusedTimer.used, on the monotonic clock: the time of day may be set.
var processStart = time.Now()

// Renew records a use of the queue.
func (t *unusedTimer) Renew() { t.used.Store(int64(time.Since(processStart))) }

// Begin starts the timer. The queue must be in its virtual host already: its owner may be asked to remove it from now on.
func (t *unusedTimer) Begin(q *Queue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue = q
	t.restartLocked()
}

// Set changes how long the queue may be unused; zero stops the timer.
func (t *unusedTimer) Set(after time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if after != t.after {
		t.after = after
		t.restartLocked()
	}
}

func (t *unusedTimer) restartLocked() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	if t.queue != nil && t.after > 0 {
		t.Renew()
		t.timer = crash.AfterFunc(t.after, t.fire)
	}
}

// fire has the queue's owner look at the queue if its time is over. The queue may be used again until then.
func (t *unusedTimer) fire() {
	if q := t.overdue(); q != nil {
		q.later(func(q *Queue, _ int64) {
			if q.Items().Aside().Scheduled > 0 { // they count as a use
				t.Renew()
			}
			q.expired = q.Removal().consumerCount() == 0 && !q.Removal().mayHaveAbsentConsumers() && t.overdue() != nil
		})
	}
}

// overdue returns the queue if it was unused for long enough. It sets the timer for the next look.
func (t *unusedTimer) overdue() *Queue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer == nil {
		return nil
	}
	if t.queue.Stats().Consumers > 0 {
		t.Renew()
	}
	if left := t.after - (time.Since(processStart) - time.Duration(t.used.Load())); left > 0 {
		t.timer.Reset(left)
		return nil
	}
	t.timer.Reset(t.after) // in case the queue is being used just now
	return t.queue
}
