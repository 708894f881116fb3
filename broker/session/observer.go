package session

import (
	"github.com/turnstone-mq/turnstone/broker/shard"
)

var _ shard.SessionObserver = (*Registry)(nil)

// SessionChanged takes over a session of another leader, and updates the router for some of its filters.
func (r *Registry) SessionChanged(state *shard.Session, filters []string) {
	c := r.clientOf(state)
	c.review(c.ownerAccess()) //nolint:errcheck // a follower has no connection to tell
	c.install(filters)
}

// SessionEnded removes a session that another leader has ended.
func (r *Registry) SessionEnded(state *shard.Session) {
	c := r.clientOf(state)
	c.close()
	c.leave()
	r.remove(c)
}

// SessionLed starts the expiry of a session on a new leader. On a deposed one it ends the connection, whose consumer is void.
func (r *Registry) SessionLed(state *shard.Session, leads bool) {
	c := r.clientOf(state)
	if leads {
		c.awaitEnd()
		return
	}
	c.mu.Lock()
	c.stopEndLocked()
	current := c.current
	c.mu.Unlock()
	if current != nil {
		r.o.Running.Go(current.sink.Displaced) // ends at once; it may publish an event
	}
}
