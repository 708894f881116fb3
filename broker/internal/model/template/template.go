// Package template fills texts with the fields of a message, and escapes each value for its place: a publisher's text stays text in a
// topic, a URL, a header or a JSON document. The catalogue calls it to check webhooks, their end to make requests, and package rulesql
// with placeholders of its own. It does no I/O.
//
// A placeholder has the form ${NAME}, and $$ is a dollar sign. No error repeats a template's text, which may have a token.
package template

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// A Syntax is the language of a template's text.
type Syntax uint8

// The syntaxes.
const (
	// Text takes values as they are.
	Text Syntax = iota
	// URL is an absolute URL with placeholders in its path and its query.
	URL
	// Header is the value of an HTTP header.
	Header
	// JSON is a document. Inside a string a value is escaped, and elsewhere it becomes one JSON value.
	JSON
	// Form is application/x-www-form-urlencoded.
	Form
	// XML is a document with placeholders in its text and its quoted attributes.
	XML
	// Topic is the name of an MQTT topic. A value cannot bring wildcards or a leading $, and levels only at the end.
	Topic
)

// maxPlaceholders bounds the work for one message.
const maxPlaceholders = 256

var errNotClosed = errors.New("has no closing brace; write $$ for a dollar sign")

// A Template is a parsed text. It is safe for concurrent use.
type Template struct {
	syntax Syntax
	parts  []part
	tail   string // behind the last placeholder
}

// A part is a placeholder and the text before it.
type part struct {
	before string
	field  Field
	place  place
}

// Parse parses a text. Secrets are the values of ${secret.NAME}.
func Parse(text string, syntax Syntax, secrets map[string]string) (*Template, error) {
	return parse(text, syntax, secrets, func(rest string) int { return strings.IndexByte(rest, '}') }, linkField)
}

// A Meaning returns the field for the text of a placeholder. Its error continues a sentence about the placeholder.
type Meaning func(placeholder string) (Field, error)

// ParseWith parses a text whose placeholders, apart from the secrets, mean what the caller says. They may contain quoted text and pairs
// of braces.
func ParseWith(text string, syntax Syntax, secrets map[string]string, meaning Meaning) (*Template, error) {
	return parse(text, syntax, secrets, closingBrace, meaning)
}

// SyntaxOf returns the syntax for a payload: JSON if the text is an object or an array apart from its placeholders, and otherwise Text.
func SyntaxOf(text string) Syntax {
	if start := strings.TrimLeft(text, " \t\r\n"); strings.HasPrefix(start, "{") || strings.HasPrefix(start, "[") {
		if t, err := split(text, closingBrace, func(string) (Field, error) { return nil, nil }); err == nil && t.locateInJSON() == nil {
			return JSON
		}
	}
	return Text
}

// closingBrace returns the index of the first closing brace that is neither quoted nor one of a pair; -1 if there is none.
func closingBrace(text string) int {
	var quote byte
	for i, depth := 0, 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0 && c == '\\':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'' || c == '`':
			quote = c
		case c == '{':
			depth++
		case c == '}':
			if depth--; depth < 0 {
				return i
			}
		}
	}
	return -1
}

func parse(text string, syntax Syntax, secrets map[string]string, end func(string) int, meaning Meaning) (*Template, error) {
	t, err := split(text, end, func(placeholder string) (Field, error) {
		if name, ok := strings.CutPrefix(placeholder, "secret."); ok && name != "" {
			return secretField(name, secrets)
		}
		return meaning(placeholder)
	})
	if err != nil {
		return nil, err
	}
	t.syntax = syntax
	if err := t.locate(); err != nil {
		return nil, err
	}
	return t, nil
}

// split cuts a text into its parts. The function end finds the brace that closes a placeholder.
func split(text string, end func(string) int, meaning Meaning) (*Template, error) {
	t := new(Template)
	var literal strings.Builder
	for rest := text; rest != ""; {
		switch {
		case strings.HasPrefix(rest, "$$"):
			literal.WriteByte('$')
			rest = rest[2:]
		case strings.HasPrefix(rest, "${"):
			var f Field
			n, err := end(rest[2:]), errNotClosed
			if n >= 0 {
				f, err = meaning(rest[2 : 2+n])
			}
			if err != nil {
				return nil, fmt.Errorf("the placeholder at byte %d %w", len(text)-len(rest)+1, err)
			}
			if len(t.parts) == maxPlaceholders {
				return nil, fmt.Errorf("there are more than %d placeholders", maxPlaceholders)
			}
			t.parts, rest = append(t.parts, part{before: literal.String(), field: f}), rest[2+n+1:]
			literal.Reset()
		default:
			literal.WriteByte(rest[0])
			rest = rest[1:]
		}
	}
	t.tail = literal.String()
	return t, nil
}

// locate gives each placeholder its place, and checks the text around them.
func (t *Template) locate() error {
	switch t.syntax {
	case URL:
		return t.locateInURL()
	case JSON:
		return t.locateInJSON()
	case Topic:
		return t.locateInTopic()
	}
	for i := range t.parts {
		t.parts[i].place = map[Syntax]place{Text: inText, Header: inHeader, Form: inQuery, XML: inXML}[t.syntax]
	}
	if t.syntax == Header && strings.ContainsFunc(t.sample(), isControl) {
		return errors.New("a header must not have line breaks or other control characters")
	}
	return nil
}

// sample returns the text with a harmless value in each place.
func (t *Template) sample() string {
	var b strings.Builder
	for _, p := range t.parts {
		b.WriteString(p.before)
		if p.place == asJSON {
			b.WriteString("null")
		} else {
			b.WriteString("x") // it also completes no escape sequence
		}
	}
	return b.String() + t.tail
}

func (t *Template) locateInURL() error {
	first := &t.tail
	if len(t.parts) > 0 {
		first = &t.parts[0].before
	}
	_, rest, _ := strings.Cut(*first, "://")
	at := strings.IndexAny(rest, "/?")
	switch {
	case strings.Contains(t.sample(), "#"):
		return errors.New("a URL must not have a fragment: write %23 for #")
	case at < 0 && len(t.parts) > 0:
		return errors.New("placeholders can only be in the path and the query of a URL")
	case at < 0:
		return nil
	}
	// Package url encodes a path anew if it has a character that is not allowed, and then turns each %2F into a slash.
	*first = (*first)[:len(*first)-len(rest)+at] + escapeLiteral(rest[at:])
	where := inPath
	for i := range t.parts {
		p := &t.parts[i]
		if i > 0 {
			p.before = escapeLiteral(p.before)
		}
		if strings.Contains(p.before, "?") {
			where = inQuery
		}
		p.place = where
	}
	if len(t.parts) > 0 {
		t.tail = escapeLiteral(t.tail)
	}
	return checkPath(t.sample())
}

func (t *Template) locateInJSON() error {
	quoted, escaped := false, false
	for i := range t.parts {
		p := &t.parts[i]
		for _, c := range []byte(p.before) {
			quoted, escaped = quoted != (c == '"' && !escaped), c == '\\' && !escaped
		}
		if p.place = asJSON; quoted {
			p.place = inJSONString
		}
	}
	if !json.Valid([]byte(t.sample())) {
		return errors.New("the text is not JSON with placeholders inside strings or in place of values")
	}
	return nil
}

func (t *Template) locateInTopic() error {
	for i := range t.parts {
		if t.parts[i].place = inLevel; i == len(t.parts)-1 && t.tail == "" {
			t.parts[i].place = inLastLevels
		}
	}
	if sample := t.sample(); sample == "" || !fitsTopic([]byte(sample)) {
		return errors.New("a topic must be UTF-8, not empty, and without +, # and NUL")
	}
	return nil
}

// IsConstant reports whether the template has no placeholder.
func (t *Template) IsConstant() bool { return len(t.parts) == 0 }

// Append appends the text for a message. It fails if that has more than maxBytes, if a field fails, or if a value would change the path
// of a URL or does not fit into a topic.
func (t *Template) Append(dst []byte, in *Input, maxBytes int) ([]byte, error) {
	start := len(dst)
	for i := range t.parts {
		p := &t.parts[i]
		v, err := p.field(in)
		if err == nil {
			err = p.place.check(v)
		}
		if err != nil {
			return dst[:start], err
		}
		if dst = append(dst, p.before...); len(dst)-start+len(v.Text) > maxBytes {
			return dst[:start], tooLong(maxBytes)
		}
		dst = p.place.append(dst, v)
	}
	if dst = append(dst, t.tail...); len(dst)-start > maxBytes {
		return dst[:start], tooLong(maxBytes)
	}
	if t.syntax == URL && !t.IsConstant() {
		if err := checkPath(string(dst[start:])); err != nil {
			return dst[:start], err
		}
	}
	if t.syntax == Topic && !t.IsConstant() && t.parts[0].before == "" && (len(dst) == start || dst[start] == '$') {
		return dst[:start], errors.New("a value must not leave the topic empty or make it begin with $")
	}
	return dst, nil
}

func tooLong(maxBytes int) error { return fmt.Errorf("the text has more than %d bytes", maxBytes) }
