package atom

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// The types of JSON nodes that are no plain values.
const objectType, arrayType = "object", "array"

// toUTF8 returns a text without its byte order mark. Windows PowerShell writes UTF-16.
func toUTF8(text []byte) []byte {
	for mark, order := range map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian} {
		if rest, ok := bytes.CutPrefix(text, []byte(mark)); ok {
			units := make([]uint16, len(rest)/2)
			for i := range units {
				units[i] = order.Uint16(rest[2*i:])
			}
			return []byte(string(utf16.Decode(units)))
		}
	}
	return bytes.TrimPrefix(text, []byte("\ufeff"))
}

// strictJSON returns a copy of a text with spaces in the place of comments, and of commas before a closing bracket.
func strictJSON(text []byte) []byte {
	out := bytes.Clone(text)
	comma := -1 // the place of the last token, if that is a comma
	blank := func(at int, end string) (last int) {
		n := bytes.Index(out[at+2:], []byte(end))
		last = len(out)
		if n >= 0 {
			last = at + 2 + n + len(end)
		} else if end != "\n" {
			return last // the decoder reports it
		}
		copy(out[at:last], bytes.Repeat([]byte(" "), last-at))
		return last - 1
	}
	for i := 0; i < len(out); i++ {
		switch c := out[i]; {
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
		case bytes.HasPrefix(out[i:], []byte("//")):
			i = blank(i, "\n")
		case bytes.HasPrefix(out[i:], []byte("/*")):
			i = blank(i, "*/")
		case c == ',':
			comma = i
		case (c == '}' || c == ']') && comma >= 0:
			out[comma], comma = ' ', -1
		case c == '"':
			for i++; i < len(out) && out[i] != '"'; i++ {
				if out[i] == '\\' {
					i++
				}
			}
			comma = -1
		default:
			comma = -1
		}
	}
	return out
}

// decodeJSON returns the root of a text in UTF-8, which may have comments and trailing commas. An error is a nodeError.
func decodeJSON(text []byte) (*node, error) {
	text = strictJSON(text)
	if !utf8.Valid(text) {
		return nil, nodeError{&node{offset: bytes.IndexRune(text, utf8.RuneError)}, errors.New("the file is neither UTF-8 nor UTF-16: save it as UTF-8")}
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		end := min(int(syntax.Offset), len(text))
		_, size := utf8.DecodeLastRune(text[:end])
		return nil, nodeError{&node{offset: end - size}, syntax}
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	root := new(node)
	return root, readJSON(d, root, 0)
}

// readJSON reads the next value of a valid text into a node.
func readJSON(d *json.Decoder, n *node, depth int) error {
	token, err := d.Token()
	if n.offset == 0 {
		n.offset = max(int(d.InputOffset())-1, 0)
	}
	if err != nil || depth > maxDepth {
		return nodeError{n, fmt.Errorf("values are nested more than %d deep", maxDepth)}
	}
	switch t := token.(type) {
	case nil:
		n.typ = nilType
	case string:
		n.typ, n.text = stringType, t
	case bool:
		n.typ, n.text = booleanType, strconv.FormatBool(t)
	case json.Number:
		n.typ, n.text = longType, t.String()
		if _, err := t.Int64(); err != nil {
			n.typ = doubleType
		}
	case json.Delim:
		if n.typ = objectType; t == '[' {
			n.typ = arrayType
		}
		for d.More() && err == nil {
			c := new(node)
			if n.typ == objectType {
				key, _ := d.Token() // the text is valid
				c.name, _ = key.(string)
				c.offset = max(int(d.InputOffset())-len(c.name)-2, 0)
			}
			n.children, err = append(n.children, c), readJSON(d, c, depth+1)
		}
		d.Token() //nolint:errcheck // the closing bracket
	}
	return err
}
