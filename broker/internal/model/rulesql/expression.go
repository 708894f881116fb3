package rulesql

import "strings"

// A node is a parsed expression.
type node struct {
	eval func(*Evaluator) value
	// path has the names of an expression that is nothing but names with dots.
	path [][]byte
	// literal is the value of a literal, and undefined for other expressions.
	literal value
	// isStar and isObject mark * and the literal of an object.
	isStar, isObject bool
}

// A site is an operator or a call in a statement, for errors of Run.
type site struct {
	source string
	at     int
	name   string
}

// keywords cannot begin a path without quotes.
var keywords = []string{"SELECT", "FROM", "WHERE", "AS", "AND", "OR", "NOT", "IN", "CASE", "WHEN", "THEN", "ELSE", "END"}

func (p *parser) count() {
	if p.nodes++; p.nodes > MaxNodes {
		p.fail(p.token.at, "there are more than %d names, literals, operators and calls", MaxNodes)
	}
}

func (p *parser) node(eval func(*Evaluator) value) *node {
	p.count()
	return &node{eval: eval}
}

func (p *parser) literal(v value) *node {
	n := p.node(func(*Evaluator) value { return v })
	n.literal = v
	return n
}

func (p *parser) site(t token) *site { return &site{p.source, t.at, t.text} }

// The levels of precedence, from the weakest.
const (
	orLevel = iota + 1
	andLevel
	notLevel
	comparisonLevel
	sumLevel
	productLevel
	signLevel
)

func (p *parser) expression() *node { return p.above(0) }

// above parses an expression whose operators bind more strongly than a level.
func (p *parser) above(level int) *node {
	defer func() { p.depth-- }()
	if p.depth++; p.depth > MaxDepth {
		p.fail(p.token.at, "more than %d expressions lie within each other", MaxDepth)
		return p.literal(value{})
	}
	left := p.prefixed()
	for {
		negated := p.sees("NOT") && p.peek().sees("IN")
		op := operators[p.grammar][strings.ToUpper(p.token.text)]
		switch {
		case (negated || p.sees("IN")) && level < comparisonLevel:
			p.accept("NOT")
			if left = p.in(left); negated {
				left = p.not(left)
			}
		case op.level > level && p.sees(p.token.text):
			left = p.binary(left, op)
		default:
			return left
		}
	}
}

func (p *parser) binary(left *node, op operator) *node {
	at := p.site(p.next())
	right := p.above(op.level)
	if p.grammar == Message && op.level <= andLevel { // the left side may guard the right one
		decisive := op.level == orLevel
		return p.node(func(e *Evaluator) value {
			if left.eval(e).isTrue() == decisive {
				return booleanOf(decisive)
			}
			return booleanOf(right.eval(e).isTrue())
		})
	}
	return p.node(func(e *Evaluator) value {
		a, b := left.eval(e), right.eval(e)
		if e.site = at; a.kind == large || b.kind == large {
			e.spend(bigWork)
		}
		return op.apply(e, a, b)
	})
}

func (p *parser) prefixed() *node {
	switch {
	case p.accept("NOT"):
		return p.not(p.above(notLevel))
	case p.sees("-", "+"):
		at := p.site(p.next())
		operand, apply := p.above(signLevel), operators[p.grammar]["*"].apply
		sign := integerOf(1)
		if at.name == "-" {
			sign = integerOf(-1)
		}
		return p.node(func(e *Evaluator) value {
			v := operand.eval(e)
			e.site = at
			return apply(e, sign, v)
		})
	}
	return p.primary()
}

func (p *parser) not(operand *node) *node {
	return p.node(func(e *Evaluator) value {
		if v := e.toBoolean(operand.eval(e)); v.kind == boolean {
			return booleanOf(!v.isTrue())
		} else if e.grammar == Payload {
			return value{}
		}
		return booleanOf(false)
	})
}

// in parses IN with a list in parentheses, or with an expression that gives an array.
func (p *parser) in(left *node) *node {
	p.next()
	var list *node
	if !p.sees("(") || p.peek().sees("SELECT") {
		list = p.above(comparisonLevel)
	} else {
		p.next()
		list = p.array(p.list(")"))
	}
	return p.node(func(e *Evaluator) value {
		v, candidates := left.eval(e), list.eval(e)
		if e.grammar == Payload && (v.kind == undefined || candidates.kind != array) {
			return value{}
		}
		return booleanOf(e.contains(candidates, v))
	})
}

// list parses expressions between commas, and the symbol behind them.
func (p *parser) list(closing string) (nodes []*node) {
	for more := !p.sees(closing); more; more = p.accept(",") {
		nodes = append(nodes, p.expression())
	}
	p.expect(closing)
	return nodes
}

func (p *parser) array(elements []*node) *node {
	return p.node(func(e *Evaluator) value {
		base, _ := e.arguments(elements)
		return e.takeArray(base)
	})
}

func (p *parser) primary() *node {
	switch t := p.token; {
	case t.kind == numberToken:
		p.next()
		e := Evaluator{run: run{work: MaxWork, room: MaxMadeBytes}}
		v := e.toNumber(textOf([]byte(t.text)))
		if v.kind == undefined || v.kind == float && endOfDigits(t.text, 0) == len(t.text) {
			p.fail(t.at, "the number is too large")
		}
		return p.literal(v)
	case t.kind == stringToken && !p.seesQuotedName():
		return p.literal(textOf([]byte(p.next().text)))
	case p.sees("TRUE", "FALSE"):
		return p.literal(booleanOf(strings.EqualFold(p.next().text, "TRUE")))
	case p.accept("NULL"):
		return p.literal(valueOf(null, 0))
	case p.accept("CASE"):
		return p.choice()
	case p.grammar == Payload && p.sees("EXISTS") && p.peek().sees("("):
		p.next()
		return p.exists(p.above(signLevel))
	case t.kind == wordToken && !p.sees(keywords...) && p.peek().sees("("):
		return p.steps(p.call())
	case t.kind == wordToken && !p.sees(keywords...), t.kind == nameToken, t.kind == stringToken:
		return p.path()
	case p.accept("("):
		return p.steps(p.parenthesized())
	case p.accept("["):
		return p.steps(p.bracketed())
	case p.accept("{"):
		return p.steps(p.braced())
	case p.grammar == Payload && p.accept("*"):
		return p.star()
	}
	p.unexpected("an expression")
	return p.literal(value{})
}

// seesQuotedName reports whether a text in double quotes is the name of a field or an alias. EMQX's manual writes strings in them too.
func (p *parser) seesQuotedName() bool {
	_, isAlias := p.aliases[p.token.text]
	return p.grammar == Message && p.source[p.token.at] == '"' && (isAlias || fieldNamed(p.token.text) != nil)
}

func (p *parser) parenthesized() *node {
	defer p.expect(")")
	if p.sees("SELECT") {
		return p.nestedQuery()
	}
	return p.expression()
}

func (p *parser) exists(results *node) *node {
	return p.node(func(e *Evaluator) value {
		v := results.eval(e)
		return booleanOf(v.kind != undefined && (v.kind != array || len(v.bytes()) > len("[]")))
	})
}

// bracketed parses an array, or in the Message grammar the integers of a range.
func (p *parser) bracketed() *node {
	if !p.seesRange() {
		return p.array(p.list("]"))
	}
	first, last := p.bounds()
	return p.node(func(e *Evaluator) value {
		out := e.begin('[')
		for i := first; i <= last && e.spend(stepWork); i++ {
			out = e.add(out, integerOf(i))
		}
		return e.end(out)
	})
}

// braced parses an object, whose last member may have a comma behind it.
func (p *parser) braced() *node {
	var items []item
	for more := true; more && !p.sees("}"); more = p.accept(",") {
		name := p.name()
		p.expect(":")
		items = append(items, item{path: [][]byte{[]byte(name)}, value: p.expression()})
	}
	p.expect("}")
	n := p.node(func(e *Evaluator) value { return e.takeObject(e.fill(items)) })
	n.isObject = true
	return n
}

// star is * as a value: the element in a nested query, and otherwise the payload as JSON or as a string.
func (p *parser) star() *node {
	if p.nesting > 0 {
		return p.node(func(e *Evaluator) value { return e.scope.element })
	}
	n := p.node(func(e *Evaluator) value {
		if v := e.tryDocument(); v.kind != undefined {
			return v
		}
		return textOf(e.payload)
	})
	n.isStar = true
	return n
}

// choice parses the rest of CASE, with or without a subject.
func (p *parser) choice() *node {
	var subject *node
	if !p.sees("WHEN") {
		subject = p.expression()
	}
	var branches []struct{ when, then *node }
	p.expect("WHEN")
	for more := true; more; more = p.accept("WHEN") {
		when := p.expression()
		p.expect("THEN")
		branches = append(branches, struct{ when, then *node }{when, p.expression()})
	}
	otherwise := p.literal(value{})
	if p.accept("ELSE") {
		otherwise = p.expression()
	}
	p.expect("END")
	return p.node(func(e *Evaluator) value {
		var v value
		if subject != nil {
			if v = subject.eval(e); e.omits(v) {
				return v
			}
		}
		for _, b := range branches {
			if when := b.when.eval(e); subject == nil && e.toBoolean(when).isTrue() || subject != nil && e.equal(v, when) {
				return b.then.eval(e)
			}
		}
		return otherwise.eval(e)
	})
}
