package rabbitmq

import (
	"fmt"
	"regexp"
	"strings"
)

// A term is a value of Erlang, as far as configurations use them: a list, a tuple, or else the text of an atom, a number, a
// string or a binary. A map is read as a list of pairs.
type term struct {
	kind  termKind
	text  string
	items []term
	line  int
}

type termKind uint8

const (
	scalar termKind = iota
	list
	tuple
)

// pair returns the key and the value of a tuple {KEY, VALUE}.
func (t term) pair() (key string, value term, ok bool) {
	if t.kind != tuple || len(t.items) != 2 || t.items[0].kind != scalar {
		return "", term{}, false
	}
	return t.items[0].text, t.items[1], true
}

// maxNesting bounds the depth of terms.
const maxNesting = 32

var (
	erlangBegin = regexp.MustCompile(`^\s*[%\[]`)
	blanks      = regexp.MustCompile(`^(\s|%.*)*`)
	bare        = regexp.MustCompile(`^-?[\w@]+(\.\d+)?`)
	inQuotes    = regexp.MustCompile(`^(?s)("(\\.|[^"\\])*"|'(\\.|[^'\\])*')`)
	escapes     = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\t`, "\t")
)

// A scanner reads terms. It keeps its first error, which has the line and none of the text.
type scanner struct {
	rest string
	line int
	err  error
}

// parseTerm reads a file with one term and a full stop.
func parseTerm(text string) (term, error) {
	s := scanner{rest: text, line: 1}
	t := s.term(0)
	s.expect(".")
	if !s.ended() {
		s.fail("nothing after the full stop")
	}
	return t, s.err
}

// ParseTerms reads a file with a full stop behind each term, such as EMQX's acl.conf. A list or a tuple is a []any, and any other term a string.
func ParseTerms(text string) (terms []any, _ error) {
	s := scanner{rest: strings.TrimPrefix(text, "\ufeff"), line: 1}
	for !s.ended() {
		terms = append(terms, s.term(0).value())
		s.expect(".")
	}
	return terms, s.err
}

func (t term) value() any {
	if t.kind == scalar {
		return t.text
	}
	items := make([]any, len(t.items))
	for i, item := range t.items {
		items[i] = item.value()
	}
	return items
}

func (s *scanner) fail(want string) {
	if s.err == nil {
		s.err = fmt.Errorf("line %d: want %s", s.line, want)
	}
}

// match consumes the text that an expression matches.
func (s *scanner) match(e *regexp.Regexp) string {
	text := e.FindString(s.rest)
	s.rest, s.line = s.rest[len(text):], s.line+strings.Count(text, "\n")
	return text
}

// ended reports whether only blanks and comments are left, or there is an error.
func (s *scanner) ended() bool {
	s.match(blanks)
	return s.rest == "" || s.err != nil
}

// accept consumes a token, if it is the next one.
func (s *scanner) accept(token string) (found bool) {
	if !s.ended() {
		s.rest, found = strings.CutPrefix(s.rest, token)
	}
	return found
}

func (s *scanner) expect(token string) {
	if !s.accept(token) {
		s.fail(fmt.Sprintf("%q", token))
	}
}

func (s *scanner) term(depth int) term {
	s.match(blanks)
	t := term{line: s.line}
	item := func() term { return s.term(depth + 1) }
	switch {
	case depth > maxNesting:
		s.fail("terms that are nested less deeply")
	case s.accept("["):
		t.kind, t.items = list, s.sequence("]", item)
	case s.accept("{"):
		t.kind, t.items = tuple, s.sequence("}", item)
	case s.accept("#{"):
		t.kind, t.items = list, s.sequence("}", func() term {
			key := item()
			s.expect("=>")
			return term{kind: tuple, items: []term{key, item()}, line: key.line}
		})
	case s.accept("<<"):
		t.text, _ = s.quoted()
		s.accept("/utf8")
		s.expect(">>")
	default:
		var found bool
		if t.text, found = s.quoted(); !found {
			if t.text = s.match(bare); t.text == "" {
				s.fail("a list, a tuple, an atom, a number or a string")
			}
		}
	}
	return t
}

// quoted reads an atom or a string in quotes. Adjacent strings are one.
func (s *scanner) quoted() (text string, found bool) {
	for !s.ended() && (!found || s.rest[0] == '"') {
		q := s.match(inQuotes)
		if q == "" {
			break
		}
		text, found = text+escapes.Replace(q[1:len(q)-1]), true
		if q[0] == '\'' {
			break
		}
	}
	return text, found
}

// sequence reads items with commas between them, and the token that ends them.
func (s *scanner) sequence(end string, item func() term) (items []term) {
	if s.accept(end) {
		return nil
	}
	for more := true; more; more = s.accept(",") {
		items = append(items, item())
	}
	if !s.accept(end) {
		s.fail(fmt.Sprintf("a comma or %q", end))
	}
	return items
}
