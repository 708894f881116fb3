// Package alarm blocks publishers while a queue has used up its share (Backlog), or the broker is short of disk space (Gate) or memory
// (Memory). Their connections are not read meanwhile, so the publishers' sockets fill. It also has backlogs evicted from memory.
package alarm

import (
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Gate blocks publishers while it is set.
type Gate struct {
	blocked atomic.Bool
	since   atomic.Pointer[time.Time] // when the alarm was last raised
	cleared syncs.Signal
}

// Set raises or clears the alarm.
func (g *Gate) Set(blocked bool) {
	if blocked {
		g.since.Store(new(time.Now()))
	}
	if g.blocked.Store(blocked); !blocked {
		g.cleared.Broadcast()
	}
}

// Wait returns true when the alarm is clear, and false when the broker stops or the connection ends.
func (g *Gate) Wait(stop, ended <-chan struct{}) bool {
	return g.cleared.Await(func() bool { return !g.Blocked() }, ended, stop)
}

// Blocked reports whether publishers wait.
func (g *Gate) Blocked() bool { return g.blocked.Load() }
