// Package selector holds message selectors: conditions over the headers and properties of a message, in the subset of SQL-92
// that JMS 2.0 §3.8.1 defines (docs/messaging/filters.md). A second grammar, for the SQL filters and actions of bindings
// (docs/messaging/filters.md), shares the lexer, the parser and the logic; sql.go has what differs.
//
// A selector is compiled once, within limits, and then evaluated for many messages. It knows no message: the caller passes
// Properties, which return the values of names. Values that cannot be compared or computed are unknown, and unknown does not
// match. Its time is linear in the selector and in the texts that it reads.
package selector

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Selector is a compiled selector. It is immutable and safe for concurrent use.
type Selector struct {
	root  condition
	names []Name
	cost  int // of an evaluation, at most, without its texts and properties
	size  int // bytes of memory
}

// Limits bound a selector before it is compiled. A limit of zero allows none.
type Limits struct {
	Bytes    int // of its text
	Depth    int // parentheses, NOTs and signs inside one another
	Nodes    int // names, literals and operators other than NOT
	Elements int // of one IN
}

// DefaultLimits are wide enough for the selectors of programs, and narrow enough to evaluate for every message of a queue.
var DefaultLimits = Limits{Bytes: 64 << 10, Depth: 64, Nodes: 4096, Elements: 4096}

// Compile compiles a selector. An empty text selects every message (JMS 2.0 §3.8.1.1). An error is an *Error.
func Compile(text string, limits Limits) (*Selector, error) {
	p := &parser{lexer: lexer{text: text}, limits: limits, converts: strings.HasPrefix(text, ConvertPrefix)}
	if p.converts {
		p.text = text[len(ConvertPrefix):]
	}
	return compile(p)
}

func compile(p *parser) (*Selector, error) {
	t := p.selector()
	if p.err != nil {
		return nil, p.err
	}
	if t == nil {
		return &Selector{root: yes}, nil
	}
	b := newBuilder(p)
	s := &Selector{root: b.condition(t, false, false), cost: len(p.text) / selectorPerStep, size: p.size()}
	if b.err != nil {
		return nil, b.err
	}
	s.root.visit(numbering(&s.names))
	return s, nil
}

// numbering returns a visitor that gives each identifier its slot, and appends its name.
func numbering(names *[]Name) func(*identifier) {
	return func(i *identifier) {
		if i.slot < 0 {
			i.slot = len(*names)
			*names = append(*names, i.name)
		}
	}
}

// Matches reports whether the selector is true for a message. It asks p for each name at most once, for those only that
// decide, and allocates nothing once e has been used for a selector with as many names.
func (s *Selector) Matches(p Properties, e *Evaluation) bool {
	if t, constant := s.root.(truth); constant {
		return t == yes
	}
	e.begin(p, s.names)
	e.Spend(s.cost)
	matches := s.root.truth(e) == yes
	e.end()
	return matches && !e.failed
}

// Always reports whether the selector is known to match every message, and need not be evaluated.
func (s *Selector) Always() bool { return s.root == condition(yes) }

// Never reports whether the selector is known to match no message.
func (s *Selector) Never() bool { return s.root == condition(no) }

// Size returns an estimate of the selector's memory, in bytes.
func (s *Selector) Size() int { return s.size }

// Error is the reason for which a selector is refused.
type Error struct {
	Position int // counted in characters from 1; zero when it is the whole selector
	Reason   string
}

func (e *Error) Error() string {
	if e.Position == 0 {
		return "selector: " + e.Reason
	}
	return fmt.Sprintf("selector, position %d: %s", e.Position, e.Reason)
}

// errorAt returns an error at a byte of a text.
func errorAt(text string, at int, format string, args ...any) *Error {
	return &Error{1 + utf8.RuneCountInString(text[:at]), fmt.Sprintf(format, args...)}
}

// excerpt returns a part of a text as errors show it.
func excerpt(s string) string {
	const longest = 32
	n := 0
	for i := range s {
		if n++; n > longest {
			return s[:i] + "…"
		}
	}
	return s
}
