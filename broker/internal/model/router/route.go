package router

// Match is a target that a message goes to.
type Match[T comparable] struct {
	Target  T
	Options Options
}

// Route appends to dst where a message goes: each target once, with the merged options of its bindings that match. The
// message is not changed. An exchange none of whose bindings match hands the message to its alternate
// exchange, if it has one that exists. It is an error, of code NotFound, if the first exchange does not exist.
func (t *Table[T]) Route(exchange string, m *Message, dst []Match[T]) ([]Match[T], error) {
	dst, _, err := t.RouteWithEffects(exchange, m, dst)
	return dst, err
}

// RouteWithEffects is Route for a caller that makes the copies of bindings with actions. It also fails with ErrTooCostly.
func (t *Table[T]) RouteWithEffects(exchange string, m *Message, dst []Match[T]) (_ []Match[T], e Effects[T], err error) {
	t.rlock()
	defer t.runlock()
	x := t.exchanges[exchange]
	if x == nil {
		return dst, e, noExchange(exchange)
	}
	r := t.scratch.Get().(*routing[T])
	r.begin(int(t.ids.next), dst)
	r.screen.message = m
	r.reach(&x.endpoint)
	for i := 0; i < len(r.exchanges); i++ {
		x := r.exchanges[i]
		r.matched = false
		x.index.match(m, r.visit)
		if a := t.exchanges[x.alternate]; !r.matched && x.alternate != "" && a != nil {
			r.reach(&a.endpoint)
		}
	}
	if e = (Effects[T]{Copies: r.copies, Failed: r.screen.failed, Cost: r.screen.cost()}); e.Cost > MaxCost {
		err = ErrTooCostly
	}
	dst = r.end()
	t.scratch.Put(r)
	return dst, e, err
}

// routing is the state of one Route. It is used again by later ones.
type routing[T comparable] struct {
	matches   []Match[T]
	exchanges []*exchange[T]    // those reached, in order
	matched   bool              // the exchange at hand has a binding that matches
	visit     func(*binding[T]) // follow, bound once

	screen screen[T]
	copies []Copy[T]
	copied map[*binding[T]]bool // the bindings of copies

	// reached and at are a set of endpoints that needs no clearing: e is in it if at[e.id] is where reached has it. Other
	// values in at do not matter.
	reached []reached[T]
	at      []int32
}

// reached is an endpoint with the index of its match; exchanges have none.
type reached[T comparable] struct {
	endpoint *endpoint[T]
	match    int
}

func (r *routing[T]) begin(endpoints int, dst []Match[T]) {
	r.matches = dst
	if len(r.at) < endpoints {
		r.at = make([]int32, endpoints+endpoints/2)
	}
}

// end returns the matches and clears the routing's references.
func (r *routing[T]) end() []Match[T] {
	dst := r.matches
	r.matches, r.copies, r.copied = nil, nil, nil
	r.screen.reset()
	clear(r.exchanges)
	clear(r.reached)
	r.exchanges, r.reached = r.exchanges[:0], r.reached[:0]
	return dst
}

// follow follows a binding that the exchange has matched, if its rule allows.
func (r *routing[T]) follow(b *binding[T]) {
	if b.to == nil || b.rule() != nil {
		r.screen.pass(b, r.admit)
	} else {
		r.arrive(b)
	}
}

func (r *routing[T]) arrive(b *binding[T]) {
	r.matched = true
	hit, first := r.reach(b.to)
	switch {
	case b.to.exchange != nil:
	case first:
		r.matches = append(r.matches, Match[T]{Target: b.to.target, Options: b.options})
	default:
		m := &r.matches[hit]
		m.Options = m.Options.merge(b.options)
	}
}

// reach returns the index of an endpoint's match, which may be the next one, and whether it was reached for the first time.
func (r *routing[T]) reach(e *endpoint[T]) (match int, first bool) {
	if i := int(r.at[e.id]); i < len(r.reached) && r.reached[i].endpoint == e {
		return r.reached[i].match, false
	}
	r.at[e.id] = int32(len(r.reached))
	r.reached = append(r.reached, reached[T]{endpoint: e, match: len(r.matches)})
	if e.exchange != nil {
		r.exchanges = append(r.exchanges, e.exchange)
	}
	return len(r.matches), true
}

// Cacheable reports whether exchange and key alone decide where messages to an exchange go: no exchange can be reached from
// it that looks at a message's attributes, has a binding with a rule that does, or chooses at random.
func (t *Table[T]) Cacheable(name string) bool {
	t.rlock()
	defer t.runlock()
	x := t.exchanges[name]
	if x == nil {
		return true
	}
	seen := map[*exchange[T]]bool{x: true}
	todo := []*exchange[T]{x}
	visit := func(x *exchange[T]) {
		if x != nil && !seen[x] {
			seen[x] = true
			todo = append(todo, x)
		}
	}
	for i := 0; i < len(todo); i++ {
		x := todo[i]
		if !x.byKey() {
			return false
		}
		for _, b := range x.onward {
			visit(b.to.exchange)
		}
		if x.alternate != "" {
			visit(t.exchanges[x.alternate])
		}
	}
	return true
}

// A Step is a binding that a message follows, or with Alternate its way from Source to the alternate exchange.
type Step[T comparable] struct {
	Binding[T]
	Alternate bool
}

// Trace returns the steps by which Route finds the targets of a message, exchange by exchange. It runs no action: behind one, it
// goes on with the unchanged message.
func (t *Table[T]) Trace(name string, m *Message) (steps []Step[T], err error) {
	t.rlock()
	defer t.runlock()
	first := t.exchanges[name]
	if first == nil {
		return nil, noExchange(name)
	}
	todo, seen := []*exchange[T]{first}, map[*exchange[T]]bool{first: true}
	reach := func(x *exchange[T]) {
		if x != nil && !seen[x] {
			todo, seen[x] = append(todo, x), true
		}
	}
	filters := screen[T]{message: m}
	for i := 0; i < len(todo); i++ {
		x := todo[i]
		var matched []*binding[T]
		followed := make(map[*binding[T]]bool) // several keys of a message may match one binding
		follow := func(b *binding[T]) {
			if !followed[b] {
				matched, followed[b] = append(matched, b), true
				reach(b.to.exchange)
			}
		}
		x.index.match(m, func(b *binding[T]) { filters.pass(b, follow) })
		for _, b := range describe(matched) {
			steps = append(steps, Step[T]{Binding: b})
		}
		if a := t.exchanges[x.alternate]; len(matched) == 0 && x.alternate != "" && a != nil {
			steps = append(steps, Step[T]{Binding[T]{Source: x.name, ToExchange: true, Exchange: a.name}, true})
			reach(a)
		}
	}
	return steps, nil
}
