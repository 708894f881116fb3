package shard

import "github.com/turnstone-mq/turnstone/broker/internal/engine/record"

// On a single node the layer above learns of sessions and producers from the results of its own requests. In a cluster observers tell it
// what the log has changed, whichever node has asked for that. The shard's goroutine calls them, after recovery; they must not wait for a shard.

// A SessionObserver follows the durable sessions of a virtual host.
type SessionObserver interface {
	// SessionChanged reports a new or changed session, with the filters that were added, changed or removed.
	SessionChanged(s *Session, filters []string)
	SessionEnded(s *Session)
	// SessionLed reports that this node begins to lead the shard of a session.
	SessionLed(s *Session)
	// ClaimChanged reports that a claim was acquired for a client or freed since, or that this is not known. Fenced means
	// that its holder was lost.
	ClaimChanged(name string, fenced bool)
}

// A ProducerObserver follows the producers of a virtual host, as a SessionObserver follows its sessions.
type ProducerObserver interface {
	ProducerChanged(p *Producer)
	ProducerEnded(p *Producer)
	// ProducerClaimed is ClaimChanged.
	ProducerClaimed(name string)
}

type observers struct {
	SessionObserver
	ProducerObserver
}

// Declare completes a virtual host of AddHost, whose Hooks are set. The observers get the clients that the shards have already.
func (h *Host) Declare(sessions SessionObserver, producers ProducerObserver) {
	h.observers.Store(&observers{sessions, producers})
	for _, s := range h.store.shards {
		if s.started.Load() {
			s.Post(localOp(func(s *Shard, _ int64) { s.adoptHost(h) }))
		}
	}
}

// declared reports whether the catalogue has, or had, the virtual host: only then does it have Hooks.
func (h *Host) declared() bool { return h.observers.Load() != nil }

// observersOf returns the observers to tell of an applied record; nil if there are none, or if they know of it.
func (a *applier) observersOf(h *Host) *observers {
	if a.proposed || a.shard.recovering() {
		return nil
	}
	return h.observers.Load()
}

func (a *applier) sessionChanged(s *Session, filters []string) {
	if o := a.observersOf(s.host); o != nil {
		o.SessionChanged(s, filters)
	}
}

// reportClients reports the clients of a virtual host that the log had before the catalogue.
func (s *Shard) reportClients(h *Host) {
	o := h.observers.Load()
	for sess := range s.sessions {
		if sess.host == h {
			o.SessionChanged(sess, sess.Filters())
		}
	}
	for _, p := range s.producers {
		if p.host == h {
			o.ProducerChanged(p)
		}
	}
}

func (s *Shard) reportLeadership() {
	for sess := range s.sessions {
		if o := sess.host.observers.Load(); o != nil {
			o.SessionLed(sess)
		}
	}
}

// reportClaim reports a claim that was acquired or freed.
func (s *Shard) reportClaim(c *record.Claim, fenced bool) {
	if h := s.store.host(c.VirtualHost); h != nil && c.Serves && !s.recovering() {
		h.reportClaim(c.Name, fenced)
	}
}

func (h *Host) reportClaim(name string, fenced bool) {
	if o := h.observers.Load(); o != nil && h.Clustered() {
		o.ClaimChanged(name, fenced)
		o.ProducerClaimed(name)
	}
}

// reportAllClaims reports that any number of holders may have come and gone, as during the entries that a snapshot skips.
func (s *Shard) reportAllClaims() {
	for sess := range s.sessions {
		sess.host.reportClaim(sess.clientID, false)
	}
	for _, p := range s.producers {
		p.host.reportClaim(ProducerClaim+p.name, false)
	}
}
