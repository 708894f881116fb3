package shard

// The layer above learns of sessions and producers from the results of its own requests. Observers tell it the rest: what the
// entries of another leader have changed, and whether this node leads. The shard's goroutine calls them, after recovery;
// they must not wait for a shard.

// A SessionObserver follows the durable sessions of a virtual host.
type SessionObserver interface {
	// SessionChanged reports a new or changed session, with the filters that were added, changed or removed.
	SessionChanged(s *Session, filters []string)
	SessionEnded(s *Session)
	// SessionLed reports that this node begins or ceases to lead the shard of a session.
	SessionLed(s *Session, leads bool)
}

// A ProducerObserver follows the producers of a virtual host, as a SessionObserver follows its sessions.
type ProducerObserver interface {
	ProducerChanged(p *Producer)
	ProducerEnded(p *Producer)
	ProducerLed(p *Producer, leads bool)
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
	o, leads := h.observers.Load(), !s.following.Load()
	for sess := range s.sessions {
		if sess.host == h {
			o.SessionChanged(sess, sess.Filters())
			if leads {
				o.SessionLed(sess, true)
			}
		}
	}
	for _, p := range s.producers {
		if p.host == h {
			o.ProducerChanged(p)
			o.ProducerLed(p, leads)
		}
	}
}

func (s *Shard) reportLeadership(leads bool) {
	for sess := range s.sessions {
		if o := sess.host.observers.Load(); o != nil {
			o.SessionLed(sess, leads)
		}
	}
	for _, p := range s.producers {
		if o := p.host.observers.Load(); o != nil {
			o.ProducerLed(p, leads)
		}
	}
}
