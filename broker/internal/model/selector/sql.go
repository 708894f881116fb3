package selector

import (
	"cmp"
	"strings"
	"unicode/utf8"
)

// The SQL grammar follows the rules of Azure Service Bus. Its names have the scope sys or user, and its types are checked when a
// message is there. Properties decide how the case of a user's name counts.

// CompileSQL compiles a filter in the SQL grammar. The keys of parameters have no @. An error is an *Error.
func CompileSQL(text string, parameters map[string]Value, limits Limits) (*Selector, error) {
	return compile(&parser{lexer: lexer{text: text, sql: true}, limits: limits, parameters: parameters})
}

// A scope is the part of a name before its dot.
type scope uint8

const (
	noScope scope = iota
	userScope
	systemScope
)

// cutScope returns the scope with which a text begins, and the rest.
func cutScope(s string) (scope, string) {
	const user, system = "user.", "sys."
	switch {
	case len(s) >= len(user) && strings.EqualFold(s[:len(user)], user):
		return userScope, s[len(user):]
	case len(s) >= len(system) && strings.EqualFold(s[:len(system)], system):
		return systemScope, s[len(system):]
	}
	return noScope, s
}

// systemNames are the names of the scope sys. Those that are properties are annotations of AMQP 1.0.
var systemNames = [...]struct {
	text     string
	name     Name
	settable bool
}{
	{"MessageId", Name{Header: MessageID}, true},
	{"CorrelationId", Name{Header: CorrelationID}, true},
	{"To", Name{Header: To}, true},
	{"ReplyTo", Name{Header: ReplyTo}, true},
	{"Label", Name{Header: Subject}, true},
	{"Subject", Name{Header: Subject}, true},
	{"SessionId", Name{Header: GroupID}, true},
	{"ReplyToSessionId", Name{Header: ReplyToGroupID}, true},
	{"ContentType", Name{Header: ContentType}, true},
	{"TimeToLive", Name{Header: TTL}, true},
	{"ExpiresAtUtc", Name{Header: AbsoluteExpiryTime}, false},
	{"EnqueuedTimeUtc", Name{Header: RoutedAt}, false},
	{"DeliveryCount", Name{Header: DeliveryCount}, false},
	{"Size", Name{Header: Size}, false},
	{"PartitionKey", Name{Property: "x-opt-partition-key"}, false},
	{"ScheduledEnqueueTimeUtc", Name{Property: "x-opt-scheduled-enqueue-time"}, false},
}

func (s scope) resolve(text string) (n Name, settable, ok bool) {
	if s != systemScope {
		return Name{Property: text}, true, text != ""
	}
	for _, known := range systemNames {
		if strings.EqualFold(known.text, text) {
			return known.name, known.settable, true
		}
	}
	return Name{}, false, false
}

// ScopedName returns the name of a text such as sys.Label or user.color. It returns false without a scope, and for a system
// property that does not exist.
func ScopedName(text string) (Name, bool) {
	s, rest := cutScope(text)
	n, _, ok := s.resolve(rest)
	return n, ok && s != noScope
}

// nextOfSQL reads the tokens in which the grammars differ. It returns false, and reads nothing, if another token is next.
func (l *lexer) nextOfSQL() (t token, ok bool, err *Error) {
	at, rest := l.at, l.text[l.at:]
	switch {
	case strings.HasPrefix(rest, "!="):
		l.at += 2
		return token{kind: tokenSymbol, at: at, end: l.at, text: "<>"}, true, nil
	case rest[0] == ';':
		l.at++
		return token{kind: tokenSymbol, at: at, end: l.at, text: ";"}, true, nil
	case rest[0] == '@' && identifierStart(rest[1:]) > 0:
		l.at++
		t, err = l.word()
		return token{kind: tokenParameter, at: at, end: t.end, text: l.text[at+1 : t.end]}, true, err
	case rest[0] == '[', identifierStart(rest) > 0:
		t, err = l.scoped()
		return t, true, err
	}
	return t, false, nil
}

// scoped reads a keyword, or a name with its scope.
func (l *lexer) scoped() (t token, err *Error) {
	at := l.at
	s, rest := cutScope(l.text[at:])
	switch l.at = len(l.text) - len(rest); {
	case l.has(l.at, "["):
		t, err = l.quoted(tokenIdentifier, "name", "]")
	case l.has(l.at, `"`):
		t, err = l.quoted(tokenIdentifier, "name", `"`)
	case identifierStart(rest) == 0:
		err = errorAt(l.text, l.at, "expected a name after %s", l.text[at:l.at])
	default:
		if t, err = l.word(); s != noScope || t.text == "BETWEEN" {
			t.kind, t.text = tokenIdentifier, l.text[t.at:t.end]
		}
		if s == noScope && strings.Contains(t.text, ".") {
			err = errorAt(l.text, at, "%s has no scope sys or user: a name with dots stands in [brackets]", excerpt(t.text))
		}
	}
	t.at, t.scope = at, s
	return t, err
}

// parameter returns the value of a parameter. Its text counts as if it stood in its place.
func (p *parser) parameter(t token) Value {
	v, ok := p.parameters[t.text]
	if !ok {
		p.refuse(t.at, "the parameter @%s has no value", excerpt(t.text))
	}
	if p.inserted += len(v.text); len(p.text)+p.inserted > p.limits.Bytes {
		p.refuse(t.at, "with its parameters it has more than %d bytes", p.limits.Bytes)
	}
	return v
}

// list returns x followed by the elements of an IN.
func (p *parser) list(x *tree) []*tree {
	all := []*tree{x}
	p.need("(")
	for more := true; more && p.err == nil; more = p.take(",") {
		if len(all) > p.limits.Elements {
			p.refuse(p.token.at, "more than %d elements are in one IN", p.limits.Elements)
		}
		all = append(all, p.sum())
	}
	if !p.take(")") {
		p.expected(", or )")
	}
	return all
}

// likeOfSQL reads what follows LIKE. The tree has a compiled pattern if that is constant, and otherwise the operands.
func (p *parser) likeOfSQL(x *tree, negated bool) tree {
	pattern, escape := p.sum(), &tree{values: []Value{String("")}}
	if p.take("ESCAPE") {
		if escape = p.sum(); p.err == nil && escape.op == opLiteral && utf8.RuneCountInString(escape.values[0].text) != 1 {
			p.refuse(escape.at, "expected one character in quotes")
		}
	}
	t := tree{op: opLike, at: x.at, negated: negated, kids: []*tree{x, pattern, escape}}
	if p.err != nil || pattern.op != opLiteral || escape.op != opLiteral {
		return t
	}
	text, reason := pattern.values[0], "is no string"
	if text.kind == Text {
		p.patterns += len(text.text)
		t.like, reason = newPattern(text.text, escape.values[0].text)
	}
	if reason != "" {
		p.refuse(pattern.at, "the pattern %s", reason)
	}
	return t
}

func (p *parser) functionOfSQL(name token) *tree {
	t := tree{at: name.at}
	p.need("(")
	switch strings.ToUpper(name.text) {
	case "EXISTS":
		t.op, t.kids = opExists, []*tree{p.name()}
	case "PROPERTY", "P":
		t.op, t.kids = opProperty, []*tree{p.nested(name.at, p.sum)}
	case "NEWID":
		t.op = opNewID
	default:
		p.refuse(name.at, "there is no function %s: expected EXISTS, newid, property or p", excerpt(name.text))
	}
	p.need(")")
	return p.node(t)
}

// conditionOfSQL builds the conditions in which the grammars differ; it is nil for the others.
func (b *builder) conditionOfSQL(t *tree, negated bool) condition {
	negated = negated != t.negated
	switch t.op {
	case opEqual, opUnequal, opLess, opLessEqual, opGreater, opGreaterEqual:
		x := b.operands(t)
		c := &relation{t.op, x[0], x[1]}
		if negated {
			c.op = opposite[t.op]
		}
		return constantOf(c, x)
	case opIn:
		x := b.operands(t)
		return constantOf(&choice{x[0], x[1:], negated}, x)
	case opLike:
		if t.like == nil {
			x := b.operands(t)
			return &computedLike{x[0], x[1], x[2], negated}
		}
	case opExists:
		return &existence{b.operands(t)[0], negated}
	}
	return nil
}

func (b *builder) operands(t *tree) []operand {
	all := make([]operand, len(t.kids))
	for i, kid := range t.kids {
		all[i], _ = b.operand(kid)
	}
	return all
}

// constantOf returns a condition, or its truth if its operands are literals.
func constantOf(c condition, operands []operand) condition {
	for _, x := range operands {
		if !isLiteral(x) {
			return c
		}
	}
	return c.truth(nil)
}

// operandOfSQL builds the operands in which the grammars differ; it is nil for the others.
func (b *builder) operandOfSQL(t *tree) (operand, staticType) {
	switch t.op {
	case opIdentifier:
		name, _ := b.resolve(t)
		return b.named(name), anyType
	case opProperty:
		return &computedName{b.operands(t)[0]}, anyType
	case opNewID:
		return newID{}, textType
	case opAdd, opSubtract, opMultiply, opDivide, opRemainder:
		x := b.operands(t)
		c := &calculation{t.op, x[0], x[1]}
		if left, ok := x[0].(literal); !ok || !isLiteral(x[1]) || left.kind == Text { // texts are joined within the cost of a message
			return c, anyType
		}
		v := c.value(nil)
		if v.kind == Absent && !isNull(x[0]) && !isNull(x[1]) {
			b.refuse(t, "the operation has no result")
		}
		return literal(v), typeOf(v)
	}
	return nil, anyType
}

func (b *builder) resolve(t *tree) (name Name, settable bool) {
	name, settable, ok := t.scope.resolve(t.text)
	if !ok {
		b.refuse(t, "there is no system property %s", excerpt(t.text))
	}
	return name, settable
}

// compareSQL is compare with an order for texts, instants and spans.
func compareSQL(op operator, a, b Value) truth {
	switch {
	case a.kind != b.kind:
	case a.kind == Text:
		return truthOf(holds(op, strings.Compare(a.text, b.text)))
	case a.kind == Instant, a.kind == Span:
		return truthOf(holds(op, cmp.Compare(a.int(), b.int())))
	}
	return compare(op, a, b)
}

// relation is a comparison of the SQL grammar.
type relation comparison

func (c *relation) truth(e *Evaluation) truth {
	return relate(e, c.op, c.left.value(e), c.right.value(e))
}

func (c *relation) visit(f func(*identifier)) { (*comparison)(c).visit(f) }

func relate(e *Evaluation, op operator, a, b Value) truth {
	if !e.Spend(min(len(a.text), len(b.text)) / comparedPerStep) {
		return unknown
	}
	return compareSQL(op, a, b)
}

// choice is IN with operands of any kind.
type choice struct {
	x        operand
	elements []operand
	negated  bool
}

func (c *choice) truth(e *Evaluation) truth {
	x, result := c.x.value(e), no
	for i := 0; i < len(c.elements) && result != yes; i++ {
		result = max(result, relate(e, opEqual, x, c.elements[i].value(e)))
	}
	if c.negated {
		return -result
	}
	return result
}

func (c *choice) visit(f func(*identifier)) {
	c.x.visit(f)
	for _, x := range c.elements {
		x.visit(f)
	}
}

// computedLike is LIKE with a pattern that is compiled for each message.
type computedLike struct {
	x, pattern, escape operand
	negated            bool
}

// patternSteps is the cost of compiling one byte of a pattern.
const patternSteps = 32

func (c *computedLike) truth(e *Evaluation) truth {
	x, text, escape := c.x.value(e), c.pattern.value(e), c.escape.value(e)
	if x.kind != Text || text.kind != Text || escape.kind != Text || !e.Spend(len(text.text)*patternSteps) {
		return unknown
	}
	p, reason := newPattern(text.text, escape.text)
	if reason != "" || runeLength(escape.text) != len(escape.text) {
		e.fail()
		return unknown
	}
	return (&like{literal(x), p, c.negated}).truth(e)
}

func (c *computedLike) visit(f func(*identifier)) {
	c.x.visit(f)
	c.pattern.visit(f)
	c.escape.visit(f)
}

// existence is EXISTS, which is also true for a property that is NULL.
type existence absence

func (c *existence) truth(e *Evaluation) truth {
	return truthOf((c.x.value(e) != Value{}) != c.negated)
}

func (c *existence) visit(f func(*identifier)) { c.x.visit(f) }

// computedName is property(name).
type computedName struct{ name operand }

func (c *computedName) value(e *Evaluation) Value {
	text := c.name.value(e)
	if text.kind == Absent {
		return Value{}
	}
	s, rest := cutScope(text.text)
	name, _, ok := s.resolve(rest)
	if !ok {
		return e.fail()
	}
	return e.lookUp(name)
}

func (c *computedName) visit(f func(*identifier)) { c.name.visit(f) }

// newID is newid().
type newID struct{}

func (newID) value(e *Evaluation) Value { return e.lookUp(Name{Header: NewID}) }

func (newID) visit(func(*identifier)) {}

// calculation is arithmetic of the SQL grammar. It also joins texts, and adds and subtracts instants and spans. It fails where
// operands other than NULL have no result.
type calculation arithmetic

func (c *calculation) value(e *Evaluation) Value {
	a, b := c.left.value(e), c.right.value(e)
	switch {
	case a.kind == Absent || b.kind == Absent:
		return Value{}
	case a.kind == Text && b.kind == Text && c.op == opAdd:
		if !e.Spend(len(a.text) + len(b.text)) { // a step for each byte, so that the limit also bounds the memory
			return Value{}
		}
		return String(a.text + b.text)
	}
	var v Value
	if kind := kindOfTimes(c.op, a.kind, b.kind); kind == Absent {
		v = compute(c.op, a, b)
	} else if ms, ok := computeExact(c.op, a.int(), b.int()); ok {
		v = Value{kind: kind, number: uint64(ms)}
	}
	if v.kind == Absent {
		return e.fail()
	}
	return v
}

func (c *calculation) visit(f func(*identifier)) { (*arithmetic)(c).visit(f) }

// kindOfTimes returns the kind of a sum or difference of instants and spans; Absent for other operations.
func kindOfTimes(op operator, a, b Kind) Kind {
	switch {
	case op != opAdd && op != opSubtract:
	case b == Span && (a == Span || a == Instant):
		return a
	case op == opAdd && a == Span && b == Instant:
		return Instant
	case op == opSubtract && a == Instant && b == Instant:
		return Span
	}
	return Absent
}
