package router

import (
	"errors"
	"math/bits"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The rule of a binding is evaluated after the exchange's own match. Bindings whose rules have equalities are not in the exchange's
// index: those with one key share a sieve, which is in the index in their place and files each of them under one equality.

// Effects are the outcome of the rules that a message has met, beside its matches.
type Effects[T comparable] struct {
	Copies []Copy[T]
	Failed []Copy[T] // the bindings whose filters have failed
	Cost   int       // in the steps of package selector
}

// A Copy is a matching binding with an action. Its destination gets the changed message, and Route does not follow it.
type Copy[T comparable] struct {
	Rule     *rule.Rule
	Target   T
	Exchange string // the destination unless it is empty
	ID       uint64 // of the binding; the same on every node
}

// MaxCost bounds the work of all rules on one message, in the steps of package selector.
const MaxCost = 1 << 24

// ErrTooCostly is the error of a message whose rules exceed MaxCost.
var ErrTooCostly = errors.New("the filters and actions of its bindings need too much work: simplify them, or send fewer headers")

// rule is nil for a binding that passes all messages unchanged.
func (b *binding[T]) rule() *rule.Rule {
	if sp := b.special(); sp != nil {
		return sp.rule
	}
	return nil
}

// perMessage reports whether a binding's rule keeps routes from being cached.
func (b *binding[T]) perMessage() bool { return b.rule() != nil && !b.rule().Never() }

// A sieve has the bindings of one exchange and key that have equalities.
type sieve[T comparable] struct {
	file[T]
	standIn *binding[T] // in the exchange's index; it has no end
	system  uint32      // has a bit for each selector.Header under which a binding was filed
}

// sieveKey returns the key of a binding's sieve; false if the binding is in the exchange's index itself.
func (x *exchange[T]) sieveKey(b *binding[T]) (key string, ok bool) {
	if r := b.rule(); r == nil || len(r.Equalities()) == 0 {
		return "", false
	}
	switch x.spec.RoutesAs() {
	case object.ExchangeDirect, object.ExchangeTopic:
		return b.key, true
	case object.ExchangeFanout, object.ExchangeFederation:
		return "", true
	case object.ExchangeHeaders: // which files a binding with terms under those
		p := b.bound.special.headers
		return "", len(p.terms) == 0 && !p.any
	}
	return "", false // the exchange chooses one binding
}

// add adds a binding that begins at the exchange to its index, or to a sieve.
func (x *exchange[T]) add(b *binding[T]) {
	if b.perMessage() {
		x.rules++
	}
	key, ok := x.sieveKey(b)
	if !ok {
		x.index.add(b)
		return
	}
	s := x.sieves[key]
	if s == nil {
		s = &sieve[T]{file: newFile[T](), standIn: &binding[T]{source: x, key: key, bound: &bound{special: &special{headers: new(predicate)}}}}
		if x.sieves == nil {
			x.sieves = make(map[string]*sieve[T])
		}
		x.sieves[key] = s
		x.index.add(s.standIn)
	}
	s.add(b)
}

// remove is the reverse of add.
func (x *exchange[T]) remove(b *binding[T]) {
	if b.perMessage() {
		x.rules--
	}
	key, ok := x.sieveKey(b)
	if !ok {
		x.index.remove(b)
		return
	}
	s, sp := x.sieves[key], b.bound.special
	if s.take(b, []headerValue{placeOf(sp.rule.Equalities()[sp.equality])}); len(s.filed) == 0 {
		x.index.remove(s.standIn)
		delete(x.sieves, key)
	}
}

// add files a binding under the equality that the fewest others are filed under.
func (s *sieve[T]) add(b *binding[T]) {
	sp := b.bound.special
	all := sp.rule.Equalities()
	for i, e := range all {
		if len(s.filed[placeOf(e)]) < len(s.filed[placeOf(all[sp.equality])]) {
			sp.equality = i
		}
	}
	s.system |= 1 << all[sp.equality].Name.Header &^ 1
	s.put(b, []headerValue{placeOf(all[sp.equality])})
}

// placeOf returns the same place for equal values. Large numbers may share a place although they differ.
func placeOf(e rule.Equality) headerValue {
	place := headerValue{name: e.Name.Property, system: uint8(e.Name.Header), text: e.Value.AsText(), kind: uint8(e.Value.Kind())}
	switch e.Value.Kind() {
	case selector.Exact, selector.Approximate:
		place.number, place.kind = e.Value.AsFloat(), uint8(selector.Exact)
	default:
		place.number = float64(e.Value.AsInt())
	}
	return place
}

// match visits the bindings that are filed under a value of a message. Its time does not depend on the number of other bindings.
func (s *sieve[T]) match(f *rule.Fields, visit func(*binding[T])) {
	filedUnder := func(n selector.Name, v selector.Value) {
		for _, filing := range s.filed[placeOf(rule.Equality{Name: n, Value: v})] {
			visit(filing.binding)
		}
	}
	for rest := s.system; rest != 0; rest &= rest - 1 {
		h := selector.Header(bits.TrailingZeros32(rest))
		filedUnder(selector.Name{Header: h}, f.System(h))
	}
	for i := range f.Properties {
		if p := &f.Properties[i]; s.names[p.Name] > 0 {
			filedUnder(selector.Name{Property: p.Name}, p.Value)
		}
	}
}

// A screen evaluates the rules that one message meets.
type screen[T comparable] struct {
	message *Message
	fields  rule.Fields
	read    bool // fields has the message
	sifted  int  // steps for the look-ups in sieves
	failed  []Copy[T]
}

func (s *screen[T]) cost() int { return s.fields.Cost() + s.sifted }

// load reads the fields of the message once. It returns false if it has no content, or has used up MaxCost.
func (s *screen[T]) load() bool {
	if m := s.message; !s.read && m.Content != nil {
		s.read = true
		m.Read(m.Content, &s.fields)
	}
	return s.read && s.cost() <= MaxCost
}

// pass calls passed for a binding that the exchange has matched, if the message passes its filter. For the stand-in of a sieve it does
// so with the sieve's bindings.
func (s *screen[T]) pass(b *binding[T], passed func(*binding[T])) {
	r := b.rule()
	switch {
	case b.to == nil:
		if s.load() {
			s.sifted += len(s.fields.Properties)
			b.source.sieves[b.key].match(&s.fields, func(b *binding[T]) { s.pass(b, passed) })
		}
	case r == nil:
		passed(b)
	case !r.Filters() || s.load():
		if matches, failed := r.Matches(&s.fields); matches {
			passed(b)
		} else if failed {
			s.failed = append(s.failed, b.asCopy())
		}
	}
}

func (s *screen[T]) reset() {
	if s.read {
		s.fields.Reset()
	}
	s.message, s.read, s.sifted, s.failed = nil, false, 0, nil
}

// admit follows a binding whose filter the message has passed.
func (r *routing[T]) admit(b *binding[T]) {
	if !b.rule().Acts() {
		r.arrive(b)
		return
	}
	if r.matched = true; r.copied[b] { // several keys of a message may match one binding
		return
	}
	if r.copied == nil {
		r.copied = make(map[*binding[T]]bool)
	}
	r.copied[b] = true
	r.copies = append(r.copies, b.asCopy())
}

func (b *binding[T]) asCopy() Copy[T] {
	c := Copy[T]{Rule: b.rule(), Target: b.to.target, ID: b.bound.special.id}
	if b.to.exchange != nil {
		c.Exchange = b.to.name
	}
	return c
}
