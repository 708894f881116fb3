// Package delay has the clock that publishes delayed messages when they are due. The messages
// wait in the logs of shards.
package delay

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Clock has one goroutine with one system timer for all its Timers. It starts a goroutine for each that is due.
type Clock struct {
	now     func() int64 // milliseconds since 1970
	timers  []*Timer
	earlier chan struct{} // has room for one
}

// NewClock returns a clock without timers.
func NewClock(now func() int64) *Clock { return &Clock{now: now, earlier: make(chan struct{}, 1)} }

// A Timer has the time at which the next message of one shard, or of the memory, is due.
type Timer struct {
	clock  *Clock
	move   func()
	due    atomic.Int64  // milliseconds since 1970; never when nothing waits
	moving atomic.Bool   // a goroutine of the clock calls Fire
	turn   chan struct{} // has an element during move

	waitMu  sync.Mutex
	waiters []waiter // guarded by waitMu
}

// A waiter is a call of Await.
type waiter struct {
	since int64
	done  chan struct{}
}

const never = 0

// NewTimer adds a timer, before Run. Move publishes messages until none is due, and sets the timer again.
func (c *Clock) NewTimer(move func()) *Timer {
	t := &Timer{clock: c, move: move, turn: make(chan struct{}, 1)}
	c.timers = append(c.timers, t)
	return t
}

// Set sets when the next message is due, if there is one.
func (t *Timer) Set(due int64, ok bool) {
	if !ok {
		due = never
	}
	if was := t.due.Swap(due); due != never && (was == never || due < was) {
		t.clock.wake()
	}
}

// Fire moves the due messages, after a move that is under way.
func (t *Timer) Fire() {
	t.turn <- struct{}{}
	defer func() { <-t.turn }()
	t.move()
}

// Await returns when the messages that are due now have been moved, or when ctx ends.
func (t *Timer) Await(ctx context.Context) {
	w := waiter{since: t.clock.now(), done: make(chan struct{})}
	t.waitMu.Lock()
	if !t.dueAt(w.since) && !t.moving.Load() {
		t.waitMu.Unlock()
		return
	}
	t.waiters = append(t.waiters, w)
	t.waitMu.Unlock()
	select {
	case <-w.done:
	case <-ctx.Done():
		t.release(func(other waiter) bool { return other == w })
	}
}

func (t *Timer) dueAt(now int64) bool {
	due := t.due.Load()
	return due != never && due <= now
}

// Moved ends the calls of Await whose messages have been moved. A move calls it between two batches.
func (t *Timer) Moved() { t.release(func(w waiter) bool { return !t.dueAt(w.since) }) }

func (t *Timer) release(done func(waiter) bool) {
	t.waitMu.Lock()
	defer t.waitMu.Unlock()
	t.waiters = slices.DeleteFunc(t.waiters, func(w waiter) bool {
		if !done(w) {
			return false
		}
		close(w.done)
		return true
	})
}

// clockInterval is the longest time between two checks of the clock: the time of day can be set.
const clockInterval = time.Minute

func (c *Clock) wake() { syncs.Offer(c.earlier, struct{}{}) }

// Run fires timers, in goroutines of running, until stop is closed.
func (c *Clock) Run(running *crash.Group, stop <-chan struct{}) {
	t := time.NewTimer(clockInterval)
	defer t.Stop()
	for {
		t.Reset(c.start(running))
		select {
		case <-stop:
			return
		case <-c.earlier:
		case <-t.C:
		}
	}
}

// start starts the moves that are due, and returns how long to wait for the next one.
func (c *Clock) start(running *crash.Group) time.Duration {
	wait := clockInterval
	now := c.now()
	for _, w := range c.timers {
		due := w.due.Load()
		switch {
		case w.moving.Load(): // the goroutine that moves wakes the clock at its end
		case due == never:
			w.Moved()
		case due > now:
			w.Moved()
			wait = min(wait, time.Duration(due-now)*time.Millisecond)
		default:
			w.moving.Store(true)
			running.Go(func() { // ends when nothing is due, or when the store stops
				defer c.wake()
				defer w.moving.Store(false)
				w.Fire()
			})
		}
	}
	return wait
}
