package router

import (
	"encoding/json"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// binding goes from an exchange to an endpoint. Only options change, and the positions in bound. There can be millions,
// most of them subscriptions: those are 48 bytes, and fields that they do not need are apart.
type binding[T comparable] struct {
	source  *exchange[T]
	key     string // of a subscription its filter
	to      *endpoint[T]
	bound   *bound // nil for subscriptions
	options Options
}

// bound has the fields of bindings that are not subscriptions.
type bound struct {
	special   *special // nil when there is nothing of it
	authors   *Authors // nil for none
	at        [places]int32
	suspended bool
}

// special has the fields that only bindings of some exchanges need.
type special struct {
	arguments string // as JSON, empty for none
	args      object.Arguments
	headers   *predicate // compiled args when the source is a headers exchange
	filedAt   []int32    // its index in the list of each of its places in a file
	weight    float64    // when the source is a consistent-hash exchange
	seed      uint64     // of the end, likewise
	rule      *rule.Rule // nil if the binding passes all messages unchanged
	equality  int        // of the rule, under which a sieve has filed the binding
	id        uint64     // see Copy; zero without a rule
}

// form returns the dialect of the key.
func (b *binding[T]) form() topic.Form {
	if b.bound == nil {
		return topic.MQTT
	}
	return topic.AMQP
}

// special is nil for bindings that have nothing of it.
func (b *binding[T]) special() *special {
	if b.bound == nil {
		return nil
	}
	return b.bound.special
}

// identity distinguishes the bindings of one endpoint.
type identity[T comparable] struct {
	source    *exchange[T]
	key       string
	form      topic.Form
	arguments string // as JSON, empty for none
}

func (b *binding[T]) identity() identity[T] {
	id := identity[T]{source: b.source, key: b.key, form: b.form()}
	if sp := b.special(); sp != nil {
		id.arguments = sp.arguments
	}
	return id
}

// endpoint is where bindings end: a target, or an exchange.
type endpoint[T comparable] struct {
	target   T
	exchange *exchange[T] // nil for a target
	name     string       // the queue's or exchange's; empty for a target that has none
	links    links[T]     // the bindings that end here
	id       int32        // small, and no other living endpoint's
}

// list holds bindings that are not subscriptions, in no order. Each binding knows its index in every list that it is in, so
// that one is removed from among a million at once.
type list[T comparable] []*binding[T]

type place uint8

const (
	inIndex    place = iota // of the source, unless that is a topic exchange; or exchange.suspended
	inOnward                // exchange.onward
	inAuthored              // a value of Table.authored
	places
)

func (l *list[T]) add(b *binding[T], p place) {
	b.bound.at[p] = int32(len(*l))
	*l = append(*l, b)
}

func (l *list[T]) remove(b *binding[T], p place) {
	last := len(*l) - 1
	moved := (*l)[last]
	(*l)[b.bound.at[p]] = moved
	moved.bound.at[p] = b.bound.at[p]
	(*l)[last] = nil
	if *l = capacity.Trim((*l)[:last], fewLinks); last == 0 {
		*l = nil
	}
}

func (l list[T]) each(visit func(*binding[T])) {
	for _, b := range l {
		visit(b)
	}
}

// ids numbers endpoints; numbers of those that are gone are used again, so that they stay small.
type ids struct {
	next int32
	free []int32
}

func (i *ids) take() int32 {
	if n := len(i.free); n > 0 {
		id := i.free[n-1]
		i.free = i.free[:n-1]
		return id
	}
	i.next++
	return i.next - 1
}

func (i *ids) give(id int32) { i.free = append(i.free, id) }

// newBinding returns a binding that begins at an exchange and has no end yet.
func (t *Table[T]) newBinding(source, key string, args object.Arguments) (*binding[T], error) {
	x := t.exchanges[source]
	switch {
	case x == nil:
		return nil, noExchange(source)
	case source == "":
		return nil, errorf(Reserved, source, "operation not permitted on the default exchange")
	}
	sp, err := newSpecial(x.spec.RoutesAs(), key, args)
	if err != nil {
		return nil, errorf(BadArgument, source, "binding of exchange '%s': %v", source, err)
	}
	return &binding[T]{source: x, key: key, bound: &bound{special: sp}, options: Options{QoS: MaxQoS}}, nil
}

// newSpecial returns the special part of a binding from an exchange that routes as a type; nil if the binding needs none.
func newSpecial(routesAs, key string, args object.Arguments) (sp *special, err error) {
	if len(args) == 0 && routesAs != object.ExchangeHeaders && routesAs != object.ExchangeConsistentHash {
		return nil, nil
	}
	sp = &special{args: args}
	sp.rule, _ = rule.Compile(args) // declarations are checked before; an invalid rule that an older version has stored matches nothing
	switch sp.arguments, err = argumentsText(args); {
	case err != nil:
	case routesAs == object.ExchangeHeaders:
		sp.headers, err = newPredicate(args)
	case routesAs == object.ExchangeConsistentHash:
		weight, invalid := object.Weight(key)
		sp.weight, err = float64(weight), invalid
	}
	return sp, err
}

func argumentsText(args object.Arguments) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	b, err := json.Marshal(map[string]any(args))
	return string(b), err
}

// dropAll drops all bindings that end at an endpoint.
func (t *Table[T]) dropAll(e *endpoint[T], gone []string) []string {
	for _, b := range e.links.all() {
		if e.links.has(b) { // else it went with an exchange
			gone = t.drop(b, gone)
		}
	}
	return gone
}

// target returns the endpoint of a target, made if it is not there; it must get a binding before the table is unlocked.
func (t *Table[T]) target(target T) *endpoint[T] {
	e := t.targets[target]
	if e == nil {
		e = &endpoint[T]{target: target, id: t.ids.take()}
		t.targets[target] = e
	}
	return e
}

func (t *Table[T]) insertBinding(b *binding[T]) {
	x := b.source
	if sp := b.special(); sp != nil {
		sp.seed = hash(b.to.name)
		if sp.rule != nil {
			sp.id = hash(fmt.Sprintf("%q %q %t %q %s", x.name, b.to.name, b.to.exchange != nil, b.key, sp.arguments))
		}
	}
	x.add(b)
	x.out++
	if b.to.exchange != nil {
		x.onward.add(b, inOnward)
	}
	b.to.links.add(b)
	t.account.Add(b.size())
	t.generation.Add(1)
}

// removeBinding takes a binding out, and its target with its last one.
func (t *Table[T]) removeBinding(b *binding[T]) {
	x, e := b.source, b.to
	if b.isSuspended() {
		x.suspended.remove(b, inIndex)
		t.suspended.Add(-1)
	} else {
		x.remove(b)
	}
	t.setAuthors(b, nil)
	x.out--
	if e.exchange != nil {
		x.onward.remove(b, inOnward)
	}
	e.links.remove(b)
	t.account.Add(-b.size())
	if e.exchange == nil && e.links.n == 0 {
		delete(t.targets, e.target)
		t.ids.give(e.id)
	}
	t.generation.Add(1)
}

// drop unbinds, and removes the source if that is an auto-delete exchange without bindings now.
func (t *Table[T]) drop(b *binding[T], gone []string) []string {
	t.removeBinding(b)
	x := b.source
	if x.spec.AutoDelete && x.out == 0 && t.exchanges[x.name] == x {
		if t.abandoned != nil {
			t.abandoned[x] = struct{}{}
			return gone
		}
		if x.spec.Durable {
			t.deleted = append(t.deleted, x.name)
		}
		gone = t.remove(x, append(gone, x.name))
	}
	return gone
}

// unbind is drop for a binding that may be nil.
func (t *Table[T]) unbind(b *binding[T]) (removed bool, gone []string) {
	if b == nil {
		return false, nil
	}
	return true, t.drop(b, nil)
}

// find returns a binding that ends at an endpoint; nil if there is none, or no such endpoint.
func (t *Table[T]) find(e *endpoint[T], source, key string, args object.Arguments) *binding[T] {
	text, err := argumentsText(args)
	if e == nil || err != nil || source == "" {
		return nil
	}
	return e.links.find(identity[T]{source: t.exchanges[source], key: key, form: topic.AMQP, arguments: text})
}

// Has reports whether a binding exists that is no subscription.
func (t *Table[T]) Has(b Binding[T]) bool {
	t.rlock()
	defer t.runlock()
	return t.lookUp(b) != nil
}

// lookUp returns the binding that a description names; nil if there is none.
func (t *Table[T]) lookUp(b Binding[T]) *binding[T] {
	e := t.targets[b.Target]
	if x := t.exchanges[b.Exchange]; b.ToExchange && x != nil {
		e = &x.endpoint
	}
	return t.find(e, b.Source, b.Key, b.Arguments)
}

// Binding describes a binding. The ends that are not exchanges are targets.
type Binding[T comparable] struct {
	Source     string
	Target     T
	ToExchange bool
	Exchange   string // the destination when ToExchange
	Key        string
	Form       topic.Form // MQTT: a subscription, Key is its filter
	Arguments  object.Arguments
	Options    Options
	Authors    *Authors // nil for none
	Suspended  bool
}

// BindingsOf lists the bindings of a target, with that of the default exchange.
func (t *Table[T]) BindingsOf(target T) []Binding[T] {
	t.rlock()
	defer t.runlock()
	if e := t.targets[target]; e != nil {
		return describe(e.links.all())
	}
	return nil
}

// BindingsFrom lists the bindings that begin at an exchange.
func (t *Table[T]) BindingsFrom(exchange string) []Binding[T] {
	t.rlock()
	defer t.runlock()
	if x := t.exchanges[exchange]; x != nil {
		return describe(x.bindings())
	}
	return nil
}

// BindingsTo lists the bindings that end at an exchange.
func (t *Table[T]) BindingsTo(exchange string) []Binding[T] {
	t.rlock()
	defer t.runlock()
	if x := t.exchanges[exchange]; x != nil {
		return describe(x.links.all())
	}
	return nil
}

func describe[T comparable](l []*binding[T]) []Binding[T] {
	out := make([]Binding[T], len(l))
	for i, b := range l {
		out[i] = Binding[T]{Source: b.source.name, Target: b.to.target, Key: b.key, Form: b.form(), Options: b.options}
		if sp := b.special(); sp != nil {
			out[i].Arguments = sp.args
		}
		if b.bound != nil {
			out[i].Authors, out[i].Suspended = b.bound.authors, b.bound.suspended
		}
		if x := b.to.exchange; x != nil {
			out[i].ToExchange, out[i].Exchange = true, x.name
		}
	}
	return out
}
