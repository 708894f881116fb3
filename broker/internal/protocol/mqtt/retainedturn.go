package mqtt

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A page for a session's queue is copied several times, in a cluster on every node, and its connection counts only one copy. So the heavy
// pages of all connections take turns.

const (
	// maxHeavyPages is how many pages below budget.Large are on their way at a time, beside one larger page.
	maxHeavyPages = 4
	// pageTurnTimeout ends the turn of a page whose shard is stuck.
	pageTurnTimeout = 5 * time.Second
)

// pageTurns has an element for each page on its way. The zero value is ready for use.
type pageTurns struct {
	once         sync.Once
	heavy, large chan struct{}
}

// needsTurn reports whether a page of a size must wait for pageTurns.enter.
func (p *replaying) needsTurn(bytes int64) bool { return p.qos > 0 && bytes >= heavyPage }

// enter waits for the turn of the page that a replay lacks. The caller ends the turn. It returns false if ended is closed first.
func (t *pageTurns) enter(p *replaying, ended <-chan struct{}) (_ *syncs.Turn, ok bool) {
	if !p.needsTurn(p.lacks) {
		return nil, true
	}
	t.once.Do(func() { t.heavy, t.large = make(chan struct{}, maxHeavyPages), make(chan struct{}, 1) })
	places := t.heavy
	if p.lacks >= budget.Large {
		places = t.large
	}
	select {
	case places <- struct{}{}:
	case <-ended:
		return nil, false
	}
	return syncs.BeginTurn(pageTurnTimeout, func() { <-places }), true
}
