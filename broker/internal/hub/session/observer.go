package session

import "github.com/turnstone-mq/turnstone/broker/internal/engine/shard"

var _ shard.SessionObserver = (*Registry)(nil)

// SessionChanged takes over a session of the log, and updates the router for some of its filters.
func (r *Registry) SessionChanged(state *shard.Session, filters []string) {
	c := r.clientOf(state)
	if c.connection() == nil { // otherwise Open and Review do it, with the connection's access
		c.review(c.ownerAccess()) //nolint:errcheck // there is no connection to tell
	}
	c.install(filters)
	c.followHolder(false)
}

// SessionEnded removes a session that the log has ended.
func (r *Registry) SessionEnded(state *shard.Session) {
	c := r.clientOf(state)
	c.close()
	c.leave()
	r.remove(c)
}

// SessionLed does what was left to the leader of a session.
func (r *Registry) SessionLed(state *shard.Session) { r.sweeper.add(r.clientOf(state)) }

// ClaimChanged follows the holder of a session.
func (r *Registry) ClaimChanged(clientID string, fenced bool) {
	if c := r.session(clientID); c != nil {
		c.lost.Store(fenced && c.IsLed() && !c.isTap() && r.o.ReportsLost())
		c.followHolder(true)
	}
}
