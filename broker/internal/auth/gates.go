package auth

import (
	"container/list"
	"context"
	"sync"
)

// gates are counting semaphores by key, which take memory only while they are in use. The zero value is ready for use.
//
// A gate admits its oldest and its newest waiter in turn. The oldest is never starved, and the newest does not wait for a whole
// burst of attempts that came before it, by which time it would have given up.
type gates[K comparable] struct {
	mu    sync.Mutex
	byKey map[K]*gate // guarded by mu
}

type gate struct {
	inside    int
	waiting   list.List // of chan struct{}, which is closed to admit the waiter
	newest    bool      // is admitted next
	ahead     list.List // like waiting, of the returners
	overtakes int       // returners that were admitted since the last newcomer
}

// enter waits until fewer than room others are inside the gate of a key, and reports whether it has entered. It gives up when ctx
// ends or needless is closed. A caller that has entered calls leave.
func (gs *gates[K]) enter(ctx context.Context, key K, room int, needless <-chan struct{}) bool {
	return gs.enterAs(ctx, key, room, needless, newcomer)
}

// enterNow enters the gate of a key if no other caller is inside, and reports whether it has.
func (gs *gates[K]) enterNow(key K) bool {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.byKey[key] != nil {
		return false
	}
	if gs.byKey == nil {
		gs.byKey = make(map[K]*gate)
	}
	gs.byKey[key] = &gate{inside: 1}
	return true
}

// A precedence is a waiter's place at a gate.
type precedence bool

const (
	newcomer precedence = false
	returner precedence = true // continues work that it has begun, and goes before the newcomers
)

// maxOvertakes is how many returners in a row go before a newcomer.
const maxOvertakes = 4

func (gs *gates[K]) enterAs(ctx context.Context, key K, room int, needless <-chan struct{}, as precedence) bool {
	gs.mu.Lock()
	if gs.byKey == nil {
		gs.byKey = make(map[K]*gate)
	}
	g := gs.byKey[key]
	if g == nil {
		g = new(gate)
		gs.byKey[key] = g
	}
	if g.inside < room {
		g.inside++
		gs.mu.Unlock()
		return true
	}
	admitted, line := make(chan struct{}), &g.waiting
	if as == returner {
		line = &g.ahead
	}
	place := line.PushBack(admitted)
	gs.mu.Unlock()
	select {
	case <-admitted:
		return true
	case <-ctx.Done():
	case <-needless:
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	select {
	case <-admitted: // at the same moment
		gs.leaveLocked(key)
	default:
		line.Remove(place)
	}
	return false
}

// leave passes the caller's place to a waiter.
func (gs *gates[K]) leave(key K) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.leaveLocked(key)
}

func (gs *gates[K]) leaveLocked(key K) {
	g := gs.byKey[key]
	if next := g.ahead.Front(); next != nil && (g.overtakes < maxOvertakes || g.waiting.Len() == 0) {
		g.overtakes++
		close(g.ahead.Remove(next).(chan struct{}))
		return
	}
	g.overtakes = 0
	next := g.waiting.Front()
	if next == nil {
		if g.inside--; g.inside == 0 {
			delete(gs.byKey, key)
		}
		return
	}
	if g.newest {
		next = g.waiting.Back()
	}
	g.newest = !g.newest
	close(g.waiting.Remove(next).(chan struct{}))
}
