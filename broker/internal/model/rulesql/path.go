package rulesql

import (
	"math"
	"strconv"
)

// A step leads into a value: to a member, an element or a range of elements.
type step func(*Evaluator, value) value

func memberStep(name []byte) step {
	return func(e *Evaluator, v value) value { return e.member(v, name) }
}

func (e *Evaluator) follow(v value, steps []step) value {
	for _, s := range steps {
		v = s(e, e.inside(v))
	}
	return v
}

// subscript returns an element by an index that counts as the grammar does. In the Payload grammar a string names a member.
func (e *Evaluator) subscript(v, i value) value {
	switch {
	case e.grammar == Payload:
		return e.get(v, i)
	case i.kind != integer:
		return value{}
	}
	return e.element(v, e.fromOne(v, i.n))
}

// path parses a name and the steps behind it.
func (p *parser) path() *node {
	name := p.next().text
	first := []byte(name)
	steps, names := p.stepList()
	root := p.root(name)
	n := p.node(func(e *Evaluator) value { return e.follow(root(e), steps) })
	if whole, isAlias := p.aliases[name]; isAlias {
		p.readAlias = true
		unaliased := n.eval
		n.eval = func(e *Evaluator) value {
			if v := e.follow(e.alias(first), steps); whole || v.kind != undefined {
				return v
			}
			return unaliased(e) // an alias with dots hides only its own path
		}
	} else if p.grammar == Message && p.unknownName == "" && fieldNamed(name) == nil {
		p.unknownName = name
	}
	if len(names) == len(steps) {
		n.path = append([][]byte{first}, names...)
	}
	return n
}

// root returns the meaning of a path's first name, aliases aside.
func (p *parser) root(name string) func(*Evaluator) value {
	key := []byte(name)
	switch f := fieldNamed(name); {
	case p.grammar == Message && f != nil:
		return f.read
	case p.grammar == Message:
		return func(*Evaluator) value { return value{} }
	case p.nesting == 0:
		return func(e *Evaluator) value { return e.member(e.document(), key) }
	}
	return func(e *Evaluator) value {
		if name == e.scope.alias {
			return e.scope.element
		}
		return e.member(e.scope.element, key)
	}
}

// steps parses the steps behind an expression that is no name.
func (p *parser) steps(n *node) *node {
	steps, _ := p.stepList()
	if len(steps) == 0 {
		return n
	}
	return p.node(func(e *Evaluator) value { return e.follow(n.eval(e), steps) })
}

// stepList parses steps, and also returns the names among them.
func (p *parser) stepList() (steps []step, names [][]byte) {
	for {
		switch {
		case p.accept("."):
			name := []byte(p.name())
			steps, names = append(steps, memberStep(name)), append(names, name)
		case p.accept("["):
			steps = append(steps, p.subscript())
		default:
			return steps, names
		}
		p.count()
	}
}

// subscript parses an index or a range, and the closing bracket.
func (p *parser) subscript() step {
	if !p.seesRange() {
		i := p.expression()
		p.expect("]")
		return func(e *Evaluator, v value) value { return e.subscript(v, i.eval(e)) }
	}
	first, last := p.bounds()
	return func(e *Evaluator, v value) value {
		if v.kind != array {
			return value{}
		}
		from := max(e.fromOne(v, first), 0)
		return e.slice(v, from, e.fromOne(v, last)-from+1)
	}
}

func (p *parser) seesRange() bool {
	ahead := p.lexer
	ahead.accept("-")
	return p.grammar == Message && ahead.next().kind == numberToken && ahead.sees("..")
}

// bounds parses a range and the closing bracket.
func (p *parser) bounds() (first, last int64) {
	bound := func() int64 {
		negative := p.accept("-")
		n, err := strconv.ParseInt(p.token.text, 10, 32)
		if err != nil || p.token.kind != numberToken {
			p.unexpected("an integer up to " + strconv.Itoa(math.MaxInt32))
		}
		if p.next(); negative {
			return -n
		}
		return n
	}
	first = bound()
	p.expect("..")
	last = bound()
	p.expect("]")
	return first, last
}
