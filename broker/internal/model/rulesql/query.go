package rulesql

import "bytes"

// A query is the SELECT and the WHERE of a statement or of a nested query.
type query struct {
	items []item
	value *node // of SELECT VALUE, in place of items
	where *node // or nil
	// whereLast is set if WHERE reads an alias. Otherwise it comes first, and spares the items for messages that it refuses.
	whereLast bool
}

// An item is an expression with its path in the result, or * if it has neither.
type item struct {
	path    [][]byte
	value   *node
	aliased bool
}

// A column is a member of an object that is being built.
type column struct {
	name    []byte
	value   value
	aliased bool
}

// A scope is what names mean in a nested query: the members of an element, and the element itself by its alias.
type scope struct {
	element value
	alias   string
}

func (q *query) isStar() bool { return len(q.items) == 1 && q.items[0].value == nil }

func (q *query) holds(e *Evaluator) bool {
	return q.where == nil || e.toBoolean(q.where.eval(e)).isTrue()
}

// run returns the result, and leaves its columns with the evaluator.
func (q *query) run(e *Evaluator) (result value, selected bool) {
	if !q.whereLast && !q.holds(e) {
		return value{}, false
	}
	if q.value != nil {
		return q.value.eval(e), true
	}
	base := e.fill(q.items)
	if q.whereLast && !q.holds(e) {
		return value{}, false
	}
	return e.object(base), true
}

// fill adds the columns of items, and returns the index of the first.
func (e *Evaluator) fill(items []item) (base int) {
	base = len(e.columns)
	for _, it := range items {
		if it.value == nil {
			e.putAll(base)
			continue
		}
		v := it.value.eval(e)
		if e.omits(v) {
			continue
		}
		c := e.column(base, len(e.columns), it.path[0])
		if c.aliased = c.aliased || it.aliased; len(it.path) > 1 {
			v = e.with(c.value, it.path[1:], v)
		}
		c.value = v
	}
	return base
}

// putAll adds the columns of *.
func (e *Evaluator) putAll(base int) {
	switch {
	case e.grammar == Message:
		e.putFields(base)
	case e.scope.element.kind != undefined:
		e.putMembers(base, e.scope.element)
	default:
		e.putMembers(base, e.document())
	}
}

// putMembers adds the members of an object. It does not compare their names with each other, which would be quadratic.
func (e *Evaluator) putMembers(base int, v value) {
	end := len(e.columns)
	for name, member := range e.members(v) {
		e.column(base, end, name).value = member
	}
}

// find returns the last of some columns that has a name; nil if there is none.
func (e *Evaluator) find(base, end int, name []byte) *column {
	if !e.spend((end - base) * (1 + len(name)/stepWork)) {
		return nil
	}
	for i := end - 1; i >= base; i-- {
		if bytes.Equal(e.columns[i].name, name) {
			return &e.columns[i]
		}
	}
	return nil
}

// column finds a column or adds it. The pointer is valid until the next is added.
func (e *Evaluator) column(base, end int, name []byte) *column {
	if c := e.find(base, end, name); c != nil {
		return c
	}
	e.grow(len(e.columns))
	e.columns = append(e.columns, column{name: name})
	return &e.columns[len(e.columns)-1]
}

// alias returns the value of an alias of the statement.
func (e *Evaluator) alias(name []byte) value {
	for i := range e.columns {
		if c := &e.columns[i]; c.aliased && bytes.Equal(c.name, name) {
			return c.value
		}
	}
	return value{}
}

// object returns the columns from an index on as an object.
func (e *Evaluator) object(base int) value {
	out := e.begin('{')
	for i := base; i < len(e.columns); i++ {
		out = e.addMember(out, e.columns[i].name, e.columns[i].value)
	}
	return e.end(out)
}

// takeObject returns the columns from an index on as an object, and removes them.
func (e *Evaluator) takeObject(base int) value {
	v := e.object(base)
	e.columns = e.columns[:base]
	return v
}

// nested runs a query for each element of an array, which gives an array, or once for an object. The query has so many nodes.
func (q *query) nested(e *Evaluator, from value, alias string, nodes int) value {
	outer, columns := e.scope, len(e.columns)
	one := func(element value) (v value) {
		if e.scope = (scope{element, alias}); !e.spend(nodes * stepWork) {
			return value{}
		}
		if !q.isStar() {
			v, _ = q.run(e)
		} else if q.holds(e) {
			v = element
		}
		e.scope, e.columns = outer, e.columns[:columns]
		return v
	}
	switch from.kind {
	case dictionary:
		return one(from)
	case array:
		base := len(e.stack)
		for element := range e.elements(from) {
			if v := one(element); v.kind != undefined {
				e.push(v)
			}
		}
		return e.takeArray(base)
	}
	return value{}
}

// takeArray returns the stack from an index on as an array, and pops it.
func (e *Evaluator) takeArray(base int) value {
	out := e.begin('[')
	for _, v := range e.stack[base:] {
		out = e.add(out, v)
	}
	e.pop(base)
	return e.end(out)
}
