package syncs

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Timeout bounds waits that are frequent and nearly always short. The waits that begin at about the same time share a timer, because
// setting and stopping a timer costs more than the rest of such a wait. Its methods are safe for concurrent use.
type Timeout struct {
	length time.Duration

	mu      sync.Mutex
	expired chan struct{} // guarded by mu; for the waits that begin before its timer starts; may be nil
}

// maxTimers is how many timers a Timeout has running at once. They need not be stopped.
const maxTimers = 100

// NewTimeout returns a Timeout for waits of a length.
func NewTimeout(length time.Duration) *Timeout { return &Timeout{length: length} }

// Begin begins a wait. It returns a channel that is closed when the length has passed, or up to a hundredth later.
func (t *Timeout) Begin() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.expired == nil {
		t.expired = make(chan struct{})
		crash.AfterFunc(t.length/maxTimers, t.startTimer)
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
