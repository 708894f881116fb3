package catalog

import (
	"bytes"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Some clients ignore the case of names, have one name space for queues and exchanges, and know a binding by its object.RuleName. The name
// that an object has for them is its alias, and objects with the same alias are namesakes. The catalogue allows namesakes, except that a
// change whose IfRevision is zero creates none.

// aliasOf returns the alias of an object, if it has one. The alias of a queue or an exchange has the kind of a queue.
func aliasOf(o *object.Object) (_ object.Key, ok bool) {
	switch {
	case o.Kind == object.KindQueue || o.Kind == object.KindExchange:
		return nameAlias(o.VirtualHost, o.Name), true
	case o.Kind != object.KindBinding || !bytes.Contains(o.Spec, []byte(object.RuleName)):
		return object.Key{}, false
	}
	b, err := object.Decode[object.BindingSpec](*o)
	name, ok, _ := b.Arguments.Text(object.RuleName)
	b.RoutingKey, b.Arguments = strings.ToLower(name), nil
	return object.Key{Kind: object.KindBinding, VirtualHost: o.VirtualHost, Name: b.Name()}, ok && err == nil
}

func nameAlias(vhost, name string) object.Key {
	return object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: strings.ToLower(name)}
}

// indexedAlias is aliasOf for the objects in State.aliases: those whose alias is not their name.
func indexedAlias(o *object.Object) (_ object.Key, ok bool) {
	alias, ok := aliasOf(o)
	return alias, ok && alias.Name != o.Name
}

func (s *State) linkAlias(o *object.Object) {
	if alias, ok := indexedAlias(o); ok {
		at, _ := slices.BinarySearchFunc(s.aliases[alias], o, compareObjects)
		s.aliases[alias] = slices.Insert(s.aliases[alias], at, o)
	}
}

func (s *State) unlinkAlias(o *object.Object) {
	alias, ok := indexedAlias(o)
	if !ok {
		return
	}
	at, _ := slices.BinarySearchFunc(s.aliases[alias], o, compareObjects)
	if s.aliases[alias] = slices.Delete(s.aliases[alias], at, at+1); len(s.aliases[alias]) == 0 {
		delete(s.aliases, alias)
	}
}

func compareObjects(a, b *object.Object) int { return a.Key.Compare(b.Key) }

// withAlias yields the objects with an alias, transient ones included, in an order that is the same on all nodes.
func (s *State) withAlias(alias object.Key) func(yield func(*object.Object) bool) {
	return func(yield func(*object.Object) bool) {
		for _, kind := range [...]object.Kind{object.KindExchange, object.KindQueue} {
			o := s.objects[object.Key{Kind: kind, VirtualHost: alias.VirtualHost, Name: alias.Name}]
			if o != nil && alias.Kind == object.KindQueue && !yield(o) {
				return
			}
		}
		slices.Values(s.aliases[alias])(yield)
	}
}

// GetAnyCase returns the exchange or queue with a name, or else one with the name in another case, unless it is transient. An exchange comes
// before a queue.
func (s *State) GetAnyCase(vhost, name string) (object.Object, bool) {
	for _, kind := range [...]object.Kind{object.KindExchange, object.KindQueue} {
		if o, ok := s.Get(object.Key{Kind: kind, VirtualHost: vhost, Name: name}); ok {
			return o, true
		}
	}
	for o := range s.withAlias(nameAlias(vhost, name)) {
		if s.transient[o.Key] == nil {
			return *o, true
		}
	}
	return object.Object{}, false
}

// hasNamesake reports whether a wanted object has a namesake in the draft that some changes do not delete.
func (d *Draft) hasNamesake(wanted *object.Object, changes []object.Change) bool {
	alias, ok := aliasOf(wanted)
	if !ok {
		return false
	}
	for o := range d.withAlias(alias) {
		isDeletion := func(c object.Change) bool { return c.Key == o.Key && c.Delete != "" }
		if d.get(o.Key) != nil && !slices.ContainsFunc(changes, isDeletion) {
			return true
		}
	}
	for _, o := range d.changed {
		if o == nil || o.VirtualHost != alias.VirtualHost || (o.Kind == object.KindBinding) != (alias.Kind == object.KindBinding) {
			continue
		}
		if other, ok := aliasOf(o); ok && other == alias {
			return true
		}
	}
	return false
}
