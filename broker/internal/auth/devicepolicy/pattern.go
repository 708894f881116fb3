package devicepolicy

import (
	"strings"
	"unicode/utf8"
)

// In the pattern of a Grant, * stands for any text and ? for one character. A backslash makes the next character text, except that \c is the
// client id.
const clientEscape = `\c`

// literal returns the pattern that matches only a text.
var literal = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`).Replace

// A pattern is a list of tokens.
type pattern []token

type token struct {
	kind tokenKind
	text string
}

type tokenKind uint8

const (
	text tokenKind = iota
	anyText
	anyCharacter
	client
)

func compile(source string) (p pattern) {
	var run []byte
	end := func(next ...token) {
		if len(run) > 0 {
			p = append(p, token{text, string(run)})
		}
		p, run = append(p, next...), run[:0]
	}
	for i := 0; i < len(source); i++ {
		switch c := source[i]; {
		case c == '*':
			end(token{kind: anyText})
		case c == '?':
			end(token{kind: anyCharacter})
		case strings.HasPrefix(source[i:], clientEscape):
			end(token{kind: client})
			i++
		case c == '\\' && i+1 < len(source):
			i++
			run = append(run, source[i])
		default:
			run = append(run, c)
		}
	}
	end()
	return p
}

// matches goes back only to the last *, so its work is at most the product of the two lengths.
func (p pattern) matches(subject, clientID string) bool {
	star, resume := -1, "" // the last anyText, and the subject behind what that has taken
	for i := 0; ; {
		switch {
		case i == len(p) && (subject == "" || star == i-1 && star >= 0):
			return true
		case i < len(p) && p[i].kind == anyText:
			star, resume, i = i, subject, i+1
			continue
		case i < len(p):
			if rest, ok := p[i].cut(subject, clientID); ok {
				subject, i = rest, i+1
				continue
			}
		}
		if star < 0 || resume == "" {
			return false
		}
		_, n := utf8.DecodeRuneInString(resume)
		resume = resume[n:]
		subject, i = resume, star+1
	}
}

// cut takes a token other than anyText from the beginning of a subject.
func (t token) cut(subject, clientID string) (rest string, ok bool) {
	switch t.kind {
	case client:
		return strings.CutPrefix(subject, clientID)
	case anyCharacter:
		_, n := utf8.DecodeRuneInString(subject)
		return subject[n:], n > 0
	}
	return strings.CutPrefix(subject, t.text)
}

func (p pattern) isOpenEnded() bool { return len(p) > 0 && p[len(p)-1].kind == anyText }

// mayBeginWith returns false only if the pattern matches no text with a beginning.
func (p pattern) mayBeginWith(beginning string) bool {
	return len(p) == 0 || p[0].kind != text || strings.HasPrefix(p[0].text, beginning) || strings.HasPrefix(beginning, p[0].text)
}

// cutWildcard cuts a filter of MQTT before its first wildcard.
func cutWildcard(filter string) (beginning, rest string, found bool) {
	i := strings.IndexAny(filter, "+#")
	if i < 0 {
		return filter, "", false
	}
	return filter[:i], filter[i:], true
}

// Like reports whether a text matches a pattern without variables, in which * stands for any text and ? for one character.
func Like(pattern, subject string) bool {
	return compile(strings.ReplaceAll(pattern, `\`, `\\`)).matches(subject, "")
}
