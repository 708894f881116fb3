package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// JSON returns the text of a file that holds one value of JSON, and removes the extensions that editors allow: comments (// and
// /* */) and commas before a closing bracket. Lines stay where they are.
func JSON(file []byte) ([]byte, error) {
	text, err := Decode(file)
	if err != nil || json.Valid(text) {
		return text, err
	}
	strict := blank(text)
	if err := syntaxError(strict); err != nil {
		return nil, err
	}
	return strict, nil
}

// syntaxError reports why a text is not one value of JSON.
func syntaxError(text []byte) error {
	begin := bytes.TrimSpace(text)
	if len(begin) == 0 {
		return errors.New("the file is empty")
	}
	if begin[0] == '<' {
		return errors.New("the file is HTML or XML, such as the login page of a server, not JSON")
	}
	d := json.NewDecoder(bytes.NewReader(text))
	var value json.RawMessage
	if err := d.Decode(&value); err != nil {
		return explain(text, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		rest := int(d.InputOffset())
		rest += len(text[rest:]) - len(bytes.TrimLeft(text[rest:], " \t\r\n"))
		return atLine(text, rest, errors.New("more follows after the end of the JSON"))
	}
	return nil
}

// explain returns an error of the decoder with its line, and with the code point of a character that may be invisible.
func explain(text []byte, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return atLine(text, len(bytes.TrimRight(text, " \t\r\n")), ErrCutOff)
	}
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) || syntax.Offset < 1 || syntax.Offset > int64(len(text)) {
		return err
	}
	r, size := utf8.DecodeLastRune(text[:syntax.Offset])
	at := int(syntax.Offset) - size
	if r < utf8.RuneSelf {
		return atLine(text, at, err)
	}
	_, where, _ := strings.Cut(syntax.Error(), "' ") // "invalid character 'x' looking for …"
	return atLine(text, at, fmt.Errorf("invalid character %q (%U) %s", r, r, where))
}

// blank returns a text with spaces in place of comments and of commas before a closing bracket. Strings are unchanged.
func blank(text []byte) []byte {
	out := bytes.Clone(text)
	comma := -1 // of which only spaces and comments have followed
	for i := 0; i < len(out); i++ {
		switch c := out[i]; c {
		case ' ', '\t', '\r', '\n':
		case '"':
			i, comma = endOfString(out, i), -1
		case '/':
			end := endOfComment(out, i)
			if end == i {
				return out // no comment: the decoder reports the error
			}
			for ; i < end; i++ {
				if out[i] != '\n' {
					out[i] = ' '
				}
			}
			i--
		case ',':
			comma = i
		case ']', '}':
			if comma >= 0 {
				out[comma] = ' '
			}
			comma = -1
		default:
			comma = -1
		}
	}
	return out
}

// endOfString returns the place of the quote that ends a string, or of the last byte.
func endOfString(text []byte, from int) int {
	for i := from + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return len(text) - 1
}

// endOfComment returns the place behind a comment, and from when there is none.
func endOfComment(text []byte, from int) int {
	rest := text[from:]
	var end, closing int
	switch {
	case bytes.HasPrefix(rest, []byte("//")):
		end = bytes.IndexByte(rest, '\n')
	case bytes.HasPrefix(rest, []byte("/*")):
		end, closing = bytes.Index(rest[2:], []byte("*/")), 4
	default:
		return from
	}
	if end < 0 {
		return len(text)
	}
	return from + end + closing
}
