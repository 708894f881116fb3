package router

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// exchange is one exchange. As an endpoint it is where bindings of other exchanges end.
type exchange[T comparable] struct {
	endpoint[T]
	spec      object.ExchangeSpec
	alternate string               // empty for none
	author    string               // see SetAuthor
	index     index[T]             // of the bindings that begin here
	out       int                  // how many there are
	onward    list[T]              // the ones that end at an exchange
	suspended list[T]              // the ones that the index lacks; see author.go
	rules     int                  // how many of them have a rule that depends on the message
	sieves    map[string]*sieve[T] // by key; see rule.go
}

// index finds the bindings of one exchange that match a message. There is one for each type of exchange.
type index[T comparable] interface {
	add(b *binding[T])
	remove(b *binding[T])
	match(m *Message, visit func(*binding[T]))
	each(visit func(*binding[T]))
}

func newIndex[T comparable](spec object.ExchangeSpec) index[T] {
	switch spec.RoutesAs() {
	case object.ExchangeDirect:
		return make(direct[T])
	case object.ExchangeFanout:
		return new(fanout[T])
	case object.ExchangeFederation:
		return newFederation[T](spec.Arguments)
	case object.ExchangeTopic:
		return new(topics[T])
	case object.ExchangeHeaders:
		return newHeaders[T]()
	case object.ExchangeConsistentHash:
		return newHashed[T](spec.Arguments)
	case object.ExchangeRandom, object.ExchangeLocalRandom: // every queue is local to the broker that routes
		return new(lottery[T])
	}
	return nil
}

// bindings returns those that begin at the exchange, in no order; the slice is the caller's.
func (x *exchange[T]) bindings() []*binding[T] {
	all := make([]*binding[T], 0, x.out)
	add := func(b *binding[T]) {
		if b.to != nil { // otherwise it stands in for a sieve
			all = append(all, b)
		}
	}
	x.index.each(add)
	for _, s := range x.sieves {
		s.each(add)
	}
	return append(all, x.suspended...)
}

// byKey reports whether the key alone decides which bindings match.
func (x *exchange[T]) byKey() bool {
	if x.rules > 0 {
		return false
	}
	switch x.spec.RoutesAs() {
	case object.ExchangeHeaders, object.ExchangeFederation, object.ExchangeRandom, object.ExchangeLocalRandom:
		return false
	case object.ExchangeConsistentHash:
		h := x.index.(*hashed[T])
		return h.header == "" && h.property == ""
	}
	return true
}

// Exchange is an exchange with its name.
type Exchange struct {
	Name   string
	Spec   object.ExchangeSpec
	Author string
}

// Exchange returns the exchange of a name. Its arguments are not to be changed.
func (t *Table[T]) Exchange(name string) (spec object.ExchangeSpec, ok bool) {
	t.rlock()
	defer t.runlock()
	if x := t.exchanges[name]; x != nil {
		return x.spec, true
	}
	return spec, false
}

// Exchanges lists all exchanges, sorted by name.
func (t *Table[T]) Exchanges() []Exchange {
	t.rlock()
	out := make([]Exchange, 0, len(t.exchanges))
	for _, x := range t.exchanges {
		out = append(out, Exchange{Name: x.name, Spec: x.spec, Author: x.author})
	}
	t.runlock()
	slices.SortFunc(out, func(a, b Exchange) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Declare makes sure that an exchange exists as specified, and keeps the spec. It is no error if it exists already with
// an equal one.
func (t *Table[T]) Declare(name string, spec object.ExchangeSpec) error {
	if name == "" {
		return errorf(Reserved, name, "operation not permitted on the default exchange")
	}
	if !slices.Contains(object.ExchangeTypes, spec.Type) {
		return errorf(UnknownType, name, "unknown exchange type '%s'; there are %s", spec.Type, strings.Join(object.ExchangeTypes, ", "))
	}
	if as := spec.RoutesAs(); as == object.ExchangeDelayed || !slices.Contains(object.ExchangeTypes, as) {
		return errorf(BadArgument, name, "exchange '%s': argument '%s' must be the type of another exchange, not '%s'", name, object.DelayedType, as)
	}
	alternate, _, err := spec.Arguments.Text(object.AlternateExchange)
	if err != nil {
		return errorf(BadArgument, name, "exchange '%s': %v", name, err)
	}
	t.lock()
	defer t.unlock()
	if x := t.exchanges[name]; x != nil {
		return x.equivalent(spec)
	}
	if strings.HasPrefix(name, "amq.") {
		return errorf(Reserved, name, "exchange name '%s' contains reserved prefix 'amq.*'", name)
	}
	t.add(name, spec, alternate)
	return nil
}

func (x *exchange[T]) equivalent(spec object.ExchangeSpec) error {
	differ := func(field string, want, have any) error {
		e := errorf(Inequivalent, x.name, "inequivalent arg '%s' for exchange '%s': received '%v' but current is '%v'", field, x.name, want, have)
		e.Field = field
		return e
	}
	switch {
	case spec.Type != x.spec.Type:
		return differ("type", spec.Type, x.spec.Type)
	case spec.Durable != x.spec.Durable:
		return differ("durable", spec.Durable, x.spec.Durable)
	case spec.AutoDelete != x.spec.AutoDelete:
		return differ("auto_delete", spec.AutoDelete, x.spec.AutoDelete)
	case spec.Internal != x.spec.Internal:
		return differ("internal", spec.Internal, x.spec.Internal)
	}
	obeyed := func(name string) bool { return slices.Contains(object.ExchangeArguments, name) }
	if name, ok := spec.Arguments.DifferIn(x.spec.Arguments, obeyed); ok {
		e := errorf(Inequivalent, x.name, "inequivalent arg '%s' for exchange '%s': %s", name, x.name, object.Mismatch(name, spec.Arguments, x.spec.Arguments))
		e.Field = name
		return e
	}
	return nil
}

// Delete removes an exchange, the bindings at both its ends, and auto-delete exchanges whose last binding went to it.
// With ifUnused it must have no binding that begins there.
func (t *Table[T]) Delete(name string, ifUnused bool) error {
	t.lock()
	defer t.unlock()
	x := t.exchanges[name]
	_, builtIn := predeclared[name]
	switch {
	case builtIn:
		return errorf(Reserved, name, "operation not permitted on the exchange '%s'", name)
	case x == nil:
		return noExchange(name)
	case ifUnused && x.out > 0:
		return errorf(InUse, name, "exchange '%s' in use", name)
	}
	t.remove(x, nil)
	return nil
}

// TakeAutoDeleted returns the durable exchanges that were removed with their last binding since the last call. They are still to be
// deleted where they are stored.
func (t *Table[T]) TakeAutoDeleted() []string {
	t.lock()
	defer t.unlock()
	names := t.deleted
	t.deleted = nil
	return names
}

// HasAutoDeleted reports whether TakeAutoDeleted would return any.
func (t *Table[T]) HasAutoDeleted() bool {
	t.rlock()
	defer t.runlock()
	return len(t.deleted) > 0
}

// ReturnAutoDeleted lets the next TakeAutoDeleted return exchanges again.
func (t *Table[T]) ReturnAutoDeleted(names []string) {
	t.lock()
	defer t.unlock()
	t.deleted = append(names, t.deleted...)
}

// SetAlternate changes the exchange that gets messages for which an exchange has no binding; empty is none. An exchange
// that does not exist is ignored.
func (t *Table[T]) SetAlternate(name, alternate string) {
	t.lock()
	defer t.unlock()
	if x := t.exchanges[name]; x != nil && x.alternate != alternate {
		x.alternate = alternate
		t.generation.Add(1)
	}
}

// SetArguments replaces the arguments of an exchange by ones that route in the same way. An exchange that does not exist is ignored.
func (t *Table[T]) SetArguments(name string, args object.Arguments) {
	t.lock()
	defer t.unlock()
	if x := t.exchanges[name]; x != nil {
		t.account.Add(ExchangeSize(name, args) - ExchangeSize(name, x.spec.Arguments))
		x.spec.Arguments = args
		t.generation.Add(1)
	}
}

func (t *Table[T]) add(name string, spec object.ExchangeSpec, alternate string) {
	x := &exchange[T]{endpoint: endpoint[T]{name: name}, spec: spec, alternate: alternate, index: newIndex[T](spec)}
	x.exchange = x
	x.id = t.ids.take()
	t.exchanges[name] = x
	t.account.Add(ExchangeSize(name, spec.Arguments))
	t.generation.Add(1)
}

// remove takes an exchange out, and with it those that lose their last binding by that; it adds their names to gone.
func (t *Table[T]) remove(x *exchange[T], gone []string) []string {
	delete(t.exchanges, x.name)
	delete(t.abandoned, x)
	t.account.Add(-ExchangeSize(x.name, x.spec.Arguments))
	for _, b := range x.bindings() {
		t.removeBinding(b)
	}
	gone = t.dropAll(&x.endpoint, gone)
	t.ids.give(x.id)
	t.generation.Add(1)
	return gone
}

// ExchangeCount returns how many exchanges there are.
func (t *Table[T]) ExchangeCount() int {
	t.rlock()
	defer t.runlock()
	return len(t.exchanges)
}

// BindingCount returns how many bindings and subscriptions begin at an exchange.
func (t *Table[T]) BindingCount(name string) int {
	t.rlock()
	defer t.runlock()
	if x := t.exchanges[name]; x != nil {
		return x.out
	}
	return 0
}

// InUse reports whether bindings begin at an exchange.
func (t *Table[T]) InUse(name string) bool { return t.BindingCount(name) > 0 }

// IsPredeclared reports whether every virtual host has an exchange of a name.
func IsPredeclared(name string) bool {
	_, ok := predeclared[name]
	return ok
}

// KeepAbandoned makes the table keep an auto-delete exchange that loses its last binding, until Delete. The tables of
// several nodes need that: they differ in their MQTT subscriptions, so one node decides for all. It is called before the
// table is used.
func (t *Table[T]) KeepAbandoned() { t.abandoned = make(map[*exchange[T]]struct{}) }

// KeepsAbandoned reports whether KeepAbandoned was called.
func (t *Table[T]) KeepsAbandoned() bool { return t.abandoned != nil }

// Abandoned returns the sorted names of the exchanges that only KeepAbandoned has kept.
func (t *Table[T]) Abandoned() (names []string) {
	t.rlock()
	defer t.runlock()
	for x := range t.abandoned {
		if x.out == 0 { // otherwise it was bound again
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	return names
}
