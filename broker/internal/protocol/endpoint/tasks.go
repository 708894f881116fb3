package endpoint

import (
	"sync"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Tasks are the functions that other goroutines have queued for the reader of a connection, which alone may touch its
// protocol state. The zero value has none.
type Tasks struct {
	mu     sync.Mutex
	list   []func() // guarded by mu
	closed bool     // guarded by mu; the reader has ended
	wake   Signal   // of a reader that waits for something else than its peer
}

// Add queues a function; it returns false if the reader has ended. The caller then calls Conn.Notify.
func (t *Tasks) Add(task func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.list = append(t.list, task)
	t.wake.Raise()
	return true
}

// Ready returns a channel that is ready when there are functions to run, including those that were queued before.
func (t *Tasks) Ready() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.wake.Channel()
	if len(t.list) > 0 {
		t.wake.Raise()
	}
	return c
}

// Run runs the queued functions; with last, no more are accepted.
func (t *Tasks) Run(owner crash.Owner, last bool) {
	for {
		t.mu.Lock()
		list := t.list
		t.list = nil
		t.closed = t.closed || last
		t.mu.Unlock()
		if len(list) == 0 {
			return
		}
		for _, task := range list {
			crash.Each(owner, task)
		}
	}
}
