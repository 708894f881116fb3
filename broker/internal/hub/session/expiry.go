package session

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// SetExpiry changes for how long the session outlives its connection, as DISCONNECT may. A session with expiry zero
// still ends with its connection. [MQTT 5 §3.14.2.2.2]
func (s *Session) SetExpiry(ctx context.Context, seconds uint32) error {
	return s.state.SetExpiry(ctx, seconds)
}

// awaitEnd starts the timer that ends a session without a connection. After a restart, the time begins anew.
// [MQTT5-3.1.2-23], [MQTT5-4.1.0-2]
func (c *Client) awaitEnd() {
	expiry := c.Expiry()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil && !c.closed && expiry != record.NeverExpires && c.Holder() == 0 {
		c.endAfterLocked(time.Duration(expiry) * time.Second)
	}
}

// retryEndInterval is the time before the end of a closed session is written again, when the log has refused it.
const retryEndInterval = 5 * time.Second

// endLater ends a closed session again.
func (c *Client) endLater() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endAfterLocked(retryEndInterval)
}

func (c *Client) endAfterLocked(wait time.Duration) {
	if c.host.stopping() {
		return
	}
	c.stopEndLocked()
	var timer *time.Timer
	timer = crash.AfterFunc(wait, func() { c.expire(&timer) })
	c.ending = timer
}

// stopEndLocked stops the timer of awaitEnd; mu is held.
func (c *Client) stopEndLocked() {
	if c.ending != nil {
		c.ending.Stop()
		c.ending, c.overdue = nil, false
	}
}

// expire has the sweeper end the session, unless its timer, which mu guards, was stopped.
func (c *Client) expire(timer **time.Timer) {
	c.mu.Lock()
	c.overdue = c.overdue || c.ending == *timer
	c.mu.Unlock()
	c.sweepSoon()
}

func (c *Client) endExpired() error {
	r, outlived := c.host, c.Expiry() > 0
	err := c.end(context.Background())
	if err == nil && outlived {
		r.o.Stats.Expired.Add(1)
		r.o.Logger.Debug("session expired", "vhost", r.o.Host.Name(), "client", c.ClientID())
	}
	return err
}
