package selector

import "strings"

// An Action is a compiled list of SET and REMOVE statements in the SQL grammar. It is immutable and safe for concurrent use.
type Action struct {
	statements []statement
	names      []Name
	cost, size int // as in Selector
}

type statement struct {
	name  Name
	value operand // nil for REMOVE
}

// An Editor has the properties that an action changes. Its methods report whether the change is possible.
type Editor interface {
	Properties
	Set(Name, Value) bool
	Remove(Name) bool
}

// CompileAction compiles an action. It returns nil for a text without statements. Reserved reports the properties that must not
// be changed. An error is an *Error.
//
//	action = { ( SET name "=" sum | REMOVE name ) [ ";" | "," ] }
func CompileAction(text string, parameters map[string]Value, reserved func(property string) bool, limits Limits) (*Action, error) {
	p := &parser{lexer: lexer{text: text, sql: true}, limits: limits, parameters: parameters}
	var parsed [][2]*tree
	for p.begin(); p.token.kind != tokenEnd; {
		name, value := p.statement()
		parsed = append(parsed, [2]*tree{name, value})
	}
	if p.err != nil {
		return nil, p.err
	}
	if len(parsed) == 0 {
		return nil, nil
	}
	a, b := &Action{cost: len(text) / selectorPerStep, size: p.size()}, newBuilder(p)
	for _, t := range parsed {
		name, settable := b.resolve(t[0])
		if !settable || name.Header == 0 && reserved(name.Property) {
			b.refuse(t[0], "the property %s cannot be changed", excerpt(t[0].text))
		}
		s := statement{name: name}
		if t[1] != nil {
			s.value, _ = b.operand(t[1])
			s.value.visit(numbering(&a.names))
		}
		a.statements = append(a.statements, s)
	}
	if b.err != nil {
		return nil, b.err
	}
	return a, nil
}

// statement reads a statement; the value of REMOVE is nil.
func (p *parser) statement() (name, value *tree) {
	switch verb := strings.ToUpper(p.text[p.token.at:p.token.end]); verb {
	case "SET":
		p.advance()
		name = p.name()
		p.need("=")
		value = p.sum()
	case "REMOVE":
		p.advance()
		name = p.name()
	default:
		p.expected("SET or REMOVE")
	}
	if !p.take(";") {
		p.take(",")
	}
	return name, value
}

// Run runs the statements in order; each sees the changes of the earlier ones. It returns false if one fails.
func (a *Action) Run(to Editor, e *Evaluation) bool {
	e.begin(to, a.names)
	defer e.end()
	e.Spend(a.cost)
	for _, s := range a.statements {
		var done bool
		if s.value == nil {
			done = to.Remove(s.name)
		} else {
			done = to.Set(s.name, s.value.value(e))
		}
		if e.forget(); !done || e.Failed() {
			return false
		}
	}
	return true
}

// Size returns an estimate of the action's memory, in bytes.
func (a *Action) Size() int { return a.size }
