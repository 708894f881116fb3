package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/tidwall/jsonc"
)

// JSON returns the text of a file that holds one value of JSON, and removes the extensions that editors allow: comments (// and
// /* */) and commas before a closing bracket. Lines and offsets stay where they are.
func JSON(file []byte) ([]byte, error) {
	text, err := Decode(file)
	if err != nil || json.Valid(text) {
		return text, err
	}
	strict := jsonc.ToJSON(text)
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
	if errors.Is(err, io.ErrUnexpectedEOF) || bytes.HasSuffix(bytes.TrimSpace(text), []byte("/*")) { // jsonc leaves the start of a comment without an end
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
