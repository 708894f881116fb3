package hub

import (
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Transient queues and exchanges of clients are not in the catalogue, but share a name space with its objects. The
// first to use a name gets it: the catalogue creates no object while a client has a transient one of its name, and a
// client that declares a transient one waits for a change that creates an object of the name.

// reservation is the name of an object that a change is about to create.
type reservation struct {
	host *VirtualHost
	key  object.Key
}

// Reserve reserves the name of an object that a plan creates, until EndReservations; it returns false if a client has the name.
func (r runtime) Reserve(k object.Key, declared bool) bool {
	v, err := r.VirtualHost(k.VirtualHost)
	if err != nil {
		return true // the plan creates it, too
	}
	v.Queues.mu.Lock()
	defer v.Queues.mu.Unlock()
	if v.Queues.isTransient(k, declared) {
		return false
	}
	if v.Queues.reserved == nil {
		v.Queues.reserved = make(map[object.Key]struct{})
	}
	v.Queues.reserved[k] = struct{}{}
	r.reserved = append(r.reserved, reservation{v, k})
	return true
}

// isTransient reports whether a client has a queue or an exchange of a name that is not in the catalogue; mu is held.
func (qs *Queues) isTransient(k object.Key, declared bool) bool {
	switch k.Kind {
	case object.KindQueue:
		q := qs.byName[k.Name]
		return q != nil && !q.Declared()
	case object.KindExchange:
		_, there := qs.host.router.Exchange(k.Name)
		return there && !declared
	}
	return false
}

// EndReservations releases the names that Reserve reserved.
func (r runtime) EndReservations() {
	for _, n := range r.reserved {
		n.host.Queues.mu.Lock()
		delete(n.host.Queues.reserved, n.key)
		n.host.Queues.mu.Unlock()
	}
	r.reserved = nil
}

// claimName calls fn, which makes a transient queue or exchange unless there is one of the name, with mu held. It
// first waits for a change that creates an object of the name.
func (qs *Queues) claimName(kind object.Kind, name string, fn func()) {
	k := object.Key{Kind: kind, VirtualHost: qs.host.Name(), Name: name}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for {
		if _, reserved := qs.reserved[k]; !reserved {
			break
		}
		qs.mu.Unlock()
		qs.hub.metadata.AwaitChange()
		qs.mu.Lock()
	}
	fn()
}
