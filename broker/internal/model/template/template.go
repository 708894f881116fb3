// Package template fills texts with the fields of a message, and escapes each value for its place: a publisher's text stays text in a
// URL, a header or a JSON document. The catalogue calls it to check webhooks, and their end to make requests. It does no I/O.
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
)

// maxPlaceholders bounds the work for one message.
const maxPlaceholders = 256

// A Template is a parsed text. It is safe for concurrent use.
type Template struct {
	syntax Syntax
	parts  []part
	tail   string // behind the last placeholder
}

// A part is a placeholder and the text before it.
type part struct {
	before string
	field  field
	place  place
}

// Parse parses a text. Secrets are the values of ${secret.NAME}.
func Parse(text string, syntax Syntax, secrets map[string]string) (*Template, error) {
	t := &Template{syntax: syntax}
	var literal strings.Builder
	for rest := text; rest != ""; {
		switch {
		case strings.HasPrefix(rest, "$$"):
			literal.WriteByte('$')
			rest = rest[2:]
		case strings.HasPrefix(rest, "${"):
			name, behind, closed := strings.Cut(rest[2:], "}")
			f, err := parseField(name, secrets)
			if !closed {
				err = errors.New("has no closing brace; write $$ for a dollar sign")
			}
			if err != nil {
				return nil, fmt.Errorf("the placeholder at byte %d %w", len(text)-len(rest)+1, err)
			}
			if len(t.parts) == maxPlaceholders {
				return nil, fmt.Errorf("there are more than %d placeholders", maxPlaceholders)
			}
			t.parts, rest = append(t.parts, part{before: literal.String(), field: f}), behind
			literal.Reset()
		default:
			literal.WriteByte(rest[0])
			rest = rest[1:]
		}
	}
	t.tail = literal.String()
	if err := t.locate(); err != nil {
		return nil, err
	}
	return t, nil
}

// locate gives each placeholder its place, and checks the text around them.
func (t *Template) locate() error {
	switch t.syntax {
	case URL:
		return t.locateInURL()
	case JSON:
		return t.locateInJSON()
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

// IsConstant reports whether the template has no placeholder.
func (t *Template) IsConstant() bool { return len(t.parts) == 0 }

// Append appends the text for a message. It fails if that has more than maxBytes, or if a value would change the path of a URL.
func (t *Template) Append(dst []byte, in *Input, maxBytes int) ([]byte, error) {
	start := len(dst)
	for i := range t.parts {
		p := &t.parts[i]
		v := p.field(in)
		if dst = append(dst, p.before...); len(dst)-start+len(v.text) > maxBytes {
			return dst[:start], tooLong(maxBytes)
		}
		if p.place == inPath && len(v.text) == 0 {
			return dst[:start], errors.New("a placeholder in the path has no value")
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
	return dst, nil
}

func tooLong(maxBytes int) error { return fmt.Errorf("the text has more than %d bytes", maxBytes) }
