package syncs

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Timeout bounds waits that are frequent and nearly always short. The waits that begin at about the same time share a timer, because
// setting and stopping a timer costs more than the rest of such a wait. The timers are never stopped: they run out by themselves.
// Its methods are safe for concurrent use.
type Timeout struct {
	length time.Duration

	mu      sync.Mutex
	expired chan struct{} // guarded by mu; shared by new waits until startTimer runs; nil if there are none
}

// timersPerLength is how many timers a Timeout starts within its length, at most.
const timersPerLength = 100

// NewTimeout returns a Timeout for waits of a length.
func NewTimeout(length time.Duration) *Timeout { return &Timeout{length: length} }

// Begin begins a wait. It returns a channel that is closed when the length has passed, or up to a hundredth of the length later.
func (t *Timeout) Begin() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.expired == nil {
		t.expired = make(chan struct{})
		crash.AfterFunc(t.length/timersPerLength, t.startTimer)
	}
	return t.expired
}

// startTimer starts the timer for the waits so far. Later waits get another one, so no wait ends early, even if the process was paused.
func (t *Timeout) startTimer() {
	t.mu.Lock()
	defer t.mu.Unlock()
	expired := t.expired
	t.expired = nil
	crash.AfterFunc(t.length, func() { close(expired) })
}
