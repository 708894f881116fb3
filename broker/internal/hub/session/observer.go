package session

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

var _ client.SessionObserver = (*Registry)(nil)

// SessionChanged takes over a session of the log, and updates the router for some of its filters.
func (r *Registry) SessionChanged(saved *state.Session, filters []string) {
	c := r.clientOf(saved)
	c.reviewIfAbsent()
	c.install(filters)
	c.followHolder(false)
}

// SessionEnded removes a session that the log has ended.
func (r *Registry) SessionEnded(saved *state.Session) {
	c := r.clientOf(saved)
	c.close()
	c.leave()
	r.remove(c)
}

// SessionLed does what was left to the leader of a session.
func (r *Registry) SessionLed(saved *state.Session) { r.clientOf(saved).sweepSoon() }

// ClaimChanged follows the holder of a session. Every node notes a lost client, since the leader may change before it has reported that.
func (r *Registry) ClaimChanged(clientID string, fenced bool) {
	if c := r.session(clientID); c != nil {
		c.lost.Store(fenced && !c.isTap() && r.o.ReportsLost())
		c.followHolder(true)
	}
}

// TaskEnded notes that a sweep has reported the client, if it was lost.
func (r *Registry) TaskEnded(clientID string) {
	if c := r.session(clientID); c != nil {
		c.lost.Store(false)
	}
}

// SessionOf returns the state of a client's session; nil if there is none.
func (r *Registry) SessionOf(clientID string) *state.Session {
	if c := r.session(clientID); c != nil {
		return c.Session.Session
	}
	return nil
}
