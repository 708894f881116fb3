// Package jsondoc merges and compares JSON without decoding it. Numbers therefore stay exactly as they were written.
//
// Parse brings a text into a canonical form: no white space, the members of each object once and in the order of their names, and strings
// with the fewest escapes. All other functions take that form, and walk two objects side by side.
package jsondoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"unicode/utf8"
)

// A Value is JSON in the canonical form. The nil Value is absent.
type Value []byte

// The errors of Parse.
var (
	ErrEncoding = errors.New("the text is not UTF-8")
	ErrTooDeep  = errors.New("the JSON has too many levels of nesting")
)

// Parse returns the canonical form of a text, in which at most maxDepth objects and arrays may lie within each other. Of members with the
// same name the last one counts. A byte order mark and trailing NULs, which programs in C tend to send, are ignored.
func Parse(text []byte, maxDepth int) (Value, error) {
	text = bytes.TrimRight(bytes.TrimPrefix(text, []byte("\ufeff")), "\x00")
	if !utf8.Valid(text) {
		return nil, ErrEncoding
	}
	compact := bytes.NewBuffer(make([]byte, 0, len(text)))
	if err := json.Compact(compact, text); err != nil {
		return nil, fmt.Errorf("the text is not JSON%s: %w", placeOfError(text), err)
	}
	return appendCanonical(make([]byte, 0, compact.Len()), compact.Bytes(), maxDepth)
}

// placeOfError says where a text stops being JSON. The error of json.Compact does not.
func placeOfError(text []byte) string {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	if !ok || syntax.Offset == 0 {
		return ""
	}
	end := min(int(syntax.Offset), len(text))
	_, size := utf8.DecodeLastRune(text[:end])
	at := end - size
	return fmt.Sprintf(" at %.12q in line %d", text[at:], 1+bytes.Count(text[:at], []byte("\n")))
}

// appendCanonical takes any compact JSON.
func appendCanonical(dst []byte, v Value, depth int) (_ []byte, err error) {
	switch {
	case v[0] == '"':
		return append(dst, canonicalString(v)...), nil
	case !v.IsObject() && !v.IsArray():
		return append(dst, v...), nil
	case depth == 0:
		return nil, ErrTooDeep
	case v.IsObject():
		return appendCanonicalObject(dst, v, depth)
	}
	dst = append(dst, '[')
	for element := range v.Elements() {
		if dst, err = appendCanonical(separate(dst), element, depth-1); err != nil {
			return nil, err
		}
	}
	return append(dst, ']'), nil
}

func appendCanonicalObject(dst []byte, v Value, depth int) (_ []byte, err error) {
	type member struct{ name, value Value }
	all := make([]member, 0, 16)
	for name, value := range v.Members() {
		all = append(all, member{canonicalString(name), value})
	}
	slices.SortStableFunc(all, func(a, b member) int { return bytes.Compare(a.name, b.name) })
	dst = append(dst, '{')
	for i, m := range all {
		if i+1 < len(all) && bytes.Equal(m.name, all[i+1].name) {
			continue
		}
		if dst, err = appendCanonical(AppendName(dst, m.name), m.value, depth-1); err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

func canonicalString(v Value) Value {
	if bytes.IndexByte(v, '\\') < 0 {
		return v
	}
	text, _ := v.Text()
	return String(text)
}

// String returns the Value of a text. Bytes that are not UTF-8 become U+FFFD.
func String(text string) Value {
	v := append(make(Value, 0, len(text)+2), '"')
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			v = append(v, '\\', byte(c))
		case c == '\n':
			v = append(v, `\n`...)
		case c < ' ':
			v = fmt.Appendf(v, `\u%04x`, c)
		default:
			v = utf8.AppendRune(v, c)
		}
	}
	return append(v, '"')
}

// Text returns the text of a string; false for another value.
func (v Value) Text() (text string, ok bool) {
	ok = v.is('"') && json.Unmarshal(v, &text) == nil
	return text, ok
}

func (v Value) is(first byte) bool { return len(v) > 0 && v[0] == first }

// IsObject reports whether the value is an object.
func (v Value) IsObject() bool { return v.is('{') }

// IsArray reports whether the value is an array.
func (v Value) IsArray() bool { return v.is('[') }

// IsNull reports whether the value is null.
func (v Value) IsNull() bool { return v.is('n') }

// HasMembers reports whether the value is an object that is not empty.
func (v Value) HasMembers() bool { return v.IsObject() && len(v) > len("{}") }

// Get returns a member of an object; nil if there is none.
func (v Value) Get(name string) Value {
	wanted := String(name)
	for name, value := range v.Members() {
		if bytes.Equal(name, wanted) {
			return value
		}
	}
	return nil
}

// Members yields the names, which are strings, and the values of an object; nothing for another value.
func (v Value) Members() iter.Seq2[Value, Value] {
	return func(yield func(name, value Value) bool) {
		for m := v.Cursor(); m.name != nil && yield(m.name, m.value); {
			m.next()
		}
	}
}

// Elements yields the elements of an array; nothing for another value.
func (v Value) Elements() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		if !v.IsArray() {
			return
		}
		for rest := v[1:]; len(rest) > 1; {
			n := length(rest)
			if !yield(rest[:n:n]) {
				return
			}
			rest = rest[n+1:]
		}
	}
}

// A Cursor is at one member of an object.
type Cursor struct {
	name, value Value // nil behind the last
	rest        []byte
}

// Cursor returns a cursor at the first member of an object. Another value has no members.
func (v Value) Cursor() (c Cursor) {
	if v.IsObject() {
		c.rest = v[1:]
		c.next()
	}
	return c
}

func (c *Cursor) next() {
	if c.name, c.value = nil, nil; len(c.rest) <= 1 {
		return
	}
	n := length(c.rest)
	c.name, c.rest = c.rest[:n:n], c.rest[n+1:]
	n = length(c.rest)
	c.value, c.rest = c.rest[:n:n], c.rest[n+1:]
}

func (c *Cursor) isBefore(name Value) bool { return c.name != nil && bytes.Compare(c.name, name) < 0 }

// Seek returns the value of a member, or nil. The names of successive calls must be in their order.
func (c *Cursor) Seek(name Value) Value {
	for c.isBefore(name) {
		c.next()
	}
	if bytes.Equal(c.name, name) {
		return c.value
	}
	return nil
}

// length returns the length of the value at the beginning of compact JSON.
func length(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth < 0 {
				return i
			}
		case ',', ':':
			if depth == 0 {
				return i
			}
		}
	}
	return len(text)
}

// endOfString returns the place of the quote that ends the string which begins at a place.
func endOfString(text []byte, at int) int {
	for {
		at += 1 + bytes.IndexByte(text[at+1:], '"')
		backslashes := 0
		for text[at-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return at
		}
	}
}

// separate appends a comma, unless an object or an array has just begun.
func separate(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '{' || last == '[' {
		return dst
	}
	return append(dst, ',')
}

// AppendName appends the name of a member to an object that is being written.
func AppendName(dst []byte, name Value) []byte { return append(append(separate(dst), name...), ':') }
