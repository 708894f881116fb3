package session

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Every node times the expiry of every session, so that a change of leader does not begin it anew. But only the leader of a
// session's shard acts: it ends a session whose time is over, and reports a client that was lost with its node and triggers its will.
// It acts under the claim, so a client that returns at that moment has either the whole session or none.
// It also hands over the messages of shared subscriptions that wait for an absent client.

const (
	// maxSweepers is how many sessions a sweeper sweeps at a time. Their records share the fsyncs.
	maxSweepers = 256
	// sweepInterval is the time before a sweep that has failed is repeated.
	sweepInterval = 500 * time.Millisecond
)

// A sweeper has the sessions that wait for their leader to act.
type sweeper struct {
	registry *Registry

	mu      sync.Mutex
	waiting []*Client        // guarded by mu
	listed  map[*Client]bool // guarded by mu; those that wait or are being swept
	workers int              // guarded by mu
}

// followHolder starts or stops the expiry when the holder of the session has changed; with changed, also if it seems the same.
func (c *Client) followHolder(changed bool) {
	c.mu.Lock()
	if c.FollowHolder() || changed {
		c.stopEndLocked()
	}
	timed := c.ending != nil
	c.mu.Unlock()
	if !timed {
		c.awaitEnd()
	}
	c.sweepSoon()
	c.watchGroups()
}

// needsSweep reports whether this node must act on the session, and whether it must end it.
func (c *Client) needsSweep() (needs, ends bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := c.WillPending() || c.lost.Load() || c.current == nil && c.strands.Load()
	return (c.overdue || waits && !c.closed) && c.Holder() == 0 && c.IsLed(), c.overdue
}

// sweepSoon has the session swept, if it needs that. It does not block.
func (c *Client) sweepSoon() {
	switch needs, _ := c.needsSweep(); {
	case !needs:
	case len(c.shares()) > 0:
		c.host.memberSweeper.add(c)
	default:
		c.host.sweeper.add(c)
	}
}

func (w *sweeper) add(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.registry.stopping() || w.listed[c] {
		return
	}
	if w.listed == nil {
		w.listed = make(map[*Client]bool)
	}
	w.listed[c], w.waiting = true, append(w.waiting, c)
	if w.workers < maxSweepers {
		w.workers++
		w.registry.o.Running.Go(w.work) // ends when no session waits
	}
}

func (w *sweeper) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = nil
}

func (w *sweeper) work() {
	o := &w.registry.o
	for c := w.next(); c != nil; c = w.next() {
		if err := c.sweep(); err != nil {
			o.Logger.Debug("cannot end a session, trigger its will or forward its messages, retrying", "vhost", o.Host.Name(), "client", c.ClientID(), "error", err)
			syncs.Sleep(sweepInterval, o.Done)
		}
		w.mu.Lock()
		delete(w.listed, c)
		w.mu.Unlock()
		c.sweepSoon()
	}
}

// next takes a session; nil ends the worker.
func (w *sweeper) next() *Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) == 0 {
		if w.workers--; w.workers == 0 {
			w.waiting, w.listed = nil, nil
		}
		return nil
	}
	c := w.waiting[0]
	w.waiting[0], w.waiting = nil, w.waiting[1:]
	return c
}

func (c *Client) sweep() error {
	if c.ref().IsProxy() {
		return c.sweepProxy()
	}
	if needs, _ := c.needsSweep(); !needs {
		return nil
	}
	return c.withClaim(context.Background(), true, func() error {
		c.reportLost()
		switch needs, ends := c.needsSweep(); { // the client may have come and gone
		case !needs:
			return nil
		case ends:
			return c.endExpired()
		}
		if c.WillPending() {
			return c.TriggerPendingWill()
		}
		return c.forwardStranded()
	})
}

func (c *Client) reportLost() {
	if c.lost.Swap(false) {
		c.host.o.OnLost(c.ClientID(), c.ownerName())
	}
}

// ownerName returns the name of the session's user; an empty text if the user no longer exists.
func (c *Client) ownerName() string {
	if access := c.ownerAccess(); access != nil {
		return access.User()
	}
	return ""
}
