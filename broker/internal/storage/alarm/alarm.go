// Package alarm blocks publishers while the broker is short of disk space (Gate) or memory (Memory). Their connections are not
// read meanwhile, so the publishers' sockets fill.
package alarm

import (
	"sync"
	"sync/atomic"
)

// Gate blocks publishers while it is set.
type Gate struct {
	blocked atomic.Bool

	mu      sync.Mutex
	cleared chan struct{} // guarded by mu; closed when the alarm clears, nil when no publisher waits
}

// Set raises or clears the alarm.
func (g *Gate) Set(blocked bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.blocked.Store(blocked)
	if !blocked && g.cleared != nil {
		close(g.cleared)
		g.cleared = nil
	}
}

// Wait returns when the alarm is clear, when the broker stops, or when the connection ends.
func (g *Gate) Wait(stop, ended <-chan struct{}) {
	for g.blocked.Load() {
		g.mu.Lock()
		if !g.blocked.Load() {
			g.mu.Unlock()
			return
		}
		if g.cleared == nil {
			g.cleared = make(chan struct{})
		}
		opened := g.cleared
		g.mu.Unlock()
		select {
		case <-opened:
		case <-stop:
			return
		case <-ended:
			return
		}
	}
}

// Blocked reports whether publishers wait.
func (g *Gate) Blocked() bool { return g.blocked.Load() }
