package session

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// The owner of a session includes the terms of its client's login: the rights from its login source, and their expiry. So every node knows
// what the session may have. When they expire while the client is away, its subscriptions are suspended until it returns with a new credential.

// Renew brings the session up to date after its client has renewed its login. When it returns, every node routes by the new terms.
func (s *Session) Renew(ctx context.Context) error {
	if companion := s.companion(); companion != nil {
		if err := companion.Renew(ctx); err != nil {
			return err
		}
	}
	c := s.state
	if err := s.setOwner(ctx); err != nil {
		return err
	}
	c.countMemory()
	c.follow()
	return c.AwaitVisible(ctx)
}

// setOwner stores the terms of the connection's login, unless another connection has the session.
func (s *Session) setOwner(ctx context.Context) error {
	c := s.state
	c.host.o.Host.Lock(c.ClientID())
	defer c.host.o.Host.Unlock(c.ClientID())
	if c.connection() != s {
		return errTakenOver()
	}
	return c.SetOwner(ctx, s.access.Owner())
}

// lapses has a timer for each session whose owner's login expires. Most sessions need none, so the timers are not in the Client.
type lapses struct {
	mu      sync.Mutex
	timers  map[*Client]*time.Timer // guarded by mu
	stopped bool                    // guarded by mu
}

// watch has a session reviewed when the login of its present owner expires.
func (l *lapses) watch(c *Client) {
	expires := c.Identity().Expires()
	if expires.IsZero() { // a timer for a former owner does no harm
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetLocked(c)
	if l.stopped || c.ended() {
		return
	}
	if l.timers == nil {
		l.timers = make(map[*Client]*time.Timer)
	}
	l.timers[c] = crash.AfterFunc(time.Until(expires), func() { l.lapse(c) })
}

func (l *lapses) lapse(c *Client) {
	switch {
	case c.host.stopping():
	case time.Now().Before(c.Identity().Expires()): // the login was renewed, or the clock was set back
		l.watch(c)
	default:
		c.follow()
	}
}

// forget stops the timer of a session that has ended.
func (l *lapses) forget(c *Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetLocked(c)
}

func (l *lapses) forgetLocked(c *Client) {
	if timer := l.timers[c]; timer != nil {
		timer.Stop()
		delete(l.timers, c)
	}
}

func (l *lapses) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	for c := range l.timers {
		l.forgetLocked(c)
	}
}
