// Package catalog is the durable metadata of a broker as a state machine: the existing objects (package object),
// their owners, and the revision at which each was written.
//
// Plan decides about a list of requested changes and encodes the difference as a command; Apply changes the state by a
// command, the same way on every node and at every replay: no clock, no randomness, no I/O. The owner of the state
// (package metadata) writes the command to its log between the two. The package does not know how an object is served.
package catalog

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Anyone is the owner for changes by clients: objects that it creates have no owner, objects that it changes keep
// theirs, and it may delete objects of others, since permissions have been checked already.
const Anyone = "*"

// State is the metadata at one revision. Its methods may run concurrently with one another, except Apply, Execute and
// Restore, which need exclusive access: package metadata guards it with an RWMutex.
//
// Objects are immutable once they are stored: a change replaces them.
type State struct {
	revision  uint64
	objects   map[object.Key]*object.Object
	transient map[object.Key]*Lifetime                     // those among objects that are; see transient.go
	byKind    map[object.Kind]map[*object.Object]*Lifetime // the same objects, for View
	// children are the objects that refer to an object and are deleted with it: everything in a virtual host, the
	// permissions of a user, the bindings of an exchange or a queue.
	children map[object.Key]map[object.Key]struct{}
	queues   map[string]int     // count by virtual host, without transient ones
	places   map[object.Key]int // see placesOf
	admins   map[string]struct{}
	aliases  map[object.Key][]*object.Object // sorted; see alias.go

	digests         *digests
	hadPlainSecrets bool
}

// New returns the metadata of a new broker: nothing, at revision zero.
func New() *State {
	return &State{
		objects:   make(map[object.Key]*object.Object),
		transient: make(map[object.Key]*Lifetime),
		byKind:    make(map[object.Kind]map[*object.Object]*Lifetime),
		children:  make(map[object.Key]map[object.Key]struct{}),
		queues:    make(map[string]int),
		places:    make(map[object.Key]int),
		digests:   new(digests),
		admins:    make(map[string]struct{}),
		aliases:   make(map[object.Key][]*object.Object),
	}
}

// Change is one object that was created (Before is nil), changed, or deleted (After is nil).
type Change struct {
	Revision      uint64
	Before, After *object.Object // must not be modified
	Lifetime      *Lifetime      // of Object; nil unless it is transient
}

// Object returns the object after the change, or the deleted one.
func (c Change) Object() *object.Object {
	if c.After != nil {
		return c.After
	}
	return c.Before
}

// Revision counts the changes since the data directory was made.
func (s *State) Revision() uint64 { return s.revision }

// Get returns an object, unless it is transient.
func (s *State) Get(k object.Key) (object.Object, bool) {
	o, ok := s.objects[k]
	if !ok || s.transient[k] != nil {
		return object.Object{}, false
	}
	return *o, true
}

// IDOf returns the id of an object, which may be transient; zero if there is none.
func (s *State) IDOf(k object.Key) uint64 {
	if o := s.objects[k]; o != nil {
		return o.ID
	}
	return 0
}

func (s *State) put(o object.Object, life *Lifetime) Change {
	s.revision++
	before := s.objects[o.Key]
	o.Revision, o.ID = s.revision, s.revision
	if before != nil {
		o.ID = before.ID
		s.unlink(before)
	}
	s.link(&o, life)
	return Change{Revision: s.revision, Before: before, After: &o, Lifetime: life}
}

func (s *State) delete(k object.Key) Change {
	s.revision++
	before, life := s.objects[k], s.transient[k]
	s.unlink(before)
	return Change{Revision: s.revision, Before: before, Lifetime: life}
}

// link adds an object to the state with its indexes and digests, unlink removes it.
func (s *State) link(o *object.Object, life *Lifetime) {
	if s.byKind[o.Kind] == nil {
		s.byKind[o.Kind] = make(map[*object.Object]*Lifetime)
	}
	s.objects[o.Key], s.byKind[o.Kind][o] = o, life
	s.linkAlias(o)
	countPlace(&s.places, o.Key, 1)
	s.hadPlainSecrets = s.hadPlainSecrets || HasPlainSecrets(o)
	for _, p := range parents(o) {
		if s.children[p] == nil {
			s.children[p] = make(map[object.Key]struct{})
		}
		s.children[p][o.Key] = struct{}{}
	}
	if life != nil {
		s.transient[o.Key] = life
		return
	}
	s.digests.change(o, 1)
	if o.Kind == object.KindQueue {
		s.queues[o.VirtualHost]++
	}
	if administrates(o) {
		s.admins[o.Name] = struct{}{}
	}
}

func (s *State) unlink(o *object.Object) {
	delete(s.objects, o.Key)
	delete(s.byKind[o.Kind], o)
	s.unlinkAlias(o)
	countPlace(&s.places, o.Key, -1)
	for _, p := range parents(o) {
		delete(s.children[p], o.Key)
		if len(s.children[p]) == 0 {
			delete(s.children, p)
		}
	}
	if s.transient[o.Key] != nil {
		delete(s.transient, o.Key)
		return
	}
	s.digests.change(o, -1)
	if o.Kind == object.KindQueue {
		s.queues[o.VirtualHost]--
		if s.queues[o.VirtualHost] == 0 {
			delete(s.queues, o.VirtualHost)
		}
	}
	if o.Kind == object.KindUser {
		delete(s.admins, o.Name)
	}
}

// parents returns the objects that o refers to and without which it cannot exist. Built-in exchanges are no objects.
func parents(o *object.Object) []object.Key {
	if o.VirtualHost == "" {
		return nil
	}
	up := []object.Key{{Kind: object.KindVirtualHost, Name: o.VirtualHost}}
	if more := kinds[o.Kind].parents; more != nil {
		return more(up, o)
	}
	return up
}

func parentsOfPermission(up []object.Key, o *object.Object) []object.Key {
	return append(up, object.Key{Kind: object.KindUser, Name: o.Name})
}

func parentsOfBinding(up []object.Key, o *object.Object) []object.Key {
	b := Stored[object.BindingSpec](o)
	if !BuiltIn(b.Source) {
		up = append(up, object.Key{Kind: object.KindExchange, VirtualHost: o.VirtualHost, Name: b.Source})
	}
	if b.DestinationType == object.DestinationQueue {
		up = append(up, object.Key{Kind: object.KindQueue, VirtualHost: o.VirtualHost, Name: b.Destination})
	} else if !BuiltIn(b.Destination) {
		up = append(up, object.Key{Kind: object.KindExchange, VirtualHost: o.VirtualHost, Name: b.Destination})
	}
	return up
}

// Stored decodes the spec of an object that Plan has checked.
func Stored[T any](o *object.Object) T {
	spec, err := object.Decode[T](*o)
	if err != nil {
		panic(fmt.Sprintf("catalogue contains an invalid object: %v", err))
	}
	return spec
}

func administrates(o *object.Object) bool {
	if o.Kind != object.KindUser {
		return false
	}
	u := Stored[object.UserSpec](o)
	return !u.Disabled && slices.Contains(u.Tags, TagAdministrator)
}

// Administrators returns how many enabled users have the tag administrator.
func (s *State) Administrators() int { return len(s.admins) }
