package rulesql

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A parser builds the nodes of one statement, or of the placeholders of one template.
type parser struct {
	lexer
	depth, nodes int
	patternWork  int // what compiling has cost
	nesting      int // how many nested queries the token is in
	// aliases are the first names of the aliases so far, in the Message grammar; true if an alias has no other name.
	aliases   map[string]bool
	readAlias bool
	// unknownName is the first name that is neither a field nor an alias, in the Message grammar.
	unknownName string
}

// start makes the parser read a text.
func (p *parser) start(source string) {
	p.lexer = lexer{source: source, grammar: p.grammar}
	switch {
	case len(source) > MaxStatementBytes:
		p.fail(0, "the text has more than %d bytes", MaxStatementBytes)
	case !utf8.ValidString(source):
		p.fail(0, "the text is not UTF-8")
	}
	p.next()
}

// byteOrderMark begins the files of some editors.
const byteOrderMark = "\uFEFF"

// Parse parses a statement. Its error is an *Error.
func Parse(text string, g Grammar) (*Statement, error) {
	p, s := &parser{lexer: lexer{grammar: g}, aliases: map[string]bool{}}, &Statement{grammar: g}
	if p.start(strings.TrimPrefix(text, byteOrderMark)); p.sees("FOREACH") {
		p.fail(p.token.at, "FOREACH is not supported: a rule has one result for a message")
	}
	s.query = p.selection()
	if p.accept("FROM") {
		for more := true; more; more = p.accept(",") {
			p.from(s)
		}
	}
	p.condition(s.query)
	if p.accept(";"); p.token.kind != endToken {
		p.unexpected("the end of the statement")
	}
	if p.err != nil {
		return nil, p.err
	}
	s.patternWork, s.unknownName = p.patternWork, p.unknownName
	return s, nil
}

// selection parses SELECT and its items.
func (p *parser) selection() *query {
	q := new(query)
	if p.expect("SELECT"); p.seesValueKeyword() {
		p.next()
		q.value = p.expression()
		return q
	}
	for more := true; more; more = p.accept(",") {
		q.items = append(q.items, p.item())
	}
	if it := q.items[0]; len(q.items) == 1 && p.grammar == Payload && !it.aliased && it.value != nil && it.value.isObject {
		q.items, q.value = nil, it.value
	}
	return q
}

// seesValueKeyword tells SELECT VALUE from a field with that name, by what follows: a[1] and a - 1 go on with a field,
// while a [1] and a -1 do not.
func (p *parser) seesValueKeyword() bool {
	if !p.sees("VALUE") {
		return false
	}
	ahead := p.peek()
	if ahead.sees("*") {
		return ahead.peek().sees("FROM", "WHERE") || ahead.peek().token.kind == endToken
	}
	if ahead.token.kind == symbolToken {
		apart := ahead.token.at > p.token.end
		return ahead.sees("(", "{") || apart && (ahead.sees("[") || ahead.sees("-") && ahead.peek().token.at == ahead.token.end)
	}
	return ahead.token.kind != endToken && (!ahead.sees(keywords...) || ahead.sees("CASE", "NOT"))
}

func (p *parser) condition(q *query) {
	if p.accept("WHERE") {
		p.readAlias = false
		q.where = p.expression()
		q.whereLast = p.readAlias
	}
}

func (p *parser) item() item {
	if p.sees("*") && !p.peek().sees("AS") {
		p.count()
		p.next()
		return item{}
	}
	at := p.token.at
	it := item{value: p.expression()}
	switch path := it.value.path; {
	case p.accept("AS") || p.grammar == Message && p.token.kind == wordToken && !p.sees(keywords...):
		for more := true; more; more = p.accept(".") {
			it.path = append(it.path, []byte(p.name()))
		}
		if it.aliased = true; p.grammar == Message {
			first := string(it.path[0])
			p.aliases[first] = p.aliases[first] || len(it.path) == 1
		}
	case path == nil:
		it.path = [][]byte{[]byte(p.source[at:max(at, p.last)])}
	case p.grammar == Payload:
		it.path = path[len(path)-1:]
	default:
		it.path = path
	}
	if len(it.path) > MaxJSONDepth {
		p.fail(at, "the name in the result has more than %d parts", MaxJSONDepth)
	}
	return it
}

// name parses the name of a member or an alias, which may be a keyword or be quoted.
func (p *parser) name() string {
	if kind := p.token.kind; kind != wordToken && kind != stringToken && kind != nameToken {
		p.unexpected("a name")
	}
	return p.next().text
}

// eventSources are the events of FROM, in both of their spellings.
var eventSources = map[string]object.EventKind{
	"$events/client_connected": object.EventConnected, "$events/client/connected": object.EventConnected,
	"$events/client_disconnected": object.EventDisconnected, "$events/client/disconnected": object.EventDisconnected,
	"$events/session_subscribed": object.EventSubscribed, "$events/session/subscribed": object.EventSubscribed,
	"$events/session_unsubscribed": object.EventUnsubscribed, "$events/session/unsubscribed": object.EventUnsubscribed,
}

// from parses one source.
func (p *parser) from(s *Statement) {
	if p.token.kind == endToken || p.sees("WHERE", ",", ";") {
		p.unexpected("a topic filter")
		return
	}
	if p.token.kind != stringToken {
		p.rereadAsFilter()
	}
	t := p.next()
	root, _, _ := strings.Cut(t.text, "/")
	subscription, _, _ := topic.Parse(t.text) // only plain filters pass, and they have no error
	switch event, err := eventSources[t.text], topic.CheckFilter(t.text, 0); {
	case event != "":
		s.events = appendNew(s.events, event)
	case root == "$events":
		p.fail(t.at, "the source %.80q is not supported; the events are client_connected, client_disconnected, session_subscribed and "+
			"session_unsubscribed", t.text)
	case root == "$bridges" || root == "$sources" || subscription != topic.Plain:
		p.fail(t.at, "the source %.80q is not supported; name a topic filter", t.text)
	case err != nil:
		p.fail(t.at, "the filter %.80q is not valid: %v", t.text, err)
	default:
		s.topics = appendNew(s.topics, t.text)
	}
	if len(s.topics)+len(s.events) > MaxSources {
		p.fail(t.at, "there are more than %d sources", MaxSources)
	}
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// nestedQuery parses a query over an array or an object of the payload, inside its parentheses.
func (p *parser) nestedQuery() *node {
	if p.grammar == Message {
		p.fail(p.token.at, "nested queries are not part of this grammar")
	}
	before := p.nodes
	p.nesting++
	q := p.selection()
	p.nesting--
	p.expect("FROM")
	from, alias := p.expression(), ""
	if p.accept("AS") {
		alias = p.name()
	}
	p.nesting++
	p.condition(q)
	p.nesting--
	nodes := p.nodes - before
	return p.node(func(e *Evaluator) value { return q.nested(e, from.eval(e), alias, nodes) })
}
