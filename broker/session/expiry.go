package session

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/crash"
	"github.com/turnstone-mq/turnstone/broker/record"
)

// SetExpiry changes for how long the session outlives its connection, as DISCONNECT may. A session with expiry zero
// still ends with its connection. [MQTT 5 §3.14.2.2.2]
func (s *Session) SetExpiry(ctx context.Context, seconds uint32) error {
	return s.state.SetExpiry(ctx, seconds)
}

// awaitEnd starts the timer that ends a session without a connection. After a restart or a change of leader, the time begins anew.
// [MQTT5-3.1.2-23], [MQTT5-4.1.0-2]
func (c *Client) awaitEnd() {
	expiry := c.Expires()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil || c.closed || expiry == record.NeverExpires || c.CheckLeader() != nil || c.MayBeConnectedElsewhere() {
		return
	}
	c.stopEndLocked()
	c.ending = crash.AfterFunc(time.Duration(expiry)*time.Second, c.expire)
}

// stopEndLocked stops the timer of awaitEnd; mu is held.
func (c *Client) stopEndLocked() {
	if c.ending != nil {
		c.ending.Stop()
		c.ending = nil
	}
}

// expire ends the session unless a connection is attached. It is called by its timer.
func (c *Client) expire() {
	r := c.host
	r.o.Host.Lock(c.ClientID()) // no connection attaches meanwhile
	defer r.o.Host.Unlock(c.ClientID())
	c.mu.Lock()
	due := c.current == nil && !c.closed && c.ending != nil
	c.mu.Unlock()
	if !due {
		return
	}
	if err := c.end(context.Background()); err != nil {
		r.o.Logger.Warn("cannot delete expired session", "vhost", r.o.Host.Name(), "client", c.ClientID(), "error", err)
		return
	}
	r.o.Stats.Expired.Add(1)
	r.o.Logger.Debug("session expired", "vhost", r.o.Host.Name(), "client", c.ClientID())
}
