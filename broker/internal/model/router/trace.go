package router

// A Step is a binding that a message follows, or with Alternate its way from Source to the alternate exchange.
type Step[T comparable] struct {
	Binding[T]
	Alternate bool
}

// Trace returns the steps by which Route finds the targets of a message, exchange by exchange.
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
	for i := 0; i < len(todo); i++ {
		x := todo[i]
		var matched []*binding[T]
		followed := make(map[*binding[T]]bool) // several keys of a message may match one binding
		x.index.match(m, func(b *binding[T]) {
			if !followed[b] {
				matched, followed[b] = append(matched, b), true
				reach(b.to.exchange)
			}
		})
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

// IsPredeclared reports whether every virtual host has an exchange of a name.
func IsPredeclared(name string) bool {
	_, ok := predeclared[name]
	return ok
}
