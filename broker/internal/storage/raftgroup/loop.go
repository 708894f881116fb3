package raftgroup

import "sync"

// Loop is the owner of a group that has no other: a goroutine that runs functions, one after the other.
type Loop struct {
	mu     sync.Mutex
	filled sync.Cond
	todo   []func(*Group) // guarded by mu
	closed bool           // guarded by mu
	ended  chan struct{}  // closed when Run has returned
}

// NewLoop makes a loop. Notify is for the options of its group; Run begins to work.
func NewLoop() *Loop {
	l := &Loop{ended: make(chan struct{})}
	l.filled.L = &l.mu
	return l
}

// Notify is GroupOptions.Notify.
func (l *Loop) Notify(w *Write) { l.Post(func(g *Group) { g.HandleWritten(w) }) }

// Do has the owner run a function; it returns false if the loop is closed and did not accept it.
func (l *Loop) Do(f func(*Group)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.todo = append(l.todo, f)
	l.filled.Signal()
	return true
}

// Post has the owner run a function, also while a closed loop waits for its writes.
func (l *Loop) Post(f func(*Group)) {
	l.mu.Lock()
	l.todo = append(l.todo, f)
	l.mu.Unlock()
	l.filled.Signal()
}

// Probe returns when the owner has run the functions that wait, or has ended.
func (l *Loop) Probe() {
	answered := make(chan struct{})
	l.Post(func(*Group) { close(answered) })
	select {
	case <-answered:
	case <-l.ended:
	}
}

// Run is the owner's goroutine for a group that was started; it ends when the loop is closed and no write is under way.
// Proposals that still wait for peers are dropped then.
func (l *Loop) Run(g *Group) {
	defer close(l.ended)
	defer g.Stop()
	for g.Advance(); ; g.Advance() {
		todo, ok := l.take(g.Pending())
		if !ok {
			return
		}
		for _, f := range todo {
			f(g)
		}
	}
}

func (l *Loop) take(expecting bool) ([]func(*Group), bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.todo) == 0 {
		if l.closed && !expecting {
			return nil, false
		}
		l.filled.Wait()
	}
	todo := l.todo
	l.todo = nil
	return todo, true
}

// Close makes Run end.
func (l *Loop) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.filled.Broadcast()
}
