package catalog

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster the catalogue also has the transient objects of clients: queues and exchanges that are
// not durable, and their bindings. Only the plans of clients, and View.All, see them. For everything else they are names that are taken,
// as on a single node, whose catalogue does not have them. So their names are unique in the cluster, and they need no second path
// between the nodes.

// A Lifetime is what a transient object depends on. It is immutable.
type Lifetime struct {
	// Processes are those that ran at the declaration or at the last renewal; of an exclusive queue, that of its connection. The object
	// ends when none is left. A binding without any ends with its transient queue or exchange.
	Processes []uint64 `json:"processes,omitempty"`
	// An exclusive queue, which only earlier versions stored here, has the number of its connection, and ends with a lease.
	Origin uint64 `json:"origin,omitempty"`
	Lease  uint64 `json:"lease,omitempty"`
}

// A Client is a connection to a member of a cluster, which may declare transient objects.
type Client struct {
	Running []uint64 // the processes that have a lease
}

// For sets the client whose changes the next Plan gets; nil for changes that are not a client's.
func (d *Draft) For(c *Client) { d.client = c }

// Ended returns the deletions of the transient objects whose lifetime has ended, for the plan of a client.
func (s *State) Ended(ended func(*Lifetime) bool) (deletions []object.Change) {
	for k, l := range s.transient {
		if ended(l) {
			deletions = append(deletions, unconditionally(s.objects[k]))
		}
	}
	return deletions
}

// Renewable returns the keys of the transient objects whose lifetime is due for a renewal.
func (s *State) Renewable(due func(*Lifetime) bool) (keys []object.Key) {
	for k, l := range s.transient {
		if due(l) {
			keys = append(keys, k)
		}
	}
	return keys
}

// Renewal returns the command that lets transient objects depend on other processes; nil if none of the objects is left.
func (s *State) Renewal(keys []object.Key, processes []uint64) ([]byte, error) {
	d := s.Draft(Passwords{})
	for _, k := range keys {
		if l := s.transient[k]; l != nil && len(l.Processes) > 0 {
			d.put(*s.objects[k], &Lifetime{Processes: processes})
		}
	}
	return d.Command()
}

// IsRenewal reports whether only the lifetime has changed. A transient object changes in no other way.
func (c Change) IsRenewal() bool { return c.Lifetime != nil && c.Before != nil && c.After != nil }

// lifetime returns that of a planned object; nil unless it is transient.
func (d *Draft) lifetime(k object.Key) *Lifetime {
	if _, changed := d.changed[k]; changed {
		return d.lifetimes[k]
	}
	return d.transient[k]
}

// hidden reports whether an object is transient, and the present changes are not a client's.
func (d *Draft) hidden(k object.Key) bool { return d.client == nil && d.lifetime(k) != nil }

// newLifetime returns the lifetime of an object that is about to be created; nil unless it is transient.
func (d *Draft) newLifetime(o *object.Object) *Lifetime {
	c := d.client
	if c == nil {
		return nil
	}
	switch up := parents(o); {
	case slices.ContainsFunc(up, func(p object.Key) bool { return d.lifetime(p) != nil }):
		return &Lifetime{}
	case !durable(o) || slices.ContainsFunc(up, func(p object.Key) bool { return !durable(d.get(p)) }):
		return &Lifetime{Processes: c.Running}
	}
	return nil
}

// durable reports whether an object is anything but a queue or an exchange that is declared as not durable.
func durable(o *object.Object) bool {
	switch o.Kind {
	case object.KindQueue:
		return Stored[object.QueueSpec](o).Durable
	case object.KindExchange:
		return Stored[object.ExchangeSpec](o).Durable
	}
	return true
}

func taken(k object.Key) object.Result {
	return refused(k, object.ReasonUnavailable, "%s cannot be created while a client has a transient one of that name: delete that, or end the client's connection", k)
}
