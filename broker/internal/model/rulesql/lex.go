package rulesql

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

type tokenKind uint8

const (
	endToken tokenKind = iota
	wordToken
	numberToken
	stringToken // in single or double quotes
	nameToken   // in backticks
	symbolToken
)

type token struct {
	kind    tokenKind
	text    string // without quotes
	at, end int
}

// A lexer has one token of a text at a time. After its first error it has only the end, so that the parser needs no other way out.
type lexer struct {
	source  string
	grammar Grammar
	token   token
	last    int // the end of the token before
	err     *Error
}

func errorAt(source string, at int, text string) *Error {
	before := source[:at]
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return &Error{Line: 1 + strings.Count(before, "\n"), Column: 1 + utf8.RuneCountInString(line), Text: text}
}

func (l *lexer) fail(at int, format string, arguments ...any) {
	if l.err == nil {
		l.err = errorAt(l.source, at, fmt.Sprintf(format, arguments...))
	}
	l.token = token{at: len(l.source), end: len(l.source)}
}

// unexpected fails at the token.
func (l *lexer) unexpected(wanted string) {
	if t := l.token; t.kind == endToken {
		l.fail(t.at, "expected %s, but the text ends", wanted)
	} else {
		l.fail(t.at, "expected %s, not %.40s", wanted, l.source[t.at:t.end])
	}
}

// next returns the token, and reads the one behind it.
func (l *lexer) next() token {
	t := l.token
	l.last = t.end
	if at := l.skipBlanks(t.end); l.err == nil {
		l.read(at)
	}
	return t
}

// peek returns the lexer as it will be at the next token.
func (l *lexer) peek() *lexer {
	ahead := *l
	ahead.next()
	return &ahead
}

// sees reports whether the token is one of some keywords or symbols.
func (l *lexer) sees(words ...string) bool {
	for _, word := range words {
		if (l.token.kind == wordToken || l.token.kind == symbolToken) && strings.EqualFold(l.token.text, word) {
			return true
		}
	}
	return false
}

func (l *lexer) accept(word string) bool {
	seen := l.sees(word)
	if seen {
		l.next()
	}
	return seen
}

func (l *lexer) expect(word string) {
	if !l.accept(word) {
		l.unexpected(word)
	}
}

// skipBlanks skips white space and comments.
func (l *lexer) skipBlanks(at int) int {
	for {
		rest := strings.TrimLeftFunc(l.source[at:], unicode.IsSpace)
		at = len(l.source) - len(rest)
		switch {
		case strings.HasPrefix(rest, "--"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*"):
			var closed bool
			if _, rest, closed = strings.Cut(rest[2:], "*/"); !closed {
				l.fail(at, "the comment has no end")
			}
		default:
			return at
		}
		at = len(l.source) - len(rest)
	}
}

func isLetter(r rune) bool { return r == '_' || unicode.IsLetter(r) }

// endOf returns the end of the characters from an index on for which a function holds.
func (l *lexer) endOf(at int, holds func(rune) bool) int {
	return len(l.source) - len(strings.TrimLeftFunc(l.source[at:], holds))
}

func (l *lexer) read(at int) {
	rest := l.source[at:]
	r, size := utf8.DecodeRuneInString(rest)
	kind, end := symbolToken, at+size
	switch {
	case rest == "":
		kind = endToken
	case r == '\'' || r == '"' || r == '`':
		l.readQuoted(at)
		return
	case isDigit(rest[0]):
		kind, end = numberToken, endOfNumber(l.source, at)
	case isLetter(r):
		kind, end = wordToken, l.endOf(at, func(r rune) bool { return isLetter(r) || unicode.IsDigit(r) })
	case len(rest) >= 2:
		switch rest[:2] {
		case "<=", ">=", "<>", "!=", "=~", "..":
			end++
		}
	}
	l.token = token{kind, l.source[at:end], at, end}
}

// readQuoted reads a string or a name, in which a doubled quote is one. In the Payload grammar a backslash also escapes a quote and
// itself. Other backslashes stay, as regular expressions need them.
func (l *lexer) readQuoted(at int) {
	quote, kind := l.source[at], stringToken
	if quote == '`' {
		kind = nameToken
	}
	var b strings.Builder
	for i := at + 1; i < len(l.source); i++ {
		c, following := l.source[i], byte(0)
		if i+1 < len(l.source) {
			following = l.source[i+1]
		}
		if c == quote && following == quote || l.grammar == Payload && c == '\\' && (following == quote || following == '\\') {
			c, i = following, i+1
		} else if c == quote {
			l.token = token{kind, b.String(), at, i + 1}
			return
		}
		b.WriteByte(c)
	}
	l.fail(at, "the quote %c is not closed", quote)
}

// rereadAsFilter makes a string of the token and all up to the next blank or comma.
func (l *lexer) rereadAsFilter() {
	at := l.token.at
	end := l.endOf(at, func(r rune) bool { return r != ',' && r != ';' && !unicode.IsSpace(r) })
	l.token = token{stringToken, l.source[at:end], at, end}
}
